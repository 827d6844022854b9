// Decides how long a call may wait in its program's queue, and says where its time went. While the
// cluster answers, the wait is the program's own backlog and no outage.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { CallOptions } from './channel.ts'
import { reworded } from './failures.ts'
import { isBlocked, isRead, type QueuedCall } from './queued-call.ts'
import { type Sender, TIMEOUT_MS, timerMsOf } from './sender.ts'
import type { Warn } from './warning-codes.ts'

/** Answers to other calls extend a call's timeout for at most this long. */
export const BACKLOG_MS_MAX = 60_000
/** A shorter wait is not worth a mention in an error. */
const MENTIONED_MS = 100
const WARNING_PERIOD_MS = 60_000
const NOT_SENT = 'the call was not sent: earlier ones got no answer in time'
const BACKLOG =
  'the call was not sent, because the program makes calls faster than the cluster answers them: await them in smaller groups'

/** With this option, an adapter's timeout is extended during a backlog, as the default one is. */
export const SILENCE_MS = Symbol.for('raftbase.silenceMs')

export interface QueueOptions extends CallOptions {
  readonly [SILENCE_MS]?: number
}

/** A timeout that the program has chosen is never extended. */
export function silenceMsOf(options: QueueOptions): number {
  return options.timeoutMs === undefined ? TIMEOUT_MS : (options[SILENCE_MS] ?? 0)
}

/** Returns true if a call timed out in the queue while the cluster was answering. */
export function isBacklog(error: unknown): boolean {
  return error instanceof RaftbaseError && error.details['reason'] === 'backlog'
}

/** Adds the time since the call's last change of state to the total of that state. */
export function countTime(call: QueuedCall, nowMs: number): void {
  const totalMs = Math.round(nowMs - call.madeAtMs)
  if (call.state === 'sent') call.sentMs = totalMs - call.queuedMs
  else call.queuedMs = totalMs - call.sentMs
}

interface TimeoutHost {
  readonly timedOut: (call: QueuedCall, error: RaftbaseError) => void
  readonly warn: Warn
}

export class QueueTimeouts {
  readonly #sender: Sender
  readonly #host: TimeoutHost
  #answeredAtMs = -Infinity
  /** No write that was sent since then has succeeded. Reads succeed even while the disks hang. */
  #writesStalledAtMs = Infinity
  /** The clock is read once for all results of a request. */
  #hasAnswer = false
  #warnedAtMs = -Infinity

  constructor(sender: Sender, host: TimeoutHost) {
    this.#sender = sender
    this.#host = host
  }

  /** Starts the timer of a call that has to wait. */
  limit(call: QueuedCall, nowMs: number): void {
    if (call.state !== 'waiting' || call.timer !== undefined) return
    const leftMs = timerMsOf(call.timeoutAtMs - nowMs)
    if (leftMs === undefined) return
    call.timer = this.#sender.timers.after(Math.ceil(leftMs), () => this.#onTimer(call))
  }

  sending(call: QueuedCall, nowMs: number): void {
    // A call that is refused again and again has not waited for a backlog, and has no timer.
    if (call.sendCount++ === 0 || call.timer !== undefined)
      this.#extend(call, this.#progressAtMs(call))
    countTime(call, nowMs)
    if (!isRead(call)) this.#writesStalledAtMs = Math.min(this.#writesStalledAtMs, nowMs)
  }

  succeeded(call: QueuedCall): void {
    this.#hasAnswer = true
    if (!isRead(call)) this.#writesStalledAtMs = Infinity
  }

  requestEnded(): void {
    if (this.#hasAnswer) this.#answeredAtMs = this.#sender.clock.monotonicMs()
    this.#hasAnswer = false
  }

  /** Adds to a timeout where the call's time went. Returns other errors as they are. */
  explain(call: QueuedCall, error: unknown): unknown {
    if (!(error instanceof RaftbaseError) || error === call.signal?.reason) return error
    const { code, cause } = error
    if (code !== 'TIMEOUT' && code !== 'OUTCOME_UNKNOWN' && code !== 'NO_LEADER') return error
    countTime(call, this.#sender.clock.monotonicMs())
    const { queuedMs, sentMs } = call
    const isLeaderless = code === 'NO_LEADER' || error.details['reason'] === 'noLeader'
    const waitedFor = isLeaderless ? 'leader' : queuedMs > sentMs ? 'queue' : 'answer'
    const times = ` (${queuedMs} ms in this program's queue, ${sentMs} ms on the way)`
    const message = error.message + (queuedMs < MENTIONED_MS ? '' : times)
    return reworded(error, code, message, {
      cause,
      details: { ...error.details, waitedFor, queuedMs, sentMs },
    })
  }

  #progressAtMs(call: QueuedCall): number {
    const needsWrites = !isRead(call) || isBlocked(call)
    return Math.min(this.#answeredAtMs, needsWrites ? this.#writesStalledAtMs : Infinity)
  }

  #extend(call: QueuedCall, fromMs: number): void {
    if (call.silenceMs === 0) return
    const endMs = Math.min(fromMs, call.madeAtMs + BACKLOG_MS_MAX) + call.silenceMs
    if (endMs > call.timeoutAtMs) call.timeoutAtMs = endMs
  }

  #onTimer(call: QueuedCall): void {
    const nowMs = this.#sender.clock.monotonicMs()
    const dueMs = call.timeoutAtMs
    const progressAtMs = this.#progressAtMs(call)
    call.timer = undefined
    this.#extend(call, progressAtMs)
    if (call.timeoutAtMs > Math.max(nowMs, dueMs)) return this.limit(call, nowMs)
    const isAnswering = nowMs - progressAtMs < (call.silenceMs || nowMs - call.madeAtMs) / 2
    const error = isAnswering
      ? new RaftbaseError('TIMEOUT', BACKLOG, { details: { reason: 'backlog' } })
      : this.#sender.timeoutError(NOT_SENT)
    this.#host.timedOut(call, error)
    if (nowMs - this.#warnedAtMs < WARNING_PERIOD_MS) return
    this.#warnedAtMs = nowMs
    this.#host.warn(
      `queueTimeout/${nowMs}`,
      `Calls are timing out in this program's queue. The first error is: ${error.message}.`,
    )
  }
}
