// The calls of a program that await their outcome, in order, each with a number and a timeout.

import type { TimerHandle } from '../../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../../lib/errors.ts'
import { after, type Host } from './host.ts'

const CALLS_MAX = 250_000
const SWEEP_MS = 50
/** After the event loop was blocked, calls get time to read their responses while receipts last. */
const GRACE = { blockedMs: 1000, ms: 2000, overdueMsMax: 120_000 }

export interface Call<Input, Output> {
  readonly number: number
  readonly input: Input
  /** The timeout does not begin until this signal aborts. */
  readonly patience: AbortSignal | undefined
  readonly resolve: (output: Output) => void
  readonly reject: (error: unknown) => void
  sinceMs: number
}

export class Calls<Input, Output> {
  /** The calls up to this number have been sent, and may take effect without a response. */
  doubtfulThrough = 0
  /** The reason for which the calls are waiting, if it is known. */
  obstacle: unknown
  readonly #host: Host
  readonly #calls = new Map<number, Call<Input, Output>>()
  #lastNumber = 0
  #graceUntilMs = 0
  #sweep: TimerHandle | undefined

  constructor(host: Host) {
    this.#host = host
  }

  get size(): number {
    return this.#calls.size
  }

  add(input: Input, patience?: AbortSignal): Promise<Output> {
    return new Promise((resolve, reject) => {
      if (this.size >= CALLS_MAX && patience === undefined) {
        throw new RaftbaseError(
          'OVERLOADED',
          `${CALLS_MAX} calls on queues are waiting: await some before making more`,
        )
      }
      const [number, sinceMs] = [++this.#lastNumber, this.#host.clock.monotonicMs()]
      this.#calls.set(number, { number, input, patience, resolve, reject, sinceMs })
      if (this.#sweep !== undefined) return
      this.#sweep = after(SWEEP_MS, () => this.#expire(sinceMs))
    })
  }

  oldest(countMax: number): Call<Input, Output>[] {
    const calls = []
    for (const call of this.#calls.values()) if (calls.push(call) >= countMax) break
    return calls
  }

  has({ number }: Call<Input, Output>): boolean {
    return this.#calls.has(number)
  }

  resolve(number: number, output: Output): void {
    this.#calls.get(number)?.resolve(output)
    this.#calls.delete(number)
    this.obstacle = undefined
  }

  reject(call: Call<Input, Output>, cause: unknown): void {
    this.#calls.delete(call.number)
    if (call.number > this.doubtfulThrough) return call.reject(cause)
    const message = `${(cause as Error).message}; the call may still take effect, so repeat an add only with a jobId`
    call.reject(new RaftbaseError('OUTCOME_UNKNOWN', message, { cause }))
  }

  #expire(scheduledMs: number): void {
    const { clock, timeoutMs } = this.#host
    const nowMs = clock.monotonicMs()
    if (nowMs - scheduledMs > GRACE.blockedMs) this.#graceUntilMs = nowMs + GRACE.ms
    const cause = this.obstacle
    const reason =
      cause instanceof Error
        ? cause.message
        : 'check that a majority of the members is up and connected, or raise timeoutMs'
    let nextMs = SWEEP_MS
    for (const call of this.#calls.values()) {
      if (call.patience?.aborted === false) call.sinceMs = nowMs
      const endMs = call.sinceMs + timeoutMs
      const leftMs =
        Math.min(Math.max(endMs, this.#graceUntilMs), endMs + GRACE.overdueMsMax) - nowMs
      if (leftMs > 0) nextMs = Math.min(nextMs, leftMs)
      else
        this.reject(
          call,
          new RaftbaseError(
            'TIMEOUT',
            `the queue did not respond within ${timeoutMs} ms: ${reason}`,
            { cause },
          ),
        )
    }
    this.#sweep = this.size === 0 ? undefined : after(nextMs, () => this.#expire(nowMs))
  }
}
