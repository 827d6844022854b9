// The requests that change the replicated state, and their encoding in the log
// (member/proto/request.proto). Each carries its origin, its proposer's quota and the feature level
// that it needs, so that its outcome is a function of the log alone.

import { Buffer } from 'node:buffer'
import { unreachable } from '../../../../lib/assert.ts'
import type { Principal } from '../auth/auth-store.ts'
import type { Interval, PutRequest, TxnRequest } from '../mvcc/store.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import * as wire from '../../wire/request.gen.ts'
import { isMalformed, Reader } from '../../wire/reader.ts'
import { Writer } from '../../wire/writer.ts'
import { fromAlarmChange, toAlarmChange } from './alarms.ts'
import { fromAuthChange, fromCaller, toAuthChange } from './auth-convert.ts'
import { fromBatch, toBatch } from './batch.ts'
import {
  fromDelete,
  fromPut,
  fromTxn,
  toDelete,
  toPutBody,
  toSafe,
  toTxnBody,
} from './kv-convert.ts'
import {
  type BatchWrite,
  DEADLINE_LEVEL,
  levelOf,
  type MemberRecord,
  type RequestBody,
} from './operations.ts'
import { expiriesOf, withExpiries } from './put-expiries.ts'

export { decodeWrite, isWide } from './batch.ts'
export { copiedBytes, copiedByWrites } from './key-rules.ts'
export { withExpiries } from './put-expiries.ts'
export { fromPermission, toAuthState, toPermission } from './auth-convert.ts'
export {
  fromLease,
  toDelete,
  toLease,
  toPutBody,
  toRange,
  toSafe,
  toTxnBody,
} from './kv-convert.ts'
export {
  ALARM_LEVEL,
  AUTH_LEVEL,
  BATCH_LEVEL,
  BATCH_NEED,
  DEADLINE_LEVEL,
  LEASE_LEVEL,
  levelOf,
  RAISE_LEVEL,
  requestCost,
  TOKEN_LEVEL,
  TRIM_LEVEL,
} from './operations.ts'
export type {
  BatchBody,
  BatchWrite,
  FinalizeRequest,
  IncrementRequest,
  KeyOperation,
  Login,
  MemberRecord,
  PutBody,
  RequestBody,
  TouchRequest,
  TxnBody,
} from './operations.ts'

/**
 * The highest feature level of this version. A request that an older version would not understand,
 * or would apply differently, needs a higher level than that version's. It is applied only once the
 * cluster has reached that level. A separate request (finalize) raises the level, but never while
 * the record of a member is below it. Likewise, a file format that an older version cannot read is
 * written only from such a level on.
 */
export const FEATURE_LEVEL = 5

/** From this level on, the state has a time, a lineage and a revision table. */
export const TIME_LEVEL = 2

/** Requests above 16 MiB and member names above 63 characters need this level. */
export const WIDE_LIMITS_LEVEL = 2

/** This is half of the safe integers. The other half is left for writes. */
export const RAISED_REVISION_MAX = 2 ** 52

/** etcd's message for a member that is older than the feature level of its cluster. */
export const INVALID_DOWNGRADE =
  'invalid downgrade; server version is lower than determined cluster version'

/** The quota of a request that names none: 2 GiB. */
export const DEFAULT_QUOTA_BYTES = 2 * 1024 * 1024 * 1024

interface ReplicatedRequest {
  /** The process that waits for the result: 16 hex digits. */
  readonly origin: string
  readonly sequence: number
  /** The default is 2 GiB. Infinity means no quota. */
  readonly quotaBytes?: number
  /** A request without a caller is anonymous, and is refused while authentication is on. */
  readonly caller?: Principal | undefined
  /** Members leave this out: the leader adds it with `RequestEncoder.stamp`. */
  readonly timeMs?: number
  readonly request: RequestBody
}

/** The decoded data of a log entry. */
export interface DecodedRequest {
  readonly origin: string
  readonly sequence: number
  readonly quotaBytes: number
  readonly level: number
  readonly caller: Principal | undefined
  /** The leader's timestamp, or 0 if the entry has the time of the one before. */
  readonly timeMs: number
  /** This is undefined if this version does not know the request. */
  readonly request: RequestBody | undefined
  /** A restore sets this to stop within a batch, whose writes each have a revision. */
  readonly lastRevision?: number
}

/** The new peer URLs of a member. */
interface MovedMember {
  readonly id: MemberId
  readonly peerUrls: readonly string[]
}

/**
 * The context of a membership change: its origin, the records of the members that it adds, and the
 * members whose peer URLs change.
 */
export interface ConfChangeContext {
  readonly origin: string
  readonly sequence: number
  readonly members: readonly MemberRecord[]
  readonly moved: readonly MovedMember[]
}

/** The buffer space for an operation, apart from its keys and value. */
const OVERHEAD_BYTES = 64
/** The buffer space for a caller, apart from its name of up to three bytes per character. */
const CALLER_OVERHEAD_BYTES = 32

/** The size of a buffer that requests share. A large request gets its own buffer. */
const SHARED_BYTES = 64 * 1024
const SHARED_REQUEST_BYTES_MAX = SHARED_BYTES / 8

/** These are the protobuf tags of `Request.time_ms` and `Request.finalize`. */
const TIME_TAG = 19 << 3
const FINALIZE_TAG = (10 << 3) | 2
const STAMP_BYTES_MAX = 10

export function encodeRequest(request: ReplicatedRequest): Uint8Array {
  const w = new Writer(capacityFor(request))
  writeRequest(w, request)
  return w.finish()
}

/**
 * Encodes requests one after another into shared buffers. As log entries they are freed at about
 * the same time, and a separate allocation would cost more than encoding a typical request.
 */
export class RequestEncoder {
  #memory = Buffer.alloc(0)
  #used = 0

  /** The caller owns the returned bytes, which the encoder does not touch again. */
  encode(request: ReplicatedRequest): Uint8Array {
    const capacity = capacityFor(request)
    if (capacity === undefined || capacity > SHARED_REQUEST_BYTES_MAX) return encodeRequest(request)
    const w = this.#sharedWriter(capacity)
    writeRequest(w, request)
    this.#used += w.length
    return w.finish()
  }

  /** Returns a copy of an encoded request, with a timestamp. */
  stamp(data: Uint8Array, timeMs: number): Uint8Array {
    const capacity = data.length + STAMP_BYTES_MAX
    const isShared = capacity <= SHARED_REQUEST_BYTES_MAX
    const w = isShared ? this.#sharedWriter(capacity) : new Writer(capacity)
    w.raw(data)
    w.uint32(TIME_TAG)
    w.safeUint(timeMs)
    if (isShared) this.#used += w.length
    return w.finish()
  }

  #sharedWriter(capacity: number): Writer {
    if (capacity > this.#memory.length - this.#used) {
      this.#memory = Buffer.allocUnsafeSlow(SHARED_BYTES)
      this.#used = 0
    }
    return new Writer(capacity, this.#memory, this.#used)
  }
}

/**
 * Estimates the size of a write of keys, and returns undefined for other requests. The
 * estimate nearly always suffices. Otherwise the writer moves to its own buffer.
 */
function capacityFor({ request, caller }: ReplicatedRequest): number | undefined {
  const callerBytes = caller === undefined ? 0 : CALLER_OVERHEAD_BYTES + 3 * caller.user.length
  if (request.type === 'put') return callerBytes + putBytes(request)
  if (request.type === 'txn') return callerBytes + txnBytes(request)
  if (request.type === 'batch')
    return request.writes.reduce(addWriteBytes, callerBytes + 2 * OVERHEAD_BYTES)
  if (request.type !== 'touch' && request.type !== 'increment') return undefined
  const { fence } = request
  return callerBytes + intervalBytes(request) + (fence === undefined ? 0 : intervalBytes(fence))
}

function addWriteBytes(bytes: number, { call, refusal }: BatchWrite): number {
  return bytes + OVERHEAD_BYTES / 2 + ((call?.request ?? refusal)?.length ?? 0)
}

function putBytes({ key, value }: PutRequest): number {
  return OVERHEAD_BYTES + key.length + value.length
}

function txnBytes({ compares, success, failure }: TxnRequest): number {
  let bytes = OVERHEAD_BYTES + branchBytes(success) + branchBytes(failure)
  for (const compare of compares) {
    bytes +=
      intervalBytes(compare) + (compare.target === 'value' ? (compare.value?.length ?? 0) : 0)
  }
  return bytes
}

function branchBytes(ops: TxnRequest['success']): number {
  let bytes = 0
  for (const op of ops) {
    if (op.type === 'put') bytes += putBytes(op.put)
    else if (op.type === 'range') bytes += intervalBytes(op.range)
    else if (op.type === 'delete') bytes += intervalBytes(op.delete)
    else if (op.type === 'txn') bytes += txnBytes(op.txn)
  }
  return bytes
}

function intervalBytes({ key, rangeEnd }: Interval): number {
  return OVERHEAD_BYTES + key.length + (rangeEnd?.length ?? 0)
}

function writeRequest(w: Writer, request: ReplicatedRequest): void {
  const { origin, sequence, quotaBytes = DEFAULT_QUOTA_BYTES, request: body } = request
  wire.writeRequest(w, {
    origin,
    sequence,
    quotaBytes:
      quotaBytes === DEFAULT_QUOTA_BYTES ? 0 : Math.min(quotaBytes, Number.MAX_SAFE_INTEGER),
    level: levelOf(body),
    op: toWire(body),
    caller: request.caller === undefined ? undefined : fromCaller(request.caller),
    timeMs: request.timeMs ?? 0,
    expiries: expiriesOf(body),
    boundsHistory: body.type === 'memberAttributes' && body.boundsHistory === true,
  })
}

/** Throws WIRE_MALFORMED. Keys and values are views into `bytes`. */
export function decodeRequest(bytes: Uint8Array): DecodedRequest {
  const { origin, sequence, quotaBytes, level, op, caller, timeMs, expiries, boundsHistory } =
    wire.decodeRequest(bytes)
  let body = op === undefined ? undefined : fromWire(op)
  if (boundsHistory && body?.type === 'memberAttributes') body = { ...body, boundsHistory }
  return {
    origin,
    sequence,
    quotaBytes: quotaBytes === 0 ? DEFAULT_QUOTA_BYTES : quotaBytes,
    level,
    caller,
    timeMs,
    request: body === undefined || level < DEADLINE_LEVEL ? body : withExpiries(body, expiries),
  }
}

/** Decodes an entry's data. Returns undefined if the data is empty or malformed. */
export function requestIn(data: Uint8Array): DecodedRequest | undefined {
  if (data.length === 0) return undefined
  try {
    return decodeRequest(data)
  } catch (error) {
    if (isMalformed(error)) return undefined
    throw error
  }
}

/** Returns true if an encoded request raises the feature level. Its body is not decoded. */
export function isFinalize(data: Uint8Array): boolean {
  const r = new Reader(data)
  try {
    for (let tag = r.tag(); tag !== 0; tag = r.tag()) {
      if (tag === FINALIZE_TAG) return true
      r.skip(tag)
    }
  } catch (error) {
    // A malformed request is skipped and reported when it is applied.
    if (!isMalformed(error)) throw error
  }
  return false
}

export function encodeConfChangeContext(context: ConfChangeContext): Uint8Array {
  return wire.encodeConfChangeContext(context)
}

/** Throws WIRE_MALFORMED. */
export function decodeConfChangeContext(bytes: Uint8Array): ConfChangeContext {
  const { origin, sequence, members, moved } = wire.decodeConfChangeContext(bytes)
  return {
    origin,
    sequence,
    members: members.map(toMemberRecord),
    moved: moved.map(({ id, peerUrls }) => ({ id: id as MemberId, peerUrls })),
  }
}

/** The cast is safe, because any 64 bits are a valid member ID. */
export function toMemberRecord(record: wire.MemberRecord): MemberRecord {
  return { ...record, id: record.id as MemberId }
}

function toWire(body: RequestBody): wire.Request['op'] {
  switch (body.type) {
    case 'put':
      return { type: 'put', value: fromPut(body) }
    case 'deleteRange':
      return { type: 'deleteRange', value: fromDelete(body) }
    case 'txn':
      return { type: 'txn', value: fromTxn(body) }
    case 'touch':
      return { type: 'touch', value: { ...body, fence: body.fence } }
    case 'increment':
      return {
        type: 'increment',
        value: { ...body, fence: body.fence, disposable: body.disposable ?? 0 },
      }
    case 'expire':
      return { type: 'expire', value: {} }
    case 'batch':
      return { type: 'batch', value: fromBatch(body) }
    case 'compaction':
      return {
        type: 'compaction',
        value: { revision: BigInt(body.revision), physical: false },
      }
    case 'raiseRevision':
      return { type: 'raiseRevision', value: body }
    case 'trimHistory':
      return { type: 'trimHistory', value: body }
    case 'finalize': {
      const { level, epoch } = body
      return {
        type: 'finalize',
        value: { level, hasEpoch: epoch !== undefined, epoch: epoch ?? 0 },
      }
    }
    case 'leaseGrant':
      return { type: 'leaseGrant', value: body }
    case 'leaseRevoke':
      return { type: 'leaseRevoke', value: { checkpoints: [], ...body } }
    case 'alarm':
      return { type: 'alarm', value: fromAlarmChange(body) }
    case 'auth':
      return { type: 'auth', value: fromAuthChange(body.change) }
    case 'login':
      return { type: 'login', value: { ...body, tokenIndex: body.tokenIndex ?? 0 } }
    case 'tokens':
      return { type: 'tokens', value: body }
    case 'memberAttributes':
      return { type: 'memberAttributes', value: body }
    default:
      return unreachable(body)
  }
}

function fromWire(op: NonNullable<wire.Request['op']>): RequestBody | undefined {
  switch (op.type) {
    case 'put':
      return toPutBody(op.value)
    case 'deleteRange':
      return { type: 'deleteRange', ...toDelete(op.value) }
    case 'txn':
      return toTxnBody(op.value)
    case 'touch':
      return { type: 'touch', ...op.value }
    case 'increment':
      return { type: 'increment', ...op.value }
    case 'expire':
      return { type: 'expire' }
    case 'batch':
      return toBatch(op.value)
    case 'compaction':
      return { type: 'compaction', revision: toSafe(op.value.revision) }
    case 'raiseRevision':
      return { type: 'raiseRevision', ...op.value }
    case 'trimHistory':
      return { type: 'trimHistory', ...op.value }
    case 'finalize': {
      const { level, hasEpoch, epoch } = op.value
      return { type: 'finalize', level, epoch: hasEpoch ? epoch : undefined }
    }
    case 'leaseGrant':
      return { type: 'leaseGrant', ...op.value }
    case 'leaseRevoke':
      return { type: 'leaseRevoke', ...op.value }
    case 'alarm':
      return { type: 'alarm', ...toAlarmChange(op.value) }
    case 'auth': {
      const change = toAuthChange(op.value)
      return change === undefined ? undefined : { type: 'auth', change }
    }
    case 'login':
      return { type: 'login', ...op.value }
    case 'tokens':
      return { type: 'tokens', ...op.value }
    case 'memberAttributes':
      return { type: 'memberAttributes', ...toMemberRecord(op.value) }
    default:
      return unreachable(op)
  }
}
