// Proposes the entries that delete keys at their deadlines, while this member leads. Such an entry
// names no key: every member deletes what is due at the entry's time. A late or repeated entry is
// therefore harmless, and a new leader needs nothing from its predecessor.

import type { TimerHandle, Timers } from '../../../../lib/clock.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import { type ApplyOutcome, EXPIRY_BATCH, type StateMachine } from '../../apply/state-machine.ts'

/**
 * The time between two checks. It bounds the rate of entries, and unlike a timer for the next
 * deadline it follows steps of the cluster time.
 */
const INTERVAL_MS = 100
/** This many entries are proposed together, so that a backlog does not wait for an fsync each. */
const ENTRIES_MAX = 16

interface ExpirerOptions {
  readonly stateMachine: () => Pick<StateMachine, 'store' | 'alarms'>
  readonly isLeader: () => boolean
  readonly clusterTimeMs: () => number
  readonly propose: () => Promise<ApplyOutcome>
  readonly timers: Timers
  readonly log: Pick<Logger, 'debug'>
}

export class Expirer {
  readonly #options: ExpirerOptions
  #timer: TimerHandle | undefined
  #isProposing = false
  #isStopped = false

  constructor(options: ExpirerOptions) {
    this.#options = options
  }

  /** Called when entries were applied or the leader has changed. Without deadlines, it is idle. */
  wake(): void {
    if (this.#timer === undefined && !this.#isProposing) this.#checkAfter(0)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #checkAfter(delayMs: number): void {
    const { stateMachine, isLeader, timers } = this.#options
    if (this.#isStopped || stateMachine().store.deadlines.earliestMs === Infinity) return
    if (isLeader()) this.#timer = timers.after(delayMs, () => this.#check())
  }

  #check(): void {
    const { stateMachine, isLeader, clusterTimeMs } = this.#options
    this.#timer = undefined
    const { store, alarms } = stateMachine()
    const dueCount = store.deadlines.countDue(clusterTimeMs(), ENTRIES_MAX * EXPIRY_BATCH.keys)
    if (dueCount === 0 || !isLeader() || alarms.has('CORRUPT')) this.#checkAfter(INTERVAL_MS)
    else void this.#expire(Math.ceil(dueCount / EXPIRY_BATCH.keys))
  }

  async #expire(entryCount: number): Promise<void> {
    const { propose, log } = this.#options
    this.#isProposing = true
    const results = await Promise.allSettled(Array.from({ length: entryCount }, propose))
    this.#isProposing = false
    let hasMore = false
    for (const result of results) {
      if (result.status === 'rejected') log.debug({ err: result.reason }, 'expiry will be retried')
      else hasMore = result.value.type === 'expire' && result.value.hasMore
    }
    this.#checkAfter(hasMore ? 0 : INTERVAL_MS)
  }
}
