// Proposes the entries that delete keys at their deadlines, while this member leads. Such an entry
// names no key: every member deletes what is due at the entry's time. A late or repeated entry is
// therefore harmless, and a new leader needs nothing from its predecessor. On every member,
// this class also decides whether reads wait for such an entry.

import type { Clock, TimerHandle, Timers } from '../../../../../lib/clock.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import { encodeRequest } from '../../apply/request.ts'
import { type ApplyResult, EXPIRY_BATCH, type StateMachine } from '../../apply/state-machine.ts'
import type { Driver } from '../loop/driver.ts'
import type { Proposals } from '../requests/proposals.ts'
import type { NodeSettings } from '../settings.ts'
import { OVERDUE_MS } from './overdue.ts'

/**
 * The time between two checks. It bounds the rate of entries, and unlike a timer for the next
 * deadline it follows steps of the cluster time.
 */
const INTERVAL_MS = 100
/** This many entries are proposed together, so that a backlog does not wait for an fsync each. */
const ENTRIES_MAX = 16
const ROUND_KEYS_MAX = ENTRIES_MAX * EXPIRY_BATCH.keys
/** Reads are delayed for at most this long, and not again until no key is overdue. */
const READ_DELAY_MS_MAX = 500
const EXPIRE = { type: 'expire' } as const

interface ExpirerOptions {
  readonly stateMachine: () => Pick<StateMachine, 'store' | 'alarms'>
  readonly driver: Pick<Driver, 'raft' | 'clusterClock' | 'proposeHere'>
  readonly proposals: Pick<Proposals<ApplyResult>, 'addOnce'>
  readonly origin: string
  readonly settings: Pick<NodeSettings, 'publishTimeoutMs'>
  readonly clock: Clock
  readonly timers: Timers
  readonly log: Pick<Logger, 'debug'>
}

export class Expirer {
  readonly #options: ExpirerOptions
  #timer: TimerHandle | undefined
  #isProposing = false
  #isStopped = false
  /** The monotonic time at which a read first met the current overdue keys. */
  #overdueSinceMs: number | undefined

  constructor(options: ExpirerOptions) {
    this.#options = options
  }

  /** Called when entries were applied or the leader has changed. Without deadlines, it is idle. */
  wake(): void {
    if (this.#overdueSinceMs !== undefined && !this.#hasOverdue()) this.#overdueSinceMs = undefined
    if (this.#timer === undefined && !this.#isProposing) this.#checkAfter(0)
  }

  /** Returns true if a key is overdue, and the leader's next round of entries should delete it. */
  delaysReads(): boolean {
    if (!this.#hasOverdue()) return false
    const { stateMachine, driver, clock } = this.#options
    const { store, alarms } = stateMachine()
    const monotonicMs = clock.monotonicMs()
    this.#overdueSinceMs ??= monotonicMs
    if (monotonicMs - this.#overdueSinceMs >= READ_DELAY_MS_MAX || alarms.has('CORRUPT'))
      return false
    return store.deadlines.countDue(driver.clusterClock.nowMs(), ROUND_KEYS_MAX) < ROUND_KEYS_MAX
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #hasOverdue(): boolean {
    const { stateMachine, driver } = this.#options
    const { earliestMs } = stateMachine().store.deadlines
    return earliestMs !== Infinity && earliestMs + OVERDUE_MS <= driver.clusterClock.nowMs()
  }

  #checkAfter(delayMs: number): void {
    const { stateMachine, driver, timers } = this.#options
    if (this.#isStopped || stateMachine().store.deadlines.earliestMs === Infinity) return
    if (driver.raft.role === 'leader') this.#timer = timers.after(delayMs, () => this.#check())
  }

  #check(): void {
    const { stateMachine, driver } = this.#options
    this.#timer = undefined
    const { store, alarms } = stateMachine()
    const nowMs = driver.clusterClock.nowMs()
    const dueCount = store.deadlines.countDue(nowMs, ROUND_KEYS_MAX)
    const mayExpire = driver.raft.role === 'leader' && !alarms.has('CORRUPT')
    if (dueCount === 0 || !mayExpire) this.#checkAfter(INTERVAL_MS)
    else void this.#expire(Math.ceil(dueCount / EXPIRY_BATCH.keys))
  }

  async #expire(entryCount: number): Promise<void> {
    this.#isProposing = true
    const proposed = Array.from({ length: entryCount }, () => this.#propose())
    const results = await Promise.allSettled(proposed)
    this.#isProposing = false
    let hasMore = false
    for (const result of results) {
      if (result.status === 'fulfilled') hasMore = result.value
      else this.#options.log.debug({ err: result.reason }, 'expiry will be retried')
    }
    this.#checkAfter(hasMore ? 0 : INTERVAL_MS)
  }

  /**
   * Resolves with true if the entry left keys that are due. It bypasses the queue of requests, which
   * clients can keep full. A refusal by the core is retried at the next check.
   */
  #propose(): Promise<boolean> {
    const { driver, proposals, origin, settings } = this.#options
    const proposed = proposals.addOnce(
      {
        timeoutMs: settings.publishTimeoutMs,
        read: ({ outcome }) => outcome.type === 'expire' && outcome.hasMore,
      },
      (sequence) => driver.proposeHere(encodeRequest({ origin, sequence, request: EXPIRE })),
    )
    return 'answer' in proposed ? proposed.answer : Promise.resolve(false)
  }
}
