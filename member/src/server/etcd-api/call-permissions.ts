// Identifies the caller of a call and checks its permissions. The caller is identified once, at the
// first check while authentication is on. A long-lived call therefore survives the expiry of its
// token, but not the loss of its user's permissions or a change of its password.

import type { Need } from '../../store/apply/state-machine.ts'
import type { AuthRefusal, Principal } from '../../store/auth/auth-store.ts'
import { METHOD_RULES } from '../../store/auth/permission-table.ts'
import { COMPACT, type Credentials, OWN_WORK, ROOT, USER } from '../../store/node/auth-node.ts'
import type { ServingMember } from '../../store/node/facade.ts'
import type { Call } from '../../net/grpc/connection.ts'

export class CallPermissions {
  readonly #call: Call
  readonly #access: ServingMember['access']
  #caller: Principal | undefined

  constructor(call: Call, { access }: Pick<ServingMember, 'access'>) {
    this.#call = call
    this.#access = access
  }

  /** The identity that the call's writes carry. It is undefined before the first check. */
  get caller(): Principal | undefined {
    return this.#caller
  }

  /** Checks the method alone. Keys are checked by the state that a request reads or writes. */
  refusalOfMethod(): AuthRefusal | undefined {
    if (!this.#access.isEnabled) return undefined
    const needs = METHOD_RULES.get(this.#call.path)?.needs ?? 'root'
    if (needs === 'nothing') return undefined
    return this.refusalOf(needs === 'root' ? ROOT : needs === 'compact' ? COMPACT : USER)
  }

  /** Checks `need` against the local state. Returns undefined if the caller has the permission. */
  refusalOf(need: Need): AuthRefusal | undefined {
    const access = this.#access
    if (!access.isEnabled) return undefined
    const call = this.#call
    if (call.isTrusted === true) this.#caller = OWN_WORK
    const identity = this.#caller ?? access.identify(credentialsOf(call), call.verifiedToken)
    if (typeof identity === 'string') return identity
    call.user = identity.user
    const refusal = access.refusalOf(identity, need)
    // A JWT that was recent enough to start a read stays valid for the rest of that read.
    const isReadStarted =
      refusal === undefined && need.type === 'read' && identity.isPinned === true
    this.#caller = isReadStarted ? { ...identity, isPinned: false } : identity
    return refusal
  }
}

/**
 * Returns the user of the call's certificate, even while authentication is off. A write is
 * authorized when it is applied, which may be just after authentication has begun. Without its user,
 * a write that is in flight at that moment would fail.
 */
export function certificateUserOf(
  call: Call,
  access: ServingMember['access'],
): Principal | undefined {
  const { commonName: user } = call
  if (user === undefined || !access.hasUser(user)) return undefined
  return credentialsOf(call).token === undefined ? { user, revision: 0 } : undefined
}

export function credentialsOf(call: Call): Credentials {
  return {
    token: call.header('token') ?? call.header('authorization'),
    commonName: call.commonName,
  }
}
