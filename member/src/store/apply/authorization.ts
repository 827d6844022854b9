// Authorizes requests while authentication is on. A write is authorized when it is applied, and a
// read against the state that it reads.

import { unreachable } from '../../../../lib/assert.ts'
import {
  type AuthRefusal,
  type AuthStore,
  COMPACT_ROLE,
  type Principal,
  type KeyRange,
  type UserPermissions,
} from '../auth/auth-store.ts'
import type { PutRequest, Store, TxnOp, TxnRequest } from '../mvcc/store.ts'
import { COMPACT_ROLE_LEVEL, type Need, operationOf } from './operations.ts'
import type { RequestBody } from './request.ts'

export interface AuthorizationState {
  readonly auth: Omit<AuthStore, 'apply' | 'addToken' | 'updateTokens'>
  readonly store: Pick<Store, 'areLeasedKeysCovered'>
  readonly level: number
}

/**
 * Returns why the caller lacks the permission, or undefined if it has the permission or
 * authentication is off.
 */
export function refusalOfNeed(
  { auth, store, level }: AuthorizationState,
  caller: Principal | undefined,
  need: Need,
): AuthRefusal | undefined {
  if (!auth.isEnabled || caller?.isOwn === true) return undefined
  if (caller === undefined) return 'userEmpty'
  if (auth.isVoid(caller)) return 'oldRevision'
  if (need.type === 'user') return undefined
  const permissions = auth.permissionsOf(caller.user)
  if (need.type === 'root' || need.type === 'compact') {
    if (permissions.isRoot) return undefined
    const roles = auth.users.get(caller.user)?.roles
    if (roles === undefined) return 'userNotFound'
    const isRoleEnough = need.type === 'compact' && level >= COMPACT_ROLE_LEVEL
    return isRoleEnough && roles.includes(COMPACT_ROLE) ? undefined : 'permissionDenied'
  }
  const isOld = caller.isPinned === true && caller.revision < auth.revision
  if (isOld && need.type !== 'leases') return 'oldRevision'
  return permissions.isRoot || new KeyAuthorizer(permissions, store).allows(need)
    ? undefined
    : 'permissionDenied'
}

/** Acts as `refusalOfNeed`, for all permissions that the request needs. */
export function refusalOfRequest(
  state: AuthorizationState,
  caller: Principal | undefined,
  request: RequestBody,
): AuthRefusal | undefined {
  if (!state.auth.isEnabled) return undefined
  const need = operationOf(request).need(request)
  return need === 'nothing' ? undefined : refusalOfNeed(state, caller, need)
}

class KeyAuthorizer {
  readonly #permissions: UserPermissions
  readonly #store: AuthorizationState['store']
  /** This is a cache, because a transaction may name one large lease in each of its puts. */
  #writableLeases: Set<string> | undefined

  constructor(permissions: UserPermissions, store: AuthorizationState['store']) {
    this.#permissions = permissions
    this.#store = store
  }

  allows(need: Exclude<Need, { type: 'user' | 'root' | 'compact' }>): boolean {
    if (need.type === 'txn') return this.#allowsTxn(need.txn)
    if (need.type !== 'leases') return this.#permissions[need.type].covers(need)
    for (const id of need.ids) if (!this.#allowsLease(id, need.use)) return false
    return true
  }

  #allowsTxn({ compares, success, failure }: TxnRequest): boolean {
    return (
      compares.every((compare) => this.#permissions.read.covers(compare)) &&
      success.every((op) => this.#allowsOp(op)) &&
      failure.every((op) => this.#allowsOp(op))
    )
  }

  #allowsOp(op: TxnOp): boolean {
    switch (op.type) {
      case 'range':
        return this.#permissions.read.covers(op.range)
      case 'put':
        return this.#allowsWrite(op.put) && this.#allowsLeaseOf(op.put)
      case 'delete':
        return this.#allowsWrite(op.delete)
      case 'txn':
        return this.#allowsTxn(op.txn)
      case 'none':
        return true
      default:
        return unreachable(op)
    }
  }

  #allowsWrite(write: KeyRange & { readonly prevKv?: boolean }): boolean {
    const permissions = this.#permissions
    return (
      permissions.write.covers(write) && (write.prevKv !== true || permissions.read.covers(write))
    )
  }

  /**
   * Attaching a key needs permission, because it can keep others from renewing or revoking the
   * lease.
   */
  #allowsLeaseOf({ lease = '' }: PutRequest): boolean {
    if (lease === '' || this.#writableLeases?.has(lease) === true) return true
    if (!this.#allowsLease(lease, 'write')) return false
    this.#writableLeases ??= new Set()
    this.#writableLeases.add(lease)
    return true
  }

  #allowsLease(id: string, use: 'read' | 'write'): boolean {
    const allowed = this.#permissions[use]
    return this.#store.areLeasedKeysCovered(id, (key, rangeEnd) =>
      allowed.covers({ key, rangeEnd }),
    )
  }
}
