// Lists an archive for decide-start.ts, and measures its silence without comparing two clocks.
// It remembers whom it has seen write there.

import { hash } from 'node:crypto'
import type { Clock } from '../../../../lib/clock.ts'
import { BackupFailure } from '../backup/failure.ts'
import { endOf, hasEnded, successorsOf } from './ancestry.ts'
import { timelinesOf } from './catalog.ts'
import { decideStart, type StartDecision, type StartFacts, WATCH_MS_MIN } from './decide-start.ts'
import { type Deployment, writerOf } from './deployment.ts'
import type { Archive } from './log-file.ts'
import { Overview } from './overview.ts'
import type { ListedFile } from './ports.ts'

/** A caller that has to wait looks again after this time. */
export const LOOK_MS = 2000
/** A longer pause between two files is no time for which a cluster was seen writing. */
const PAUSE_MS_MAX = 70_000

interface WatchOptions extends Archive {
  readonly clock: Clock
  /** A person's command has none, and may use any deployment's archive. */
  readonly deployment?: Deployment
}

export class StartWatch {
  /** This is set if the last look has failed. */
  failure: BackupFailure | undefined
  readonly overview: Overview
  readonly #options: WatchOptions
  #seen: { readonly digest: string; readonly atMs: number } | undefined
  /** True if the storage has failed since the last new file, so that the file's age says little. */
  #hasFailed = false
  #decision: StartDecision | undefined
  /** The ends of the timelines that had no successor at the last look. */
  #ends: ReadonlySet<string> | undefined
  #writtenAtMs = Infinity
  readonly #watched = { hasSeenOther: false, writtenMs: 0 }

  constructor(options: WatchOptions) {
    this.#options = options
    this.overview = new Overview(options)
  }

  /** The time of the last listing that differed from the one before. */
  get changedAtMs(): number | undefined {
    return this.#seen?.atMs
  }

  async look(policy: Pick<StartFacts, 'mayCreate' | 'isConfirmed'>): Promise<StartDecision> {
    const { clock, store, deployment } = this.#options
    const reason = this.#decision?.type === 'wait' ? this.#decision.reason : undefined
    if (reason === 'notOurs') return this.#decision!
    const [askedAtMs, nowMs] = [clock.monotonicMs(), clock.wallMs()]
    const isQuiet = reason === 'inUse' && askedAtMs - this.#seen!.atMs >= WATCH_MS_MIN
    this.failure = undefined
    try {
      const storageNowMs = isQuiet && !this.#hasFailed ? await store.nowMs?.() : undefined
      const listing = await this.overview.list()
      const digest = digestOf(listing)
      if (digest !== this.#seen?.digest) {
        this.#seen = { digest, atMs: clock.monotonicMs() }
        this.#noteWriters(listing)
      }
      const times = { nowMs, storageNowMs, unchangedMs: askedAtMs - this.#seen.atMs }
      this.#decision = decideStart({ ...policy, ...this.#watched, ...times, listing, deployment })
    } catch (error) {
      if (!(error instanceof BackupFailure)) throw error
      // An outage of the storage silences a running cluster too, and a restore would start a second
      // one beside it. The silence is therefore measured anew once the storage answers.
      this.#seen = undefined
      this.#hasFailed = true
      this.failure = error
      this.#decision = decideStart({ ...policy, listing: error, nowMs, unchangedMs: 0 })
    }
    return this.#decision
  }

  /** Rejects if the archive differs from the last look, except in files that name this cluster. */
  async mustBeUnchanged(clusterId: string): Promise<void> {
    const others = (await this.overview.list()).filter(({ name }) => !name.includes(clusterId))
    if (digestOf(others) === this.#seen?.digest) return
    const remedy = 'stop the cluster that writes to it'
    throw new BackupFailure('INTERRUPTED', 'the archive is still being written', { remedy })
  }

  #noteWriters(listing: readonly ListedFile[]): void {
    const { deployment, clock } = this.#options
    const all = timelinesOf(listing)
    const open = all
      .filter((one) => successorsOf(one, all).length === 0)
      .map((one) => ({ one, end: JSON.stringify([one.name, endOf(one), hasEnded(one)]) }))
    const written = open.filter(({ end }) => this.#ends?.has(end) === false)
    this.#ends = new Set(open.map(({ end }) => end))
    if (written.length === 0) return
    this.#hasFailed = false
    if (deployment === undefined) return
    const pauseMs = clock.monotonicMs() - this.#writtenAtMs
    this.#writtenAtMs = clock.monotonicMs()
    if (Math.abs(pauseMs) < PAUSE_MS_MAX) this.#watched.writtenMs += pauseMs
    // A former secret does not count here, or a rotation would never shut out an old copy.
    this.#watched.hasSeenOther ||= written.some(({ one }) => writerOf(one, deployment) === 'other')
  }
}

function digestOf(listing: readonly ListedFile[]): string {
  return hash('sha256', listing.map(({ name }) => name).join())
}
