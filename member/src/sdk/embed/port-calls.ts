// Serves the calls that a program makes to its embedded member. To the services they look like
// calls over the network. The number of unread messages is bounded, however long the program's
// event loop is blocked.

import { SerialTable } from '../../../../lib/serial-table.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import { reasonOf } from '../../client/etcd-messages.ts'
import type { Accept, Call, CallHandler } from '../../net/grpc/connection.ts'
import { PREFIX_BYTES } from '../../net/grpc/message-reader.ts'
import { FAILURE, type Status, status } from '../../net/grpc/status.ts'
import type { Outbox } from './outbox.ts'
import { weightOf } from './port-codec.ts'
import type { FromMember, ToMember } from './port-messages.ts'

/** A call gets backpressure once the program has this many unread messages of it. */
const UNREAD_MAX = 16

/**
 * A write that was proposed just before authentication was turned on is refused when it is applied.
 * A trusted program gets this status for it, and sends it again.
 */
const AUTH_JUST_ENABLED: Status = {
  ...status('unavailable', 'authentication was turned on meanwhile'),
  isUndone: true,
}

interface PortOptions {
  /** True if the calls need no credentials. */
  readonly isTrusted?: boolean | undefined
  readonly accept: Accept
  readonly outbox: Pick<Outbox<FromMember>, 'send'>
  readonly log: Pick<Logger, 'error'>
}

/** An error in a call ends only that call. The member keeps running. */
export class PortCalls {
  readonly #options: PortOptions
  readonly #calls = new SerialTable<PortCall>()

  constructor(options: PortOptions) {
    this.#options = options
  }

  /** Ignores the messages that belong to no call. */
  receive(message: ToMember): void {
    if (message.type === 'call') this.begin(message)
    else if (message.type === 'request') this.#request(message.id, message.request)
    else if (message.type === 'read') this.read(message.id, message.count)
    else if (message.type === 'cancel') this.cancel(message.id)
  }

  /** Cancels every call, because the program is gone. */
  close(): void {
    for (const call of this.#calls.values()) this.#guard(call, () => call.close())
  }

  endAll(ending: Status): void {
    for (const call of this.#calls.values()) this.#guard(call, () => call.end(ending))
  }

  begin(request: Extract<ToMember, { type: 'call' }>): void {
    const { accept } = this.#options
    const call = new PortCall(request, this.#options, () => this.#calls.delete(request.id))
    this.#calls.add(request.id, call)
    this.#guard(call, () => call.serve(accept, request.request))
  }

  read(id: number, count: number): void {
    const call = this.#calls.get(id)
    if (call !== undefined) this.#guard(call, () => call.read(count))
  }

  cancel(id: number): void {
    const call = this.#calls.get(id)
    if (call !== undefined) this.#guard(call, () => call.close())
  }

  #request(id: number, request: Uint8Array): void {
    const call = this.#calls.get(id)
    if (call !== undefined) this.#guard(call, () => call.request(request))
  }

  #guard(call: PortCall, act: () => void): void {
    try {
      act()
    } catch (err) {
      this.#options.log.error({ err, method: call.path }, 'call failed')
      call.fail()
    }
  }
}

class PortCall implements Call {
  readonly path: string
  readonly isTrusted: boolean
  readonly #id: number
  readonly #timeoutMs: number | undefined
  readonly #token: string | undefined
  readonly #requiresLeader: boolean
  readonly #staysOpen: boolean
  readonly #outbox: PortOptions['outbox']
  readonly #onClose: () => void
  #handler: CallHandler | undefined
  #unread = 0
  #isClosed = false

  constructor(
    { id, path, timeoutMs, token, requiresLeader, staysOpen }: Extract<ToMember, { type: 'call' }>,
    { outbox, isTrusted = false }: PortOptions,
    onClose: () => void,
  ) {
    this.#id = id
    this.path = path
    this.isTrusted = isTrusted
    this.#timeoutMs = timeoutMs
    this.#token = token
    this.#requiresLeader = requiresLeader === true
    this.#staysOpen = staysOpen === true
    this.#outbox = outbox
    this.#onClose = onClose
  }

  serve(accept: Accept, request: Uint8Array): void {
    const handler = accept(this)
    this.#handler = handler
    if (this.#isClosed) handler.closed()
    else {
      handler.message(request)
      if (!this.#isClosed && !this.#staysOpen) handler.halfClosed()
    }
  }

  request(request: Uint8Array): void {
    this.#handler?.message(request)
  }

  header(name: string): string | undefined {
    if (name === 'token') return this.#token
    if (name === 'hasleader' && this.#requiresLeader) return 'true'
    if (name !== 'grpc-timeout' || this.#timeoutMs === undefined) return undefined
    return `${Math.ceil(this.#timeoutMs)}m`
  }

  send(message: Uint8Array): boolean {
    if (this.#isClosed) return true
    const payload = message.subarray(PREFIX_BYTES)
    this.#outbox.send({ type: 'message', id: this.#id, message: payload })
    this.#unread += weightOf(payload, this.#staysOpen)
    return this.#unread < UNREAD_MAX
  }

  end(ending: Status, message?: Uint8Array): void {
    if (this.#isClosed) return
    const last = message?.subarray(PREFIX_BYTES)
    const finalStatus =
      this.isTrusted && reasonOf(ending.message) === 'userEmpty' ? AUTH_JUST_ENABLED : ending
    this.#outbox.send({ type: 'end', id: this.#id, status: finalStatus, message: last })
    this.close()
  }

  read(count: number): void {
    const wasFull = this.#unread >= UNREAD_MAX
    this.#unread -= count
    if (wasFull && this.#unread < UNREAD_MAX) this.#handler?.ready()
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#onClose()
    this.#handler?.closed()
  }

  /** Ends the call without notifying the handler, which has failed. */
  fail(): void {
    this.#handler = undefined
    this.end(FAILURE)
  }
}
