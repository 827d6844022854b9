// The replicated operations, and the rules of each: its feature level, how alarms affect it and
// the permission that it needs. An operation without a complete row does not compile.
// The rules for the keys that an operation writes are in key-rules.ts.
// Every release must apply an entry alike, so a released row changes only with a new feature level.

import { prefixEnd } from '../../../../lib/bytes.ts'
import type { AuthChange, KeyRange } from '../auth/auth-store.ts'
import type { LeaseCheckpoint } from '../lease/checkpoints.ts'
import type { LeaseGrant } from '../lease/lessor.ts'
import type { DeleteRequest, PutRequest, TxnOp, TxnRequest } from '../mvcc/store.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import type { BatchCall } from '../../wire/batch.gen.ts'
import { COUNTER_BYTES_MAX } from '../../wire/counter.ts'
import type { AlarmChange } from './alarms.ts'

/** Leases need this level, and so do puts that attach a key to one. */
export const LEASE_LEVEL = 1
export const ALARM_LEVEL = 1
export const AUTH_LEVEL = 1
export const RAISE_LEVEL = 1
export const TRIM_LEVEL = 2
/** Deadlines, counters and disposable keys need this level. */
export const DEADLINE_LEVEL = 3
/** Batches and client sessions need this level. */
export const BATCH_LEVEL = 4
/** From this level on, the role `raftbase-compact` allows compactions. */
export const COMPACT_ROLE_LEVEL = 5
/** From this level on, simple tokens are replicated state. */
export const TOKEN_LEVEL = 5

/** A lease counts as this many bytes against the quota. */
export const LEASE_COST_BYTES = 64
/** A put counts as this many bytes beside its key and value. */
const PUT_COST_BYTES = 256

/** The attributes that the cluster stores for a member, apart from its role in quorums. */
export interface MemberRecord {
  readonly id: MemberId
  readonly name: string
  /** In a request, an empty list keeps the current URLs. */
  readonly peerUrls: readonly string[]
  readonly clientUrls: readonly string[]
  readonly apiUrls: readonly string[]
  /** The member's raftbase version. It is empty until the member has published it. */
  readonly version: string
  /** The highest feature level that the member supports. */
  readonly level: number
}

export interface CompactionRequest {
  readonly revision: number
}

export interface FinalizeRequest {
  readonly level: number
  /** The membership epoch that the request requires, or undefined for any. */
  readonly epoch: number | undefined
}

export interface LeaseRevoke {
  readonly id: string
  readonly checkpoints?: readonly LeaseCheckpoint[]
}

/** A login that issues a simple token. */
export interface Login {
  readonly digest: Uint8Array
  readonly ttlSeconds: number
  /** Unless it is 0, the entry repeats the login at this index, which was made below level 5. */
  readonly tokenIndex?: number
}

/** The indexes of the simple tokens that were used, and of those that end. */
export interface TokenUpdate {
  readonly renewed: readonly number[]
  readonly expired: readonly number[]
}

/** A request with a fence is refused unless this key exists with this create revision. */
export interface Fence {
  readonly key: Uint8Array
  readonly createRevision: number
}

export interface TouchRequest {
  readonly key: Uint8Array
  readonly ttlMs: number
  readonly fence?: Fence | undefined
}

export interface IncrementRequest {
  readonly key: Uint8Array
  /** This must be a safe integer. */
  readonly by: number
  /** This applies only if the counter has no deadline or lease. With 0, it gets no deadline. */
  readonly ttlMs: number
  /** This is as for a put. */
  readonly disposable?: number
  readonly fence?: Fence | undefined
}

export type PutBody = { readonly type: 'put' } & PutRequest
export type TxnBody = { readonly type: 'txn' } & TxnRequest

/** A write has either a request or a refusal. */
export interface BatchWrite {
  readonly request?: RequestBody
  /** The request as its client encoded it. An alarm that takes the place of a write has none. */
  readonly call?: BatchCall
  /** Unless it is 0, this replaces the quota of the entry. */
  readonly quotaBytes?: number
  /** The proposer's estimate of the stored bytes that the write copies. It is not logged. */
  readonly copiedBytes?: number
  /** The encoded status with which the proposer has refused the write. */
  readonly refusal?: Uint8Array
}

/** member/proto/batch.proto describes the fields. A batch without writes opens its session. */
export interface BatchBody {
  readonly type: 'batch'
  readonly client: string
  readonly session: number
  readonly sequence: number
  readonly oldestAwaited: number
  readonly writes: readonly BatchWrite[]
}

export type RequestBody =
  | BatchBody
  | PutBody
  | ({ readonly type: 'deleteRange' } & DeleteRequest)
  | TxnBody
  | ({ readonly type: 'touch' } & TouchRequest)
  | ({ readonly type: 'increment' } & IncrementRequest)
  | { readonly type: 'expire' }
  | ({ readonly type: 'compaction' } & CompactionRequest)
  | { readonly type: 'trimHistory'; readonly prefix: Uint8Array; readonly revision: number }
  | { readonly type: 'raiseRevision'; readonly revision: number }
  | ({ readonly type: 'memberAttributes'; readonly boundsHistory?: boolean } & MemberRecord)
  | ({ readonly type: 'finalize' } & FinalizeRequest)
  | ({ readonly type: 'leaseGrant' } & LeaseGrant)
  | ({ readonly type: 'leaseRevoke' } & LeaseRevoke)
  | ({ readonly type: 'alarm' } & AlarmChange)
  | { readonly type: 'auth'; readonly change: AuthChange }
  | ({ readonly type: 'login' } & Login)
  | ({ readonly type: 'tokens' } & TokenUpdate)

/** The operations that name keys. A batch can carry only these. */
export type KeyOperation = Extract<RequestBody, { readonly key: Uint8Array } | TxnBody>

/** The permission that a caller needs while authentication is on. */
export type Need =
  /** Any user that a token or a certificate has authenticated. */
  | { readonly type: 'user' }
  | { readonly type: 'root' }
  /** The role `root` or the role `raftbase-compact`. */
  | { readonly type: 'compact' }
  | ({ readonly type: 'read' | 'write' } & KeyRange)
  /** The permissions for the guards and both branches of a transaction. */
  | { readonly type: 'txn'; readonly txn: TxnRequest }
  /** The permission to read or write every key of these leases. */
  | { readonly type: 'leases'; readonly use: 'read' | 'write'; readonly ids: Iterable<string> }

const USER: Need = { type: 'user' }
const ROOT: Need = { type: 'root' }
const COMPACT: Need = { type: 'compact' }
/** A login that is too old for any key fails a whole batch, so that its client logs in again. */
export const BATCH_NEED: Need = { type: 'txn', txn: { compares: [], success: [], failure: [] } }

interface Operation<Body> {
  /** The feature level that the cluster must have reached. */
  readonly level: (body: Body) => number
  /** The operation's fate while a CORRUPT alarm is raised. */
  readonly whenCorrupt: 'refused' | 'applied'
  /** The bytes that count against the quota. A NOSPACE alarm refuses any cost above 0. */
  readonly costBytes: (body: Body) => number
  readonly need: (body: Body) => Need | 'nothing'
}

const OPERATIONS: {
  readonly [Type in RequestBody['type']]: Operation<Extract<RequestBody, { type: Type }>>
} = {
  put: {
    level: (put) => (expires(put) ? DEADLINE_LEVEL : hasLease(put) ? LEASE_LEVEL : 0),
    whenCorrupt: 'refused',
    costBytes: putCost,
    need: (put) => needOfOne({ type: 'put', put }),
  },
  deleteRange: {
    level: () => 0,
    whenCorrupt: 'refused',
    costBytes: () => 0,
    need: (range) => needOfOne({ type: 'delete', delete: range }),
  },
  txn: {
    level: (txn) =>
      somePut(txn, expires) ? DEADLINE_LEVEL : somePut(txn, hasLease) ? LEASE_LEVEL : 0,
    whenCorrupt: 'refused',
    costBytes: txnCost,
    need: (txn) => ({ type: 'txn', txn }),
  },
  touch: {
    level: () => DEADLINE_LEVEL,
    whenCorrupt: 'refused',
    costBytes: () => 0,
    need: ({ key, fence }) => needOfFenced({ key }, fence),
  },
  increment: {
    level: () => DEADLINE_LEVEL,
    whenCorrupt: 'refused',
    costBytes: ({ key }) => PUT_COST_BYTES + key.length + COUNTER_BYTES_MAX,
    // The result reveals the previous value, so the caller must be allowed to read it.
    need: ({ key, fence }) => needOfFenced({ key, prevKv: true }, fence),
  },
  expire: {
    level: () => DEADLINE_LEVEL,
    whenCorrupt: 'refused',
    costBytes: () => 0,
    // Only leaders propose these entries, and they delete only keys that are due.
    need: () => 'nothing',
  },
  // Each write of a batch also follows its own row.
  batch: {
    level: () => BATCH_LEVEL,
    whenCorrupt: 'applied',
    costBytes: () => 0,
    need: () => BATCH_NEED,
  },
  compaction: { level: () => 0, whenCorrupt: 'refused', costBytes: () => 0, need: () => COMPACT },
  trimHistory: {
    level: () => TRIM_LEVEL,
    whenCorrupt: 'refused',
    costBytes: () => 0,
    need: ({ prefix }) => ({ type: 'write', key: prefix, rangeEnd: prefixEnd(prefix) }),
  },
  raiseRevision: {
    level: () => RAISE_LEVEL,
    whenCorrupt: 'refused',
    costBytes: () => 0,
    need: () => ROOT,
  },
  leaseGrant: {
    level: () => LEASE_LEVEL,
    whenCorrupt: 'refused',
    costBytes: () => LEASE_COST_BYTES,
    need: () => USER,
  },
  leaseRevoke: {
    level: () => LEASE_LEVEL,
    whenCorrupt: 'refused',
    costBytes: () => 0,
    need: ({ id }) => ({ type: 'leases', use: 'write', ids: [id] }),
  },
  memberAttributes: {
    level: () => 0,
    whenCorrupt: 'applied',
    costBytes: () => 0,
    // Only members propose these entries, each about itself.
    need: () => 'nothing',
  },
  finalize: { level: () => 0, whenCorrupt: 'applied', costBytes: () => 0, need: () => ROOT },
  alarm: {
    level: () => ALARM_LEVEL,
    whenCorrupt: 'applied',
    costBytes: () => 0,
    // `refuseWrite` takes the place of any user's write that the quota has no space for.
    need: ({ action }) => (action === 'refuseWrite' ? USER : ROOT),
  },
  auth: { level: () => AUTH_LEVEL, whenCorrupt: 'applied', costBytes: () => 0, need: () => ROOT },
  login: {
    level: ({ tokenIndex = 0 }) => (tokenIndex === 0 ? AUTH_LEVEL : TOKEN_LEVEL),
    whenCorrupt: 'applied',
    costBytes: () => 0,
    need: () => USER,
  },
  tokens: {
    level: () => TOKEN_LEVEL,
    whenCorrupt: 'applied',
    costBytes: () => 0,
    need: () => ROOT,
  },
}

export function operationOf(body: RequestBody): Operation<RequestBody> {
  // The compiler cannot see that the row and the body are of the same type.
  return OPERATIONS[body.type] as Operation<RequestBody>
}

/** Returns the feature level that a request needs. */
export function levelOf(body: RequestBody): number {
  return operationOf(body).level(body)
}

/** Returns the bytes that a request counts against the quota. */
export function requestCost(body: RequestBody): number {
  return operationOf(body).costBytes(body)
}

function hasLease({ lease }: PutRequest): boolean {
  return lease !== undefined && lease !== ''
}

/** Returns true if the cluster may delete the key by itself, at a deadline or by eviction. */
export function expires({ ttlMs = 0, deadlineMs = 0, disposable = 0 }: PutRequest): boolean {
  return ttlMs !== 0 || deadlineMs !== 0 || disposable !== 0
}

/** Returns true if `holds` is true for a put in any branch, at any depth. */
export function somePut(txn: TxnRequest, holds: (put: PutRequest) => boolean): boolean {
  return someInBranch(txn.success, holds) || someInBranch(txn.failure, holds)
}

function someInBranch(ops: readonly TxnOp[], holds: (put: PutRequest) => boolean): boolean {
  for (const op of ops) {
    if (op.type === 'put' ? holds(op.put) : op.type === 'txn' && somePut(op.txn, holds)) return true
  }
  return false
}

function putCost(put: PutRequest): number {
  return PUT_COST_BYTES + put.key.length + put.value.length
}

/** A transaction costs as much as its more expensive branch. */
function txnCost(txn: TxnRequest): number {
  return Math.max(branchCost(txn.success), branchCost(txn.failure))
}

function branchCost(ops: TxnRequest['success']): number {
  let cost = 0
  for (const op of ops) {
    if (op.type === 'put') cost += putCost(op.put)
    else if (op.type === 'txn') cost += txnCost(op.txn)
  }
  return cost
}

function needOfOne(op: TxnOp): Need {
  return { type: 'txn', txn: { compares: [], success: [op], failure: [] } }
}

/** Returns the permissions to make this write and to read the key of the fence. */
function needOfFenced(write: DeleteRequest, fence: Fence | undefined): Need {
  const reads: TxnOp[] = fence === undefined ? [] : [{ type: 'range', range: { key: fence.key } }]
  const success: TxnOp[] = [{ type: 'delete', delete: write }, ...reads]
  return { type: 'txn', txn: { compares: [], success, failure: [] } }
}
