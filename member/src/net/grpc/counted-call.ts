// Counts a call that does not arrive over HTTP/2. HTTP/2 connections count their own calls.

import type { Accept, Call, CallHandler, CallMeter } from './connection.ts'
import { type Code, CODES, type Status } from './status.ts'

/** Serves `call` with `accept`, and reports its start and its end to `meter`, once each. */
export function acceptCounted(call: Call, meter: CallMeter, accept: Accept): CallHandler {
  const counted = new CountedCall(call, meter)
  return new CountedHandler(accept(counted), counted)
}

// These are classes because V8 builds an object literal with accessors slowly, and in the old generation.
class CountedCall implements Call {
  readonly path: string
  readonly commonName: Call['commonName']
  readonly isTrusted: Call['isTrusted']
  readonly account: Call['account']
  readonly pieceBytes?: number
  readonly sendPiece?: (bytes: Uint8Array) => boolean
  user: Call['user']
  readonly #call: Call
  readonly #meter: CallMeter
  readonly #startedMs: number
  #hasEnded = false

  constructor(call: Call, meter: CallMeter) {
    this.#call = call
    this.#meter = meter
    this.#startedMs = meter.started(call)
    this.path = call.path
    this.commonName = call.commonName
    this.isTrusted = call.isTrusted
    this.account = call.account
    if (call.pieceBytes !== undefined) this.pieceBytes = call.pieceBytes
    if (call.sendPiece !== undefined) this.sendPiece = (bytes) => call.sendPiece!(bytes)
  }

  get share(): Call['share'] {
    return this.#call.share
  }

  set share(share: Call['share']) {
    this.#call.share = share
  }

  header(name: string): string | undefined {
    return this.#call.header(name)
  }

  send(message: Uint8Array): boolean {
    return this.#call.send(message)
  }

  end(status: Status, message?: Uint8Array): void {
    this.countEnd(status.code)
    this.#call.end(status, message)
  }

  countEnd(code: Code): void {
    if (!this.#hasEnded) this.#meter.ended(code, this.#startedMs, this.user)
    this.#hasEnded = true
  }
}

class CountedHandler implements CallHandler {
  readonly #handler: CallHandler
  readonly #call: CountedCall

  constructor(handler: CallHandler, call: CountedCall) {
    this.#handler = handler
    this.#call = call
  }

  get needsMessage(): boolean {
    return this.#handler.needsMessage
  }

  message(bytes: Uint8Array): void {
    this.#handler.message(bytes)
  }

  halfClosed(): void {
    this.#handler.halfClosed()
  }

  ready(): void {
    this.#handler.ready()
  }

  closed(): void {
    this.#call.countEnd(CODES.canceled)
    this.#handler.closed()
  }
}
