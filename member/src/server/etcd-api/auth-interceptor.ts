// Authorizes every call before its method sees it. A call waits while its JWT is verified. One that
// would be refused also waits until this member has caught up, because its token or permissions may
// be newer than the state here. The messages of a waiting call are buffered. A call that is served
// counts towards the share of its user.

import { METHOD_RULES } from '../../store/auth/permission-table.ts'
import { ANONYMOUS } from '../../store/auth/confined-users.ts'
import type { Verification } from '../../store/node/auth-node.ts'
import type { ServingMember } from '../../store/node/facade.ts'
import { CallPermissions, credentialsOf } from './call-permissions.ts'
import type { Call, CallHandler } from '../../net/grpc/connection.ts'
import { refused } from './refused-call.ts'
import { failureStatus, refusalAt } from './error-map.ts'
import type { ByteBudget } from '../../net/budget/byte-budget.ts'
import { FAILURE, type Status, TOO_MANY_REQUESTS } from '../../net/grpc/status.ts'

/** The estimated memory of a buffered message, in addition to its bytes. */
const MESSAGE_BYTES = 256

interface AuthInterceptorOptions {
  readonly member: Pick<ServingMember, 'access'>
  readonly budget: ByteBudget
  /** Hands the call to its method. */
  readonly serve: () => CallHandler
  readonly onFailure: (error: unknown) => void
}

export function interceptAuth(call: Call, options: AuthInterceptorOptions): CallHandler {
  const { member } = options
  const verification = member.access.verify(credentialsOf(call))
  if (!(verification instanceof Promise)) {
    call.verifiedToken = verification
    const permissions = new CallPermissions(call, member)
    if (permissions.refusalOfMethod() === undefined)
      return serveWithinShare(call, permissions, options)
  }
  return new WaitingCall(call, verification, options)
}

function serveWithinShare(
  call: Call,
  { caller }: CallPermissions,
  { member: { access }, budget, serve }: AuthInterceptorOptions,
): CallHandler {
  const isAnonymous = access.isEnabled && caller === undefined
  const user = isAnonymous ? ANONYMOUS : access.confinedUser(caller)
  if (user === undefined) return serve()
  call.share = { user, requestBytes: 0 }
  let bytes = call.chargedBytes ?? 0
  if (bytes === 0) return serve()
  if (!budget.maybeAssignCall(bytes, user, call.account)) return refused(call, TOO_MANY_REQUESTS)
  const unassign = (): void => {
    budget.unassignCall(bytes, user)
    bytes = 0
  }
  let handler: CallHandler
  try {
    handler = serve()
  } catch (error) {
    unassign()
    throw error
  }
  return {
    get needsMessage() {
      return handler.needsMessage
    },
    message: (message) => handler.message(message),
    halfClosed: () => handler.halfClosed(),
    ready: () => handler.ready(),
    closed() {
      unassign()
      handler.closed()
    },
  }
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

  constructor(call: Call, verification: Verification, options: AuthInterceptorOptions) {
    this.#call = call
    this.#options = options
    void this.#wait(verification)
  }

  get needsMessage(): boolean {
    return this.#handler?.needsMessage ?? false
  }

  message(bytes: Uint8Array): void {
    if (this.#handler !== undefined) this.#handler.message(bytes)
    else if (!this.#isOver) {
      this.#messages.push(bytes)
      // The budget never refuses its only large holder, so that one large message always passes.
      const isFull = this.#heldBytes > this.#options.budget.limitBytes / 4
      if (isFull || !this.#hold(this.#heldBytes + bytes.length + MESSAGE_BYTES))
        this.#end(TOO_MANY_REQUESTS)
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

  async #wait(verification: Verification): Promise<void> {
    const { member, onFailure } = this.#options
    const call = this.#call
    try {
      if (verification instanceof Promise) call.verifiedToken = await verification
      const isRefused = new CallPermissions(call, member).refusalOfMethod() !== undefined
      if (isRefused) await member.access.catchUp(credentialsOf(call))
      if (this.#isOver) return
      const permissions = new CallPermissions(call, member)
      const refusal = permissions.refusalOfMethod()
      if (refusal === undefined || METHOD_RULES.get(call.path)?.isPerMessage)
        this.#serve(permissions)
      else this.#end(refusalAt(call.path, refusal))
    } catch (error) {
      const status = failureStatus(error)
      if (status === undefined) onFailure(error)
      if (!this.#isOver) this.#end(status ?? FAILURE)
    }
  }

  #serve(permissions: CallPermissions): void {
    const messages = this.#takeMessages()
    const handler = serveWithinShare(this.#call, permissions, this.#options)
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

  /** Sets the bytes charged for buffered messages. Returns false if they exceed the budget. */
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
