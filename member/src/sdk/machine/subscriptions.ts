// Delivers the applied commands of a machine to a reader in its program, each once and in order, or
// ends the subscription with an error. A slow reader never blocks the machine.

import { RaftbaseError } from '../../../../lib/errors.ts'
import { type Call, named } from '../tracing/call-errors.ts'

const WAITING_MAX = 100_000
const WAITING_BYTES_MAX = 64 * 1024 * 1024

export interface SubscribeOptions {
  readonly signal?: AbortSignal | undefined
}

export interface AppliedCommand<Command, Result> {
  readonly command: Command
  /** The return value of `apply`, or undefined if it threw. */
  readonly result: Result | undefined
  /** The error that `apply` threw, if any. */
  readonly error: unknown
  /** The machine's time. It is 0 in format 1. */
  readonly now: number
  /** The command's sequence number, from 1 and the same in every program. It is 0 in format 1. */
  readonly number: number
  /** The version of the rules that applied the command. */
  readonly version: number
  /** The name of the timer, if one has fired this command. */
  readonly timer: string | undefined
}

export class Subscription<T> implements AsyncIterableIterator<T, undefined> {
  readonly #call: Call
  readonly #onEnd: () => void
  #incoming: { readonly value: T; readonly bytes: number }[] = []
  /** These are older than the incoming ones, and the oldest is last. */
  #outgoing: { readonly value: T; readonly bytes: number }[] = []
  #bytes = 0
  #isOver = false
  #failure: { readonly error: unknown } | undefined
  #changed: PromiseWithResolvers<void> | undefined

  constructor(call: Call, onEnd: () => void) {
    this.#call = call
    this.#onEnd = onEnd
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async next(): Promise<IteratorResult<T, undefined>> {
    for (;;) {
      if (this.#outgoing.length === 0) this.#outgoing = this.#incoming.splice(0).toReversed()
      const first = this.#outgoing.pop()
      if (first !== undefined) {
        this.#bytes -= first.bytes
        return { done: false, value: first.value }
      }
      if (this.#failure !== undefined) throw named(this.#failure.error, this.#call)
      if (this.#isOver) return { done: true, value: undefined }
      this.#changed ??= Promise.withResolvers()
      await this.#changed.promise
    }
  }

  return(): Promise<IteratorResult<T, undefined>> {
    this.cancel(undefined)
    return Promise.resolve({ done: true, value: undefined })
  }

  push(value: T, bytes: number): void {
    const count = this.#incoming.length + this.#outgoing.length
    if (count >= WAITING_MAX || this.#bytes >= WAITING_BYTES_MAX) {
      const message = 'the subscriber is too far behind: subscribe again, then read the state'
      this.end({ error: new RaftbaseError('OVERLOADED', message) })
      return
    }
    this.#incoming.push({ value, bytes })
    this.#bytes += bytes
    this.#wake()
  }

  /** Ends the subscription. The reader still gets the buffered commands. */
  end(failure: { readonly error: unknown } | undefined): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#failure = failure
    this.#onEnd()
    this.#wake()
  }

  /** Ends the subscription and discards the buffered commands. */
  cancel(failure: { readonly error: unknown } | undefined): void {
    this.#incoming = []
    this.#outgoing = []
    this.end(failure)
  }

  #wake(): void {
    this.#changed?.resolve()
    this.#changed = undefined
  }
}
