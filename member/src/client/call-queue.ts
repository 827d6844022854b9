// Sends a program's calls on keys so that they take effect in the order in which it made them
// (docs/decisions/network.md#0090). A call waits here, within its timeout, for the earlier calls
// that it conflicts with.

import { equalBytes } from '../../../lib/bytes.ts'
import type { TimerHandle } from '../../../lib/clock.ts'
import { hasCode } from '../../../lib/errors.ts'
import type { CallOptions } from './channel.ts'
import { KeyOrder, type KeyUse, type Place } from './key-order.ts'
import { INCREMENT, type Method } from './methods.ts'
import { type Outgoing, type Sender, TIMEOUT_MS, timerMsOf } from './sender.ts'
import type { AbortListeners } from './abort-listeners.ts'
import type { WriteGate } from './write-gate.ts'

const NOT_SENT = 'the call was not sent: earlier ones got no answer in time'

export interface KeyCall<Request, Response, Result> extends KeyUse {
  readonly method: Method<Request, Response>
  readonly request: Request
  /** Runs in the call's place if the server lacks the method. It must not use this queue. */
  readonly fallback?: (() => Promise<Result>) | undefined
}

interface Queued extends Outgoing {
  readonly fallback: (() => Promise<unknown>) | undefined
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  place: Place<Queued> | undefined
  /** A call is 'held' by the write gate, and 'refused' while it waits to run its fallback. */
  state: 'held' | 'waiting' | 'sent' | 'refused' | 'ended'
  timer: TimerHandle | undefined
  onAbort: (() => void) | undefined
}

export class CallQueue {
  readonly #sender: Sender
  readonly #gate: WriteGate
  readonly #aborts: AbortListeners
  readonly #order = new KeyOrder<Queued>((call) => this.#start(call))
  #writeCount = 0

  constructor(sender: Sender, gate: WriteGate, aborts: AbortListeners) {
    this.#sender = sender
    this.#gate = gate
    this.#aborts = aborts
  }

  /** True if a write has begun and not ended. */
  get hasWrites(): boolean {
    return this.#writeCount > 0
  }

  /** The call has its place in the order when this returns. */
  call<Request, Response, Result = never>(
    keyCall: KeyCall<Request, Response, Result>,
    { signal, timeoutMs = TIMEOUT_MS }: CallOptions,
  ): Promise<Response | Result> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const { method, request, fallback } = keyCall
      const call: Queued = {
        method,
        bytes: method.encode(request),
        deadlineMs: this.#sender.clock.monotonicMs() + timeoutMs,
        signal,
        isInDoubt: false,
        fallback,
        resolve,
        reject,
        place: undefined,
        state: 'held',
        timer: undefined,
        onAbort: undefined,
      }
      call.place = this.#order.add(call, keyCall)
      if (method.isRead !== true) this.#writeCount++
      if (signal !== undefined) {
        this.#aborts.add(signal, (call.onAbort = () => this.#fail(call, signal.reason)))
      }
      if (method.isRead === true || this.#gate.isOpen) this.#wait(call, 'waiting')
      else {
        this.#gate.pass(timerMsOf(timeoutMs) ?? Infinity, signal).then(
          () => this.#wait(call, 'waiting'),
          (error: unknown) => this.#fail(call, error),
        )
      }
    })
  }

  #wait(call: Queued, state: 'waiting' | 'refused'): void {
    if (call.state === 'ended') return
    call.state = state
    if (call.place!.blockedCount === 0) this.#start(call)
    else this.#limitWait(call)
  }

  #limitWait(call: Queued): void {
    const leftMs = timerMsOf(call.deadlineMs - this.#sender.clock.monotonicMs())
    if (leftMs === undefined) return
    const onLate = (): void => this.#fail(call, this.#sender.timeoutError(NOT_SENT))
    call.timer ??= this.#sender.timers.after(Math.ceil(leftMs), onLate)
  }

  #start(call: Queued): void {
    if (call.state === 'refused') void this.#fallBack(call)
    else if (call.state === 'waiting') this.#sendSingly(call)
  }

  /** Equal increments of a key commute, so those that follow each other leave together. */
  #sendSingly(first: Queued): void {
    const places = [first.place!]
    if (first.method === INCREMENT) {
      this.#order.extend(
        places,
        ({ state, method, bytes }) =>
          state === 'waiting' && method === INCREMENT && equalBytes(bytes, first.bytes),
      )
    }
    for (const place of places) {
      const call = markSent(place.call!)
      this.#sender.send(call).then(
        (response) => this.#succeed(call, response),
        (error: unknown) => this.#failOrFallBack(call, error),
      )
    }
  }

  #failOrFallBack(call: Queued, error: unknown): void {
    if (call.fallback && hasCode(error, 'LEVEL_UNSUPPORTED')) this.#wait(call, 'refused')
    else this.#fail(call, error)
  }

  async #fallBack(call: Queued): Promise<void> {
    try {
      this.#succeed(call, await markSent(call).fallback!())
    } catch (error) {
      this.#fail(call, error)
    }
  }

  #succeed(call: Queued, result: unknown): void {
    call.resolve(result as never)
    this.#end(call)
  }

  #fail(call: Queued, error: unknown): void {
    call.reject(error)
    this.#end(call)
  }

  #end(call: Queued): void {
    if (call.state === 'ended') return
    call.state = 'ended'
    if (call.method.isRead !== true) this.#writeCount--
    call.timer?.cancel()
    if (call.onAbort !== undefined) this.#aborts.delete(call.signal, call.onAbort)
    this.#order.remove(call.place!)
  }
}

/** From now on, the member keeps the call's timeout. */
function markSent(call: Queued): Queued {
  call.state = 'sent'
  call.timer?.cancel()
  call.timer = undefined
  return call
}
