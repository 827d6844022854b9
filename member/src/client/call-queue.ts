// Sends a program's calls on keys so that they take effect in the order in which it made them
// (docs/decisions/network.md#0090). A call waits here, within its timeout, for the earlier calls
// that it conflicts with, unless it can follow them in their batch.

import { equalBytes } from '../../../lib/bytes.ts'
import type { TimerHandle } from '../../../lib/clock.ts'
import { hasCode } from '../../../lib/errors.ts'
import type { CallOptions } from './channel.ts'
import { BATCH_CALLS_MAX } from '../wire/batch-limits.ts'
import { type Batched, ClientSession } from './client-session.ts'
import { isAwaited, KeyOrder, type KeyUse, type Place } from './key-order.ts'
import {
  DEADLINES,
  EXPIRING_PUT,
  EXPIRING_TXN,
  expiringTxnOf,
  INCREMENT,
  type Method,
} from './methods.ts'
import { type Sender, TIMEOUT_MS, timerMsOf } from './sender.ts'
import type { AbortListeners } from './abort-listeners.ts'
import type { WriteGate } from './write-gate.ts'

/** This leaves room to wrap a read in a transaction. */
const CALL_OVERHEAD_BYTES = 8
const NOT_SENT = 'the call was not sent: earlier ones got no answer in time'

export interface KeyCall<Request, Response, Result> extends KeyUse {
  readonly method: Method<Request, Response>
  readonly request: Request
  /** Runs in the call's place if the server lacks the method. It must not use this queue. */
  readonly fallback?: (() => Promise<Result>) | undefined
}

interface Queued extends Batched {
  readonly fallback: (() => Promise<unknown>) | undefined
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  place: Place<Queued> | undefined
  /** A call is 'held' by the write gate, and 'refused' while it waits to run its fallback. */
  state: 'held' | 'waiting' | 'sent' | 'refused'
  hasPrefix: boolean
  readonly serial: number
  timeoutAtMs: number
  /** The timeout starts again at the end of the call's turn, since the program may block until then. */
  restartMs: number | undefined
  timer: TimerHandle | undefined
  onAbort: (() => void) | undefined
}

interface QueueParts {
  readonly sender: Sender
  readonly gate: WriteGate
  readonly aborts: AbortListeners
  readonly newId: () => string
  readonly endOfTurn?: (send: () => void) => void
}

export class CallQueue {
  readonly #sender: Sender
  readonly #gate: WriteGate
  readonly #aborts: AbortListeners
  readonly #order = new KeyOrder<Queued>((call) => this.#start(call))
  #writeCount = 0
  #callCount = 0
  readonly #session: ClientSession<Queued>
  readonly #endOfTurn: (send: () => void) => void
  /** The calls that nothing blocks and that wait for a batch. */
  #free: Queued[] = []
  /** The calls that began to wait in this turn. Most of them leave at its end, and need no timer. */
  #untimed: Queued[] = []
  #isScheduled = false

  constructor({ sender, gate, aborts, newId, endOfTurn }: QueueParts) {
    this.#endOfTurn = endOfTurn ?? ((send) => void Promise.resolve().then(send))
    this.#session = new ClientSession(sender, newId, {
      succeeded: (call, response) => this.#succeed(call, response),
      failed: (call, error) => this.#fail(call, error),
      returned: (call) => this.#wait(call, 'waiting'),
      isBlocked: (call) => call.place!.blockedCount > 0,
      hasRoom: () => this.#free.length > 0 && this.#schedule(),
    })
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
        timeoutAtMs: this.#sender.clock.monotonicMs() + timeoutMs,
        signal,
        isInDoubt: false,
        isAlone: method.batchKind === undefined,
        isLogged: false,
        hasEnded: false,
        hasPrefix: false,
        restartMs: this.#gate.isOpen ? timeoutMs : undefined,
        serial: this.#callCount++,
        fallback,
        resolve,
        reject,
        place: undefined,
        state: 'held',
        timer: undefined,
        onAbort: undefined,
      }
      call.place = this.#order.add(call, keyCall)
      call.hasPrefix = call.place.spans.some(({ isPrefix }) => isPrefix)
      if (method.isRead === true) call.isAlone ||= call.hasPrefix
      else this.#writeCount++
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
    if (call.hasEnded) return
    call.state = state
    if (call.place!.blockedCount === 0) this.#start(call)
    if (call.state !== state) return
    this.#untimed.push(call)
    this.#schedule()
  }

  #limitWait(call: Queued): void {
    if (call.state === 'sent' || call.hasEnded) return
    const leftMs = timerMsOf(call.timeoutAtMs - this.#sender.clock.monotonicMs())
    if (leftMs === undefined) return
    const onLate = (): void => this.#fail(call, this.#sender.timeoutError(NOT_SENT))
    call.timer ??= this.#sender.timers.after(Math.ceil(leftMs), onLate)
  }

  #start(call: Queued): void {
    if (call.state === 'refused') void this.#fallBack(call)
    else if (call.state !== 'waiting') return
    else if (call.isAlone || !this.#session.isAvailable) this.#sendSingly(call)
    else {
      this.#free.push(call)
      this.#schedule()
    }
  }

  #schedule(): void {
    if (!this.#isScheduled) this.#endOfTurn(() => this.#flush())
    this.#isScheduled = true
  }

  /** Reads get batches of their own, which need no fsync, unless a write waits for them. */
  #flush(): void {
    this.#isScheduled = false
    const [free, untimed] = [this.#free, this.#untimed]
    this.#untimed = []
    const nowMs = this.#sender.clock.monotonicMs()
    for (const call of untimed) {
      if (call.restartMs !== undefined) call.timeoutAtMs = nowMs + call.restartMs
      call.restartMs = undefined
    }
    let at = 0
    while (at < free.length && this.#session.hasRoom) {
      const [reads, writes] = [new Batch(this.#session.bytesMax), new Batch(this.#session.bytesMax)]
      for (; at < free.length; at++) {
        const call = free[at]!
        if (call.hasEnded) continue
        const batch = call.method.isRead === true && !isAwaited(call.place!) ? reads : writes
        if (!this.#session.isAvailable || !isBatchable(call)) this.#sendSingly(call)
        else if (!batch.maybeAdd(call)) break
      }
      this.#sendBatch(reads)
      this.#sendBatch(writes)
    }
    while (free[at]?.hasEnded === true) at++
    if (at > 0) this.#free = free.slice(at)
    for (const call of untimed) this.#limitWait(call)
  }

  #sendBatch(batch: Batch): void {
    const { calls } = batch
    if (calls.length === 0) return
    this.#order.extend(
      calls.map(({ place }) => place!),
      (call) => batch.maybeAdd(call),
    )
    if (calls.length === 1 && calls[0]!.method.isRead === true) {
      this.#sendSingly(calls[0]!, true)
      return
    }
    calls.sort((a, b) => a.serial - b.serial)
    // A member runs reads after all writes, so a read that a write follows must go through the log.
    const lastFollower = calls.findLastIndex(
      ({ method, place }) => method.isRead !== true && place!.blockedCount > 0,
    )
    for (let i = 0; i < calls.length; i++) {
      const call = calls[i]!
      markSent(call).isLogged =
        call.method.isRead !== true || (i < lastFollower && isAwaited(call.place!))
    }
    void this.#session.send(calls)
  }

  /** Equal increments of a key commute, so those that follow each other leave together. */
  #sendSingly(first: Queued, isLastOfTurn = false): void {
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
      const single =
        call.method === EXPIRING_PUT
          ? { ...call, method: EXPIRING_TXN, bytes: expiringTxnOf(call.bytes) }
          : call
      this.#sender.send(single, isLastOfTurn).then(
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
    if (call.hasEnded) return
    call.hasEnded = true
    if (call.method.isRead !== true) this.#writeCount--
    call.timer?.cancel()
    if (call.onAbort !== undefined) this.#aborts.delete(call.signal, call.onAbort)
    this.#order.remove(call.place!)
  }
}

/** The calls of one batch, within the limits of member/proto/batch.proto. */
class Batch {
  readonly calls: Queued[] = []
  #freeBytes: number

  constructor(bytesMax: number) {
    this.#freeBytes = bytesMax
  }

  maybeAdd(call: Queued): boolean {
    if (call.state !== 'waiting' || !isBatchable(call) || this.calls.length === BATCH_CALLS_MAX)
      return false
    const bytes = call.hasPrefix ? Infinity : call.bytes.length + CALL_OVERHEAD_BYTES
    if (bytes > this.#freeBytes && this.calls.length > 0) return false
    this.#freeBytes -= bytes
    this.calls.push(call)
    return true
  }
}

/** A read that a write follows travels as a transaction, which cannot read a deadline. */
function isBatchable({ isAlone, method, place }: Queued): boolean {
  return !isAlone && !(method === DEADLINES && isAwaited(place!))
}

/** From now on, the member keeps the call's timeout. */
function markSent(call: Queued): Queued {
  call.state = 'sent'
  call.timer?.cancel()
  call.timer = undefined
  call.restartMs = undefined
  return call
}
