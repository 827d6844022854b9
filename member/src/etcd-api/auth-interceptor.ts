// Where every call is judged before its method sees it, while authentication is on. One that would be refused waits until this
// member has caught up: its token or its rights may be newer than the state here. Its messages are kept meanwhile.

import type { ServingMember } from '../node/serving-member.ts'
import { CallRights } from './call-permissions.ts'
import type { Call, CallHandler } from '../grpc/connection.ts'
import { refusalAt, TOO_MANY_REQUESTS } from './error-map.ts'
import { METHOD_NEEDS } from './needs.ts'
import type { ByteBudget } from '../grpc/byte-budget.ts'
import { FAILURE, type Status } from '../grpc/status.ts'

/** What keeping a message costs beside its bytes. */
const MESSAGE_BYTES = 256

interface AuthInterceptorOptions {
  readonly member: Pick<ServingMember, 'access'>
  readonly budget: ByteBudget
  /** Hands the call to its method. */
  readonly serve: () => CallHandler
  readonly onFailure: (error: unknown) => void
}

export function interceptAuth(call: Call, options: AuthInterceptorOptions): CallHandler {
  const refusal = new CallRights(call, options.member).refusalOfMethod()
  return refusal === undefined ? options.serve() : new WaitingCall(call, options)
}

class WaitingCall implements CallHandler {
  readonly #call: Call
  readonly #options: AuthInterceptorOptions
  /** Undefined while the call waits, and if it was refused. */
  #handler: CallHandler | undefined
  #messages: Uint8Array[] = []
  #heldBytes = 0
  #isHalfClosed = false
  #isOver = false

  constructor(call: Call, options: AuthInterceptorOptions) {
    this.#call = call
    this.#options = options
    void this.#wait()
  }

  get needsMessage(): boolean {
    return this.#handler?.needsMessage ?? false
  }

  message(bytes: Uint8Array): void {
    if (this.#handler !== undefined) this.#handler.message(bytes)
    else if (!this.#isOver) {
      this.#messages.push(bytes)
      if (!this.#hold(this.#heldBytes + bytes.length + MESSAGE_BYTES)) this.#end(TOO_MANY_REQUESTS)
    }
  }

  halfClosed(): void {
    this.#isHalfClosed = true
    this.#handler?.halfClosed()
  }

  ready(): void {
    this.#handler?.ready()
  }

  closed(): void {
    this.#isOver = true
    this.#takeMessages()
    this.#handler?.closed()
  }

  async #wait(): Promise<void> {
    const { member, onFailure } = this.#options
    try {
      await member.access.catchUp()
      if (this.#isOver) return
      const refusal = new CallRights(this.#call, member).refusalOfMethod()
      if (refusal === undefined || METHOD_NEEDS.get(this.#call.path) === 'eachWatcher')
        this.#serve()
      else this.#end(refusalAt(this.#call.path, refusal))
    } catch (error) {
      onFailure(error)
      this.#end(FAILURE)
    }
  }

  #serve(): void {
    const messages = this.#takeMessages()
    const handler = this.#options.serve()
    // The method may have ended the call at once.
    if (this.#isOver) {
      handler.closed()
      return
    }
    this.#handler = handler
    for (const bytes of messages) if (!this.#isOver) handler.message(bytes)
    if (this.#isHalfClosed && !this.#isOver) handler.halfClosed()
  }

  #takeMessages(): readonly Uint8Array[] {
    this.#hold(0)
    return this.#messages.splice(0)
  }

  /** Returns whether there is budget. */
  #hold(bytes: number): boolean {
    const before = this.#heldBytes
    this.#heldBytes = bytes
    return this.#options.budget.hold(before, bytes)
  }

  #end(ending: Status): void {
    this.#isOver = true
    this.#takeMessages()
    this.#call.end(ending)
  }
}
