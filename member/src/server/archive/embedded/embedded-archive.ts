// The archive of a program. For an instance that would otherwise create an empty cluster, it follows
// decide-start.ts and restores. Storage, disk and time arrive through the options, so that the
// simulator runs this code unchanged.

import { invariant } from '../../../../../lib/assert.ts'
import { backoffLimitMs } from '../../../../../lib/backoff.ts'
import { showTime } from '../../../../../lib/point-in-time.ts'
import type { RevisionClock } from '../../../../../lib/revision-raise.ts'
import type { Warn } from '../../../client/warning-codes.ts'
import type { Member } from '../../../store/node/member.ts'
import { restoreDirectory, type RestoreOptions } from '../../../store/node/snapshots/restore.ts'
import { BackupFailure } from '../../backup/failure.ts'
import { writeRestoreNote } from '../../discovery/restore-note.ts'
import { nameOf } from '../catalog.ts'
import { type Comparison, compareWithArchive } from '../compare.ts'
import {
  decideStart,
  type RestoreDecision,
  type StartDecision,
  type WaitDecision,
} from '../decide-start.ts'
import { loadPoint } from '../replay.ts'
import { loadAsBackup } from '../restore.ts'
import { LOOK_MS, StartWatch } from '../start-watch.ts'
import { writeMark } from '../timeline-writer.ts'
import { type EmbeddedOptions, MemberArchiver } from './member-archiver.ts'
import { inVariables } from './settings.ts'

/** An older decision, such as one from before a pause, is not acted on. */
const FRESH_MS = 1000
/** Each attempt may download the whole store. Only one instance restores, so there is no jitter. */
const BACKOFF = { baseMs: LOOK_MS, maxMs: 60_000 }
/** An instance that has waited this long for a person or for the storage looks less often. */
const PATIENCE_MS = 60_000
const IDLE_LOOK_MS = 10_000
const NO_PROGRESS = { begin: () => undefined, add: () => undefined }

interface Options extends EmbeddedOptions, Pick<RestoreOptions, 'fs'> {
  readonly warn: Warn
  readonly revisionClock: RevisionClock
  readonly freeBytes: (directory: string) => Promise<number | undefined>
}

interface Target extends Pick<RestoreOptions, 'directory' | 'name' | 'token' | 'members'> {
  /** It aborts if the instance stops, or if a cluster appears. */
  readonly signal: AbortSignal
}

export class EmbeddedArchive {
  /** The reason why the last look or restore has led to nothing. */
  wait: WaitDecision | undefined
  readonly #options: Options
  readonly #watch: StartWatch
  #found: { readonly decision: StartDecision; readonly atMs: number } | undefined
  /** This is Infinity while a listing is in flight. */
  #lookAtMs = 0
  #failures = 0
  #stuckSinceMs: number | undefined
  #isConfirmed = false

  constructor(options: Options) {
    this.#options = options
    this.#watch = new StartWatch(options)
  }

  /** `predecessors` are the IDs of the clusters from which the member's was recovered. */
  attach(member: Member, predecessors: readonly string[]): MemberArchiver {
    return new MemberArchiver(member, { ...this.#options, predecessors })
  }

  async compare(member: Member): Promise<Comparison> {
    const { lineage, lastIndex, lastLogTerm, applied } = member.status()
    const checksum = applied > 0 ? await member.feed.checksumAt(applied) : undefined
    const log = { clusterId: member.clusterId, lineage, lastIndex, lastLogTerm, applied, checksum }
    return compareWithArchive(this.#options, log)
  }

  /** Loads the state that a comparison has found. It writes nothing. */
  async stateAt({ timeline, index }: NonNullable<Comparison['end']>) {
    const { stateMachine } = await loadPoint(this.#replay(timeline, index, new AbortController()))
    return stateMachine
  }

  #replay(timeline: string, index: number, { signal }: Pick<Target, 'signal'>) {
    const warn = (text: string): void => this.#options.warn('archive/replay', text)
    const point = { kind: 'index', index } as const
    return { ...this.#options, timeline, point, signal, warn, progress: NO_PROGRESS }
  }

  /** Records a person's word that the silent cluster is gone. */
  confirm(): void {
    this.#isConfirmed = true
    if (this.#lookAtMs < Infinity) this.#lookAtMs = 0
  }

  /** Returns each decision once, and otherwise looks at the archive in the background. */
  poll({ mayCreate }: { readonly mayCreate: boolean }): StartDecision | undefined {
    const nowMs = this.#options.clock.monotonicMs()
    const found = this.#found
    this.#found = undefined
    if (found !== undefined && nowMs - found.atMs <= FRESH_MS) return found.decision
    if (nowMs >= this.#lookAtMs) void this.#look(mayCreate)
    return undefined
  }

  /**
   * Makes the directory that of a new cluster's only member. If it resolves with false, or rejects
   * with the disk's error, the directory may hold an unfinished restore.
   */
  async restore(decision: RestoreDecision, target: Target): Promise<boolean> {
    const { fs, clock, warn, store, freeBytes, revisionClock } = this.#options
    const { directory, signal } = target
    try {
      const { snapshot } = await this.#load(decision, signal)
      const { appliedIndex } = snapshot.stateMachine
      invariant(appliedIndex === decision.end.index, 'a restore misses the end', { appliedIndex })
      const lastWrite = `its last write is from ${showTime(snapshot.stateMachine.timeMs)}`
      // After a loss, the old cluster's clients and disks know more than the new one, and must not
      // follow it. Only a complete restore therefore names the old cluster as its predecessor.
      const predecessors = decision.isComplete ? [decision.clusterId] : []
      await writeRestoreNote(fs, directory, { predecessors })
      const { identity } = await restoreDirectory({
        ...target,
        fs,
        file: '',
        raiseRevisionBy: { nowMs: clock.wallMs(), revisionClock },
        compacts: !decision.isComplete,
        toleratesOtherFiles: true,
        freeBytes: () => freeBytes(directory),
        load: () => Promise.resolve(snapshot),
        beforeComplete: (clusterId) => this.#claim(decision, clusterId, signal),
      })
      const restored = `restored the cluster ${decision.clusterId} from ${store.location} as ${identity.clusterId}, because no instance had its data`
      const loss = `It did not stop in order, so writes after ${showTime(decision.end.timeMs)} may be lost`
      const chosen = `It has the state that "raftbase archive rewind" chose when it ran at ${showTime(decision.end.timeMs)}`
      if (decision.isRewound) warn('restored', `${restored}. ${chosen}`)
      else if (decision.isComplete)
        warn('restored', `${restored}. It stopped in order, and ${lastWrite}`)
      else warn('restoredWithLoss', `${restored}. ${loss}; ${lastWrite}`)
      return true
    } catch (error) {
      if (error === signal.reason) return false
      this.#lookAtMs = clock.monotonicMs() + backoffLimitMs(++this.#failures, BACKOFF)
      if (!(error instanceof BackupFailure)) throw error
      this.#note(decideStart({ listing: error, nowMs: 0, unchangedMs: 0, mayCreate: false }))
      return false
    }
  }

  /** Never rejects. */
  async #look(mayCreate: boolean): Promise<void> {
    const { clock, log } = this.#options
    this.#lookAtMs = Infinity
    try {
      const decision = await this.#watch.look({ mayCreate, isConfirmed: this.#isConfirmed })
      this.#found = { decision, atMs: clock.monotonicMs() }
      this.#note(decision)
    } catch (err) {
      log.error({ err }, 'the archive was not examined')
    }
    const nowMs = clock.monotonicMs()
    // Any delay in noticing the end of the old instances adds to a deploy's outage.
    const isStuck = (this.wait?.reason ?? 'inUse') !== 'inUse'
    this.#stuckSinceMs = isStuck ? (this.#stuckSinceMs ?? nowMs) : undefined
    const isPatient = nowMs - (this.#stuckSinceMs ?? nowMs) >= PATIENCE_MS
    this.#lookAtMs = nowMs + (isPatient ? IDLE_LOOK_MS : LOOK_MS)
  }

  #note(decision: StartDecision): void {
    this.wait = undefined
    if (decision.type !== 'wait') return
    if (decision.reason === 'inUse') this.#isConfirmed = false
    const message = `no instance has data, and openCluster() waits for ${this.#options.store.location}, because ${inVariables(decision.message)}`
    this.wait = { ...decision, message }
  }

  /** Loading writes nothing, so an abort need not wait for the storage. */
  async #load({ timeline, end }: RestoreDecision, signal: AbortSignal) {
    const aborted = Promise.withResolvers<never>()
    const abort = (): void => aborted.reject(signal.reason)
    const options = this.#replay(timeline, end.index, { signal })
    signal.addEventListener('abort', abort)
    try {
      return await Promise.race([loadAsBackup(options, this.#watch.overview), aborted.promise])
    } finally {
      signal.removeEventListener('abort', abort)
    }
  }

  /** Of two restores that each write a mark and then list, at least one sees the other. */
  async #claim(
    { timeline, end }: RestoreDecision,
    clusterId: string,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#watch.mustBeUnchanged(clusterId)
    signal.throwIfAborted()
    const timeMs = Math.floor(this.#options.clock.wallMs())
    const claim = { ...end, timeMs, kind: 'child', clusterId } as const
    await writeMark(this.#options, timeline, claim)
    try {
      await this.#watch.mustBeUnchanged(clusterId)
      signal.throwIfAborted()
    } catch (error) {
      // A store that has seen the claim waits for it, and would collide with the next attempt
      // again. An abandoned restore therefore withdraws its claim, which lets that store go on.
      await this.#options.store.remove([nameOf(timeline, claim)]).catch((err: unknown) => {
        const cause = err instanceof BackupFailure ? { detail: err.message } : { err }
        this.#options.log.info(cause, 'the claim of an abandoned restore stays in the archive')
      })
      throw error
    }
  }
}
