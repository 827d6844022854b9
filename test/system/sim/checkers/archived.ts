// The archive holds only committed entries, and skips none without recording a gap. A restore to an
// index, a revision or a time gives the state that the members had there. Retention keeps its
// window.

import { SeededPrng } from '../../../../lib/prng.ts'
import type { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import {
  type BaseFile,
  type LogFile,
  type Span,
  timelinesOf,
} from '../../../../member/src/server/archive/catalog.ts'
import { batchesOf, readLogContent } from '../../../../member/src/server/archive/log-file.ts'
import type { ArchivePolicy } from '../../../../member/src/server/archive/policy.ts'
import type { ListedFile } from '../../../../member/src/server/archive/ports.ts'
import { loadPoint } from '../../../../member/src/server/archive/replay.ts'
import type { ExactPoint } from '../../../../member/src/server/archive/restore-plan.ts'
import { verifyTimeline } from '../../../../member/src/server/archive/verify.ts'
import { isFailure } from '../../../../member/src/server/backup/failure.ts'
import { checksumOf } from '../../../../member/src/store/node/log-page.ts'
import type { Status } from '../../../../member/src/store/raft/ready.ts'
import {
  type AppliedEntry,
  type Checker,
  CheckFailure,
  type View,
} from '../../../../member/src/simulator/checkers/checker.ts'
import { EPOCH_MS } from '../../../../member/src/simulator/environment/process.ts'
import type { SimMember } from '../../../../member/src/simulator/member.ts'
import { type Plan, pick } from '../../../../member/src/simulator/plan.ts'
import { MemoryArchive, replayOptions, stateHashOf } from '../../../support/memory-archive.ts'

/** Hashing reads the whole state, so only every so many indexes have a hash. */
const HASH_EVERY = 16

/** The state of the first member that applied an entry, right after it did. */
interface Moment {
  readonly index: number
  readonly revision: number
  readonly timeMs: number
  readonly hash: string | undefined
}

export class Archived implements Checker {
  readonly name = 'archive'
  readonly store = new MemoryArchive()
  readonly counts = {
    lives: 0,
    overlaps: 0,
    base: 0,
    log: 0,
    merged: 0,
    gap: 0,
    expiredBases: 0,
    diskReads: 0,
    restores: 0,
    times: 0,
  }
  readonly #prng: SeededPrng
  readonly #hasRightClocks: boolean
  /**
   * If commits take seconds while two archivers run, their files can look like a clock's step back.
   */
  readonly #hasNarrowLinks: boolean
  readonly #checksums = new Map<number, number>()
  readonly #moments = new Map<number, Moment>()
  /** These include the files that were removed since. */
  readonly #bases: BaseFile[] = []
  readonly #logEnds = new Set<number>()
  /** The head indexes of the pages that reported entries as gone. */
  readonly #goneAt = new Set<number>()
  #committed = 0

  constructor({ seed, faults, clocksDiffer, settings }: Plan) {
    this.#prng = new SeededPrng(seed)
    this.#hasNarrowLinks = faults.some(({ action }) => action.type === 'narrow')
    // Members extrapolate their peers' clocks, which is wrong if their own runs fast or slow.
    const drifts = clocksDiffer && settings.clockIntervalMs > 0
    this.#hasRightClocks =
      !drifts && !faults.some(({ action }) => action.type === 'jumpClock' && action.byMs !== 0)
  }

  get committed(): number {
    return this.#committed
  }

  onEvent({ member }: SimMember, _: View, { firstIndex, committed }: Status): void {
    const first = Math.max(firstIndex, this.#committed + 1)
    this.#committed = Math.max(this.#committed, committed)
    if (first > committed) return
    const range = { first, last: committed, bytesMax: Infinity }
    for (const entry of member!.driver.raft.committedEntries(range)) {
      this.#checksums.set(entry.index, checksumOf(entry))
    }
  }

  onApplied({ member }: SimMember, { index, stateMachine }: AppliedEntry, { nowMs }: View): void {
    if (this.#moments.has(index)) return
    const hash = index % HASH_EVERY === 0 ? member && stateHashOf(member.stateMachine) : undefined
    const { revision } = stateMachine.store
    this.#moments.set(index, { index, revision, timeMs: EPOCH_MS + nowMs, hash })
  }

  onGone(headIndex: number): void {
    this.#goneAt.add(headIndex)
  }

  async onStored(listed: ListedFile): Promise<void> {
    const file = timelinesOf([listed])[0]?.files[0] ?? this.#fail(`${listed.name} is a bad name`)
    this.counts[file.kind]++
    if (file.index > this.#committed) this.#fail(`${file.name} has entries that are not committed`)
    if (file.kind === 'base') this.#bases.push(file)
    else await this.#checkLog(file)
  }

  /** Restores some points of each window and each gap. No simulated time passes meanwhile. */
  async audit({ nowMs }: View, { retentionMs }: ArchivePolicy): Promise<void> {
    const [timeline, other] = this.store.timelines
    if (other !== undefined) this.#fail(`one history has a second timeline, ${other.name}`)
    const { windows = [], gaps = [] } = timeline ?? {}
    for (const window of windows) await this.#checkWindow(window)
    for (const gap of gaps) await this.#checkGap(gap)
    const expired = this.#bases.filter(({ name }) => !this.store.files.has(name))
    this.counts.expiredBases = expired.length
    if (!this.#hasRightClocks) return
    const cutoffMs = EPOCH_MS + nowMs - retentionMs
    if (gaps.some(({ isLoss, to }) => isLoss && to.timeMs > cutoffMs)) this.#fail('files are lost')
    if (expired.length > 0 && (windows[0]?.from.timeMs ?? Infinity) > cutoffMs) {
      this.#fail('retention has removed the base that its window needs')
    }
  }

  async verify(): Promise<void> {
    for (const timeline of this.store.timelines) {
      await verifyTimeline(replayOptions(this.store), timeline).catch((error: unknown) =>
        this.#fail(`verify fails: ${String(error)}`),
      )
    }
  }

  async #checkLog(file: LogFile): Promise<void> {
    const { name, kind, after, index } = file
    const begins = this.#bases.length === 0 && after === index
    const follows = kind === 'gap' ? this.#goneAt.has(index) : begins || this.#logEnds.has(after)
    if (!follows) this.#fail(`entries before ${name} were skipped`)
    this.#logEnds.add(index)
    const content = await readLogContent({ store: this.store, keys: [] }, file)
    for (const entry of [...batchesOf(file, content)].flatMap(({ entries }) => entries)) {
      const committed = this.#checksums.get(entry.index)
      if (committed === undefined || committed === checksumOf(entry)) continue
      this.#fail(`entry ${entry.index} in ${name} is not the committed one`)
    }
  }

  async #checkWindow({ from, to }: Span): Promise<void> {
    const inside = [...this.#moments.values()].filter(
      ({ index }) => index > from.index && index <= to.index,
    )
    const hashed = inside.filter(({ hash }) => hash !== undefined)
    const { index } = hashed.length > 0 ? pick(this.#prng, hashed) : to
    const { appliedIndex } = await this.#restore({ kind: 'index', index })
    if (appliedIndex !== index) this.#fail(`a restore to index ${index} ends at ${appliedIndex}`)
    const writes = hashed.filter(
      (one) =>
        one.revision <= to.revision &&
        this.#moments.get(one.index - 1)?.revision === one.revision - 1,
    )
    if (writes.length > 0) await this.#checkRevision(pick(this.#prng, writes))
    if (!this.#hasRightClocks || this.#hasNarrowLinks || to.timeMs < from.timeMs) return
    await this.#checkTime(from.timeMs + this.#prng.next(to.timeMs - from.timeMs + 1))
  }

  async #checkRevision({ revision, index }: Moment): Promise<void> {
    const { appliedIndex } = await this.#restore({ kind: 'revision', revision })
    if (appliedIndex === index) return
    this.#fail(`a restore to revision ${revision} ends at index ${appliedIndex}, not ${index}`)
  }

  /** An entry that was proposed before the time and applied after it may be on either side. */
  async #checkTime(timeMs: number): Promise<void> {
    this.counts.times++
    const state = await this.#restore({ kind: 'time', timeMs })
    const lateMs = state.timeMs - timeMs
    if (lateMs > 0) this.#fail(`a restore to ${timeMs} has a write of ${lateMs} ms later`)
    for (const moment of this.#moments.values()) {
      if (moment.index <= state.appliedIndex || moment.timeMs >= timeMs - 1) continue
      this.#fail(`a restore to ${timeMs} lacks entry ${moment.index} of ${moment.timeMs}`)
    }
  }

  async #checkGap({ from, to }: Span): Promise<void> {
    const point = { kind: 'index', index: from.index + 1 } as const
    if (point.index >= to.index) return
    const outcome = await loadPoint({ ...replayOptions(this.store), point }).catch(
      (error: unknown) => error,
    )
    if (!isFailure(outcome, 'POINT_UNAVAILABLE'))
      this.#fail(`${point.index} in a gap is not refused`)
  }

  async #restore(point: ExactPoint): Promise<StateMachine> {
    this.counts.restores++
    const what = `a restore to ${JSON.stringify(point)}`
    const { stateMachine } = await loadPoint({ ...replayOptions(this.store), point }).catch(
      (error: unknown) => this.#fail(`${what} fails: ${String(error)}`),
    )
    const known = this.#moments.get(stateMachine.appliedIndex)
    if (known === undefined) return stateMachine
    const isSame =
      known.hash === undefined
        ? known.revision === stateMachine.store.revision
        : known.hash === stateHashOf(stateMachine)
    return isSame ? stateMachine : this.#fail(`${what} differs from the state at ${known.index}`)
  }

  #fail(what: string): never {
    throw new CheckFailure(this.name, what)
  }
}
