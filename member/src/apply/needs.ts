// What a request needs of its caller while authentication is on, and whether the caller has it. Writes are judged here when they
// are applied, and reads by the state that they read.

import { unreachable } from '../../../lib/assert.ts'
import { prefixEnd } from '../../../lib/bytes.ts'
import type { AuthRefusal, AuthStore, Caller, KeyRange, Rights } from '../auth/auth-store.ts'
import { ENTRY_RULES } from '../auth/permission-table.ts'
import type { PutRequest, Store, TxnOp, TxnRequest } from '../mvcc/store.ts'
import type { RequestBody } from './request.ts'

export type Need =
  /** To be known by a token or a certificate. */
  | { readonly type: 'user' }
  | { readonly type: 'root' }
  | ({ readonly type: 'read' | 'write' } & KeyRange)
  /** All that its guards and both of its branches need. */
  | { readonly type: 'txn'; readonly txn: TxnRequest }
  /** To read or write every key of these leases. */
  | { readonly type: 'leases'; readonly use: 'read' | 'write'; readonly ids: Iterable<string> }

const USER: Need = { type: 'user' }
const ROOT: Need = { type: 'root' }

export interface JudgedState {
  readonly auth: Omit<AuthStore, 'apply'>
  readonly store: Pick<Store, 'areLeasedKeysCovered'>
}

/** Why the caller does not have what is needed; undefined if it does, or if authentication is off. */
export function refusalOfNeed(
  { auth, store }: JudgedState,
  caller: Caller | undefined,
  need: Need,
): AuthRefusal | undefined {
  if (!auth.isEnabled || caller?.isOwn === true) return undefined
  if (caller === undefined) return 'userEmpty'
  if (auth.isVoid(caller)) return 'oldRevision'
  if (need.type === 'user') return undefined
  const rights = auth.rightsOf(caller.user)
  if (need.type === 'root') {
    if (rights.isRoot) return undefined
    return auth.users.has(caller.user) ? 'permissionDenied' : 'userNotFound'
  }
  const isOld = caller.isPinned === true && caller.revision < auth.revision
  if (isOld && need.type !== 'leases') return 'oldRevision'
  return rights.isRoot || new KeyJudge(rights, store).allows(need) ? undefined : 'permissionDenied'
}

/** As `refusalOfNeed`, for all that the request needs. */
export function refusalOfRequest(
  state: JudgedState,
  caller: Caller | undefined,
  request: RequestBody,
): AuthRefusal | undefined {
  if (!state.auth.isEnabled) return undefined
  const needs = ENTRY_RULES.get(request.type)?.needs ?? 'root'
  if (needs === 'nothing') return undefined
  return refusalOfNeed(state, caller, needOfContent(request) ?? (needs === 'user' ? USER : ROOT))
}

/** Returns what the request needs for the keys, the lease or the action that it names, if any. */
function needOfContent(request: RequestBody): Need | undefined {
  switch (request.type) {
    case 'put':
      return needOfOne({ type: 'put', put: request })
    case 'deleteRange':
      return needOfOne({ type: 'delete', delete: request })
    case 'txn':
      return { type: 'txn', txn: request }
    case 'trimHistory':
      return { type: 'write', key: request.prefix, rangeEnd: prefixEnd(request.prefix) }
    case 'leaseRevoke':
      return { type: 'leases', use: 'write', ids: [request.id] }
    case 'alarm':
      return request.action === 'refuseWrite' ? undefined : ROOT
    default:
      return undefined
  }
}

function needOfOne(op: TxnOp): Need {
  return { type: 'txn', txn: { compares: [], success: [op], failure: [] } }
}

class KeyJudge {
  readonly #rights: Rights
  readonly #store: JudgedState['store']
  /** A transaction may name one large lease in each of its puts. */
  #writableLeases: Set<string> | undefined

  constructor(rights: Rights, store: JudgedState['store']) {
    this.#rights = rights
    this.#store = store
  }

  allows(need: Exclude<Need, { type: 'user' | 'root' }>): boolean {
    if (need.type === 'txn') return this.#allowsTxn(need.txn)
    if (need.type !== 'leases') return this.#rights[need.type].covers(need)
    for (const id of need.ids) if (!this.#allowsLease(id, need.use)) return false
    return true
  }

  #allowsTxn({ compares, success, failure }: TxnRequest): boolean {
    return (
      compares.every((compare) => this.#rights.read.covers(compare)) &&
      success.every((op) => this.#allowsOp(op)) &&
      failure.every((op) => this.#allowsOp(op))
    )
  }

  #allowsOp(op: TxnOp): boolean {
    switch (op.type) {
      case 'range':
        return this.#rights.read.covers(op.range)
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
    const rights = this.#rights
    return rights.write.covers(write) && (write.prevKv !== true || rights.read.covers(write))
  }

  /** Whoever puts a key on a lease keeps others from renewing and revoking it. */
  #allowsLeaseOf({ lease = '' }: PutRequest): boolean {
    if (lease === '' || this.#writableLeases?.has(lease) === true) return true
    if (!this.#allowsLease(lease, 'write')) return false
    this.#writableLeases ??= new Set()
    this.#writableLeases.add(lease)
    return true
  }

  #allowsLease(id: string, use: 'read' | 'write'): boolean {
    const allowed = this.#rights[use]
    return this.#store.areLeasedKeysCovered(id, (key, rangeEnd) =>
      allowed.covers({ key, rangeEnd }),
    )
  }
}
