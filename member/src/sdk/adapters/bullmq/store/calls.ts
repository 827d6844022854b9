// The calls of a program that await their outcome. They wait in one lane for each Queue or Worker, and
// are admitted from all lanes in turn, so that a burst delays only its own lane. Admission gives a call
// its number. A call that waits behind others does not time out while those get their outcomes.

import type { TimerHandle } from '../../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../../lib/errors.ts'
import type { Host } from './host.ts'

const CALLS_MAX = 250_000
const SWEEP_MS = 50
/** The program's pauses extend a timeout by at most this, because receipts expire in real time. */
const PAUSED_MS_MAX = 120_000

export interface Origin {
  /** The calls of one lane keep their order. */
  readonly lane?: object | undefined
  /** With this signal, the timeout does not begin until it aborts. */
  readonly timeoutStartsAt?: AbortSignal | undefined
}

export interface Call<Input, Output> {
  readonly input: Input
  readonly weight: number
  readonly arrival: number
  readonly timeoutStartsAt: AbortSignal | undefined
  readonly resolve: (output: Output) => void
  readonly reject: (error: unknown) => void
  /** This is Infinity until the call is admitted. */
  number: number
  sinceMs: number
  /** The pause meter's reading when the timeout began. */
  pausedMs: number
}

interface Lane<Waiting> {
  readonly calls: Set<Waiting>
  /** A new iterator would first have to pass the places of all calls that have left. */
  cursor?: Iterator<Waiting, undefined>
  weight: number
}

export class Calls<Input, Output> {
  size = 0
  /** The calls up to this number have been sent, and may take effect without a response. */
  doubtfulThrough = 0
  /** The reason for which the calls are waiting, if it is known. */
  obstacle: unknown
  readonly #host: Host
  readonly #admitted = new Map<number, Call<Input, Output>>()
  /** The lane that was served last is last. Invariant: no lane is empty. */
  readonly #lanes = new Map<Origin['lane'], Lane<Call<Input, Output>>>()
  #freeWeight: number
  #lastArrival = 0
  #lastNumber = 0
  #hasProgressed = false
  #progressMs = -Infinity
  #sweep: TimerHandle | undefined

  constructor(host: Host, admittedWeightMax: number) {
    this.#host = host
    this.#freeWeight = admittedWeightMax
  }

  add(input: Input, { lane: key, timeoutStartsAt }: Origin = {}, weight = 1): Promise<Output> {
    return new Promise((resolve, reject) => {
      if (this.size >= CALLS_MAX && timeoutStartsAt === undefined) {
        throw new RaftbaseError(
          'OVERLOADED',
          `${CALLS_MAX} calls on queues are waiting: await some before making more`,
        )
      }
      const [arrival, sinceMs] = [++this.#lastArrival, this.#host.clock.monotonicMs()]
      const lane: Lane<Call<Input, Output>> = this.#lanes.get(key) ?? {
        calls: new Set(),
        weight: 0,
      }
      this.#lanes.set(key, lane)
      lane.calls.add({
        input,
        weight,
        arrival,
        timeoutStartsAt,
        resolve,
        reject,
        number: Infinity,
        sinceMs,
        pausedMs: this.#host.pausedMs(),
      })
      lane.weight += weight
      this.size++
      if (this.#sweep !== undefined) return
      this.#sweep = this.#host.after(SWEEP_MS, () => this.#expire(sinceMs))
    })
  }

  /** Admits calls as far as there is room, except from lanes that hold more than this weight. */
  admit(laneWeightMax = Infinity): void {
    const taken: Call<Input, Output>[] = []
    // The loop reaches a lane again after it has been moved to the end.
    for (const [key, lane] of this.#lanes) {
      if (this.#freeWeight <= 0) break
      if (lane.weight > laneWeightMax) continue
      lane.cursor ??= lane.calls.values()
      const call = lane.cursor.next().value!
      lane.calls.delete(call)
      lane.weight -= call.weight
      this.#freeWeight -= call.weight
      taken.push(call)
      this.#lanes.delete(key)
      if (lane.calls.size > 0) this.#lanes.set(key, lane)
    }
    for (const call of taken.toSorted((a, b) => a.arrival - b.arrival)) {
      call.number = ++this.#lastNumber
      call.sinceMs = Math.max(call.sinceMs, this.#progressMs)
      this.#admitted.set(call.number, call)
    }
  }

  /** Returns the first of the admitted calls. */
  oldest(countMax: number): Call<Input, Output>[] {
    const calls = []
    for (const call of this.#admitted.values()) if (calls.push(call) >= countMax) break
    return calls
  }

  has({ number }: Call<Input, Output>): boolean {
    return this.#admitted.has(number)
  }

  resolve(number: number, output: Output): void {
    this.obstacle = undefined
    this.#hasProgressed = true
    this.#remove(number)?.resolve(output)
  }

  reject({ number }: Call<Input, Output>, cause: unknown): void {
    const call = this.#remove(number)
    if (number > this.doubtfulThrough) return call?.reject(cause)
    const message = `${(cause as Error).message}; the call may still take effect, so repeat an add only with a jobId`
    call?.reject(new RaftbaseError('OUTCOME_UNKNOWN', message, { cause }))
  }

  rejectAll(cause: unknown): void {
    for (const call of this.#admitted.values()) this.reject(call, cause)
    this.#rejectWaiting(() => cause)
  }

  #remove(number: number): Call<Input, Output> | undefined {
    const call = this.#admitted.get(number)
    if (call === undefined) return undefined
    this.#admitted.delete(number)
    this.#freeWeight += call.weight
    this.size--
    return call
  }

  #rejectWaiting(errorOf: (call: Call<Input, Output>) => unknown): void {
    for (const [key, lane] of this.#lanes) {
      for (const call of lane.calls) {
        const error = errorOf(call)
        if (error === undefined) continue
        lane.calls.delete(call)
        lane.weight -= call.weight
        this.size--
        call.reject(error)
      }
      if (lane.calls.size === 0) this.#lanes.delete(key)
    }
  }

  #expire(scheduledMs: number): void {
    const { clock, timeoutMs } = this.#host
    const nowMs = clock.monotonicMs()
    const pausedMs = this.#host.pausedMs()
    if (this.#hasProgressed) this.#progressMs = scheduledMs
    this.#hasProgressed = false
    let nextMs = SWEEP_MS
    let timeout: RaftbaseError | undefined
    const errorOf = (call: Call<Input, Output>): RaftbaseError | undefined => {
      if (call.timeoutStartsAt?.aborted === false) {
        call.sinceMs = nowMs
        call.pausedMs = pausedMs
      }
      // A call in doubt must end before its receipt expires.
      if (call.number > this.doubtfulThrough)
        call.sinceMs = Math.max(call.sinceMs, this.#progressMs)
      const endMs = call.sinceMs + timeoutMs
      const leftMs = endMs + Math.min(pausedMs - call.pausedMs, PAUSED_MS_MAX) - nowMs
      if (leftMs <= 0) return (timeout ??= this.#timedOut())
      nextMs = Math.min(nextMs, leftMs)
      return undefined
    }
    for (const call of this.#admitted.values()) {
      if (errorOf(call) !== undefined) this.reject(call, timeout)
    }
    if (nowMs - this.#progressMs > timeoutMs / 2) this.#rejectWaiting(errorOf)
    this.#sweep = this.size === 0 ? undefined : this.#host.after(nextMs, () => this.#expire(nowMs))
  }

  #timedOut(): RaftbaseError {
    const cause = this.obstacle
    const reason =
      cause instanceof Error
        ? cause.message
        : 'check that a majority of the members is up and connected, or raise timeoutMs'
    const message = `the queue did not respond within ${this.#host.timeoutMs} ms: ${reason}`
    return new RaftbaseError('TIMEOUT', message, { cause })
  }
}
