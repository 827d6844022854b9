// The channel through which a simulated program reaches its cluster. It tries one member after
// another, as a network client does.

import type { CallOptions, Channel, StreamingCall, Listener, Reply } from '../client/channel.ts'
import { METHODS } from '../server/etcd-api/methods.ts'
import { CODES, status, type Status } from '../net/grpc/status.ts'
import type { FrontEnd } from './front-end.ts'
import type { SimMember } from './member.ts'

const LOST = status('unavailable', 'the connection was lost before an answer came')
const NOT_LISTENING = status('unavailable', 'nobody listens')

export class ProgramChannel implements Channel {
  readonly #frontEnd: FrontEnd
  readonly #members: readonly SimMember[]
  /** True if the member is embedded in the program, which then uses no other member. */
  readonly #isInside: boolean
  #next: number
  isClosed = false

  constructor(
    frontEnd: FrontEnd,
    members: readonly SimMember[],
    { first, isInside }: { readonly first: number; readonly isInside: boolean },
  ) {
    this.#isInside = isInside
    this.#frontEnd = frontEnd
    this.#members = members
    this.#next = first
  }

  async call(path: string, request: Uint8Array, _options: CallOptions): Promise<Reply> {
    const via = this.#member
    if (via.member === undefined) {
      this.#leave()
      return { status: NOT_LISTENING, isUnsent: true }
    }
    const result = await this.#frontEnd.unary(via, METHODS.get(path)!, request)
    const ending = result.status ?? LOST
    if (ending.code === CODES.unavailable) this.#leave()
    const { response } = result
    return response === undefined ? { status: ending } : { status: ending, message: response }
  }

  listen(path: string, request: Uint8Array, listener: Listener): StreamingCall {
    const ended = (ending: Status | undefined): void => {
      this.#leave()
      listener.ended(ending ?? LOST)
    }
    const message = (bytes: Uint8Array): void => listener.message(bytes)
    const call = this.#frontEnd.open(
      { via: this.#member, method: METHODS.get(path)! },
      { message, ended },
    )
    if (call === undefined) queueMicrotask(() => ended(NOT_LISTENING))
    else call.request(request)
    // Slow readers are simulated by lease-holders.ts and similar clients, not here.
    return { flow: () => undefined, cancel: () => call?.cancel() }
  }

  #leave(): void {
    if (!this.#isInside) this.#next++
  }

  close(): void {
    this.isClosed = true
  }

  get #member(): SimMember {
    return this.#members[this.#next % this.#members.length]!
  }
}
