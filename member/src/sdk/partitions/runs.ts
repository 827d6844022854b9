// Starts and stops the work for the partitions that this instance owns. A partition may be released
// only once its work has ended or has outlasted the handover's bound.

import type { Backoff } from '../../../../lib/backoff.ts'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import type { RpcClient } from '../../client/rpc-client.ts'
import { keyBytes } from '../entry.ts'
import type { Held } from '../held-lock.ts'
import type { Session } from '../instances/registration.ts'
import { Keys } from '../keys.ts'
import { isLockLost, type Loss, lossError, mayFollowFromLoss } from '../lock-loss.ts'
import { outsideTrace } from '../tracing/background.ts'
import type { Ownership } from './table.ts'

/** Work that has run for this long before it fails is restarted after the shortest delay again. */
const RESTART_MS_MAX = 30_000
const RESTART_BACKOFF = { baseMs: 1000, maxMs: RESTART_MS_MAX }

/** The argument of the work for one partition. */
export interface HeldPartition extends Held {
  /** The number of the partition, from 0 to `count - 1`. */
  readonly partition: number
}

export interface RunSettings {
  readonly name: string
  readonly work: (held: HeldPartition) => unknown
  readonly handoverMs: number
  /** It must not throw. */
  readonly report: (error: unknown, partition: number | undefined) => void
}

/** One ownership of a partition. Its work starts at most once, so a token is never reused. */
interface Run {
  readonly ownership: Ownership
  readonly work: AbortController
  /** It aborts when the work has settled or is overdue. It is undefined until the work starts. */
  settled: AbortController | undefined
  /** A failed run keeps its partition until the restart is due. */
  state: 'wanted' | 'failed' | 'stopped'
  readonly stopped: AbortController
}

export class Runs {
  readonly #rpc: RpcClient
  readonly #settings: RunSettings
  readonly #onChange: () => void
  /** The current ownerships, by key. */
  readonly #runs = new Map<string, Run>()
  /** The keys whose work is running, perhaps for an ownership that is lost. */
  readonly #busy = new Set<string>()
  /** The delays before restarts, by partition. */
  readonly #backoffs = new Map<number, Backoff>()

  constructor(rpc: RpcClient, settings: RunSettings, onChange: () => void) {
    this.#rpc = rpc
    this.#settings = settings
    this.#onChange = onChange
  }

  get isIdle(): boolean {
    return this.#busy.size === 0
  }

  /** Returns true if the work for this ownership has started, and its signal has not aborted. */
  isServing({ key, token }: Ownership): boolean {
    const run = this.#runs.get(key)
    return run?.ownership.token === token && run.settled !== undefined && run.state === 'wanted'
  }

  /** Runs work for `quota` of the owned partitions, and returns those that can be released. */
  adjust(owned: readonly Ownership[], quota: number, session: Session): Ownership[] {
    const tokens = new Map(owned.map(({ key, token }) => [key, token]))
    for (const [key, run] of this.#runs) {
      if (tokens.get(key) !== run.ownership.token) this.#lose(run, { reason: 'deleted' })
    }
    for (const ownership of owned) {
      if (this.#runs.has(ownership.key)) continue
      const [work, stopped] = [new AbortController(), new AbortController()]
      this.#runs.set(ownership.key, {
        ownership,
        work,
        settled: undefined,
        state: 'wanted',
        stopped,
      })
    }
    // The newest partitions go first, so that a rolling restart leaves the others where they are.
    const kept = [...this.#runs.values()].filter(({ state }) => state !== 'stopped')
    kept.sort((a, b) => Number(a.state === 'failed') - Number(b.state === 'failed'))
    for (const run of kept.splice(quota)) this.#handOver(run)
    for (const run of kept) {
      if (run.settled !== undefined || this.#busy.has(run.ownership.key)) continue
      // Earlier work of this loop may have blocked the event loop or closed the partitions.
      if (session.checkLoss() === undefined && run.state === 'wanted')
        void outsideTrace(() => this.#run(run))
    }
    return [...this.#runs.values()]
      .filter(({ state, settled }) => state === 'stopped' && settled?.signal.aborted !== false)
      .map(({ ownership }) => ownership)
  }

  handOverAll(): void {
    for (const run of this.#runs.values()) this.#handOver(run)
  }

  loseAll(loss: Loss): void {
    for (const run of this.#runs.values()) this.#lose(run, loss)
  }

  #lose(run: Run, loss: Loss): void {
    this.#runs.delete(run.ownership.key)
    this.#stop(run, () => lossError(this.#subjectOf(run), loss))
  }

  #handOver(run: Run): void {
    this.#stop(run, () => {
      const message = `${this.#subjectOf(run)} is being handed over to another instance`
      return new RaftbaseError('LOCK_LOST', message, { details: { reason: 'handover' } })
    })
  }

  #stop(run: Run, reason: () => RaftbaseError): void {
    if (run.state === 'stopped') return
    run.state = 'stopped'
    run.stopped.abort(null)
    if (run.settled === undefined) return
    if (!run.settled.signal.aborted) void this.#limitHandover(run, run.settled.signal)
    run.work.abort(reason())
  }

  async #limitHandover(run: Run, settled: AbortSignal): Promise<void> {
    const { handoverMs, report } = this.#settings
    await this.#rpc.pause(handoverMs, settled)
    if (settled.aborted) return
    this.#settle(run)
    const message = `the work for ${this.#subjectOf(run)} had not ended ${handoverMs} ms after its signal aborted, so the partition moves without waiting for it: end the work when its signal aborts, or raise handoverMs`
    const details = { reason: 'handover', handoverMs }
    report(new RaftbaseError('TIMEOUT', message, { details }), run.ownership.partition)
  }

  async #run(run: Run): Promise<void> {
    const { key, token, partition } = run.ownership
    const { work, report } = this.#settings
    const { signal } = run.work
    const begunMs = this.#rpc.clock.monotonicMs()
    run.settled = new AbortController()
    this.#busy.add(key)
    const kv = new Keys(this.#rpc, { key: keyBytes(key), token })
    try {
      await work({ partition, signal, token, kv })
    } catch (error) {
      if (!signal.aborted) void this.#restart(run, error, begunMs)
      else if (!followsFromAbort(error, signal)) report(error, partition)
    }
    this.#settle(run)
  }

  /** Releases the partition after a delay. The next claim starts the work with a new token. */
  async #restart(run: Run, error: unknown, begunMs: number): Promise<void> {
    const { partition } = run.ownership
    const hasRecovered = this.#rpc.clock.monotonicMs() - begunMs >= RESTART_MS_MAX
    const backoff = this.#backoffs.get(partition) ?? this.#rpc.backoff(RESTART_BACKOFF)
    this.#backoffs.set(partition, backoff)
    if (hasRecovered) backoff.reset()
    run.state = 'failed'
    run.work.abort(error)
    this.#settings.report(error, partition)
    await this.#rpc.pause(backoff.nextMs(), run.stopped.signal)
    run.state = 'stopped'
    this.#onChange()
  }

  #settle({ settled, ownership }: Run): void {
    if (settled!.signal.aborted) return
    settled!.abort(null)
    this.#busy.delete(ownership.key)
    this.#onChange()
  }

  #subjectOf({ ownership }: Run): string {
    return `partition ${ownership.partition} of ${JSON.stringify(this.#settings.name)}`
  }
}

/** During a handover the work can still write, so a write that fails then has another cause. */
function followsFromAbort(error: unknown, { reason }: AbortSignal): boolean {
  const isHandover = reason instanceof RaftbaseError && reason.details['reason'] === 'handover'
  if (!isHandover || !(error instanceof RaftbaseError)) return mayFollowFromLoss(error)
  return isLockLost(error) || hasCode(error, 'SHUTTING_DOWN')
}
