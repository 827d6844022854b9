// Converts key-value requests between etcd's messages and the store's types. Numbers that clients
// choose freely have 64 bits on the wire. Beyond 2^53 they count as 2^53 - 1, which no revision,
// version or limit reaches, so every comparison has the same result (X20). An unknown guard is
// malformed. An unknown sort is passed on, and the store refuses it.

import { EMPTY_BYTES } from '../../../../lib/bytes.ts'
import type {
  Compare,
  CompareResult,
  DeleteRequest,
  PutRequest,
  RangeQuery,
  SortOrder,
  SortTarget,
  TxnOp,
  TxnRequest,
} from '../mvcc/store.ts'
import type * as wire from '../../wire/kv.gen.ts'
import { malformed } from '../../wire/reader.ts'
import type { PutBody, TxnBody } from './operations.ts'

const SORT_ORDERS: readonly SortOrder[] = ['none', 'ascend', 'descend']
const SORT_TARGETS: readonly SortTarget[] = ['key', 'version', 'create', 'mod', 'value']
/** An unknown sort is encoded as this number, which is outside both lists above. */
const UNKNOWN_SORT = 0x7fff_ffff
const COMPARE_RESULTS: readonly CompareResult[] = ['equal', 'greater', 'less', 'notEqual']
const COMPARE_TARGETS: readonly Compare['target'][] = ['version', 'create', 'mod', 'value', 'lease']
const OPERANDS = { version: 'version', create: 'createRevision', mod: 'modRevision' } as const

export function toPut(m: wire.PutRequest): PutRequest {
  return {
    key: m.key,
    value: m.value,
    lease: toLease(m.lease),
    prevKv: m.prevKv,
    ignoreValue: m.ignoreValue,
    ignoreLease: m.ignoreLease,
  }
}

/** The fields are listed, because a spread would cost more than the rest of decoding a put. */
export function toPutBody(m: wire.PutRequest): PutBody {
  const { key, value, lease, prevKv, ignoreValue, ignoreLease } = m
  return { type: 'put', key, value, lease: toLease(lease), prevKv, ignoreValue, ignoreLease }
}

/** Throws WIRE_MALFORMED for a guard that this version does not know. */
export function toTxnBody(m: wire.TxnRequest): TxnBody {
  const { compares, success, failure } = toTxn(m)
  return { type: 'txn', compares, success, failure }
}

export function fromPut(put: PutRequest): wire.PutRequest {
  return {
    key: put.key,
    value: put.value,
    lease: fromLease(put.lease),
    prevKv: put.prevKv ?? false,
    ignoreValue: put.ignoreValue ?? false,
    ignoreLease: put.ignoreLease ?? false,
  }
}

export function toDelete(m: wire.DeleteRangeRequest): DeleteRequest {
  return { key: m.key, rangeEnd: m.rangeEnd, prevKv: m.prevKv }
}

export function fromDelete(request: DeleteRequest): wire.DeleteRangeRequest {
  const { key, rangeEnd = EMPTY_BYTES, prevKv = false } = request
  return { key, rangeEnd, prevKv }
}

export function toRange(m: wire.RangeRequest): RangeQuery {
  return {
    key: m.key,
    rangeEnd: m.rangeEnd,
    limit: toSafe(m.limit),
    revision: toSafe(m.revision),
    sortOrder: SORT_ORDERS[m.sortOrder] ?? 'unknown',
    sortTarget: SORT_TARGETS[m.sortTarget] ?? 'unknown',
    keysOnly: m.keysOnly,
    countOnly: m.countOnly,
    minModRevision: toSafe(m.minModRevision),
    maxModRevision: toSafe(m.maxModRevision),
    minCreateRevision: toSafe(m.minCreateRevision),
    maxCreateRevision: toSafe(m.maxCreateRevision),
  }
}

function fromRange(query: RangeQuery): wire.RangeRequest {
  return {
    key: query.key,
    rangeEnd: query.rangeEnd ?? EMPTY_BYTES,
    limit: fromSafe(query.limit),
    revision: fromSafe(query.revision),
    sortOrder: fromSort(SORT_ORDERS.indexOf(query.sortOrder ?? 'none')),
    sortTarget: fromSort(SORT_TARGETS.indexOf(query.sortTarget ?? 'key')),
    serializable: false,
    keysOnly: query.keysOnly ?? false,
    countOnly: query.countOnly ?? false,
    minModRevision: fromSafe(query.minModRevision),
    maxModRevision: fromSafe(query.maxModRevision),
    minCreateRevision: fromSafe(query.minCreateRevision),
    maxCreateRevision: fromSafe(query.maxCreateRevision),
  }
}

/** Throws WIRE_MALFORMED for a guard whose target or result this version does not know. */
export function toTxn(m: wire.TxnRequest): TxnRequest {
  return {
    compares: m.compare.map(toCompare),
    success: m.success.map(toOp),
    failure: m.failure.map(toOp),
  }
}

export function fromTxn(txn: TxnRequest): wire.TxnRequest {
  return {
    compare: txn.compares.map(fromCompare),
    success: txn.success.map(fromOp),
    failure: txn.failure.map(fromOp),
  }
}

function toOp({ request }: wire.RequestOp): TxnOp {
  switch (request?.type) {
    case 'requestRange':
      return { type: 'range', range: toRange(request.value) }
    case 'requestPut':
      return { type: 'put', put: toPut(request.value) }
    case 'requestDeleteRange':
      return { type: 'delete', delete: toDelete(request.value) }
    case 'requestTxn':
      return { type: 'txn', txn: toTxn(request.value) }
    default:
      return { type: 'none' }
  }
}

function fromOp(op: TxnOp): wire.RequestOp {
  switch (op.type) {
    case 'range':
      return { request: { type: 'requestRange', value: fromRange(op.range) } }
    case 'put':
      return { request: { type: 'requestPut', value: fromPut(op.put) } }
    case 'delete':
      return { request: { type: 'requestDeleteRange', value: fromDelete(op.delete) } }
    case 'txn':
      return { request: { type: 'requestTxn', value: fromTxn(op.txn) } }
    default:
      return { request: undefined }
  }
}

function toCompare(m: wire.Compare): Compare {
  const result =
    COMPARE_RESULTS[m.result] ?? malformed('compare result is unknown', { result: m.result })
  const target =
    COMPARE_TARGETS[m.target] ?? malformed('compare target is unknown', { target: m.target })
  const { key, rangeEnd, targetUnion: operand } = m
  // An operand of another target counts as absent.
  if (target === 'value') {
    return operand?.type === 'value'
      ? { key, rangeEnd, result, target, value: operand.value }
      : { key, rangeEnd, result, target }
  }
  if (target === 'lease') {
    return operand?.type === 'lease'
      ? { key, rangeEnd, result, target, lease: toLease(operand.value) }
      : { key, rangeEnd, result, target }
  }
  return operand?.type === OPERANDS[target]
    ? { key, rangeEnd, result, target, number: toSafe(operand.value) }
    : { key, rangeEnd, result, target }
}

function fromCompare(compare: Compare): wire.Compare {
  return {
    result: COMPARE_RESULTS.indexOf(compare.result),
    target: COMPARE_TARGETS.indexOf(compare.target),
    key: compare.key,
    rangeEnd: compare.rangeEnd ?? EMPTY_BYTES,
    targetUnion: fromOperand(compare),
  }
}

function fromOperand(compare: Compare): wire.Compare['targetUnion'] {
  if (compare.target === 'value') {
    return compare.value === undefined ? undefined : { type: 'value', value: compare.value }
  }
  if (compare.target === 'lease') {
    return compare.lease === undefined
      ? undefined
      : { type: 'lease', value: fromLease(compare.lease) }
  }
  if (compare.number === undefined) return undefined
  return { type: OPERANDS[compare.target], value: BigInt(compare.number) }
}

function fromSort(place: number): number {
  return place < 0 ? UNKNOWN_SORT : place
}

function fromSafe(value = 0): bigint {
  return value === 0 ? 0n : BigInt(value)
}

/** Returns the nearest safe integer. */
export function toSafe(value: bigint): number {
  if (value === 0n) return 0
  // Rounding never moves a number from outside the safe range into it.
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, Number(value)))
}

/** Returns a lease ID as 16 hex digits, or '' for no lease. */
export function toLease(lease: bigint): string {
  return lease === 0n ? '' : BigInt.asUintN(64, lease).toString(16).padStart(16, '0')
}

/** Returns a lease ID in etcd's form: a signed number, or 0 for no lease. */
export function fromLease(lease: string | undefined): bigint {
  return lease === undefined || lease === '' ? 0n : BigInt.asIntN(64, BigInt(`0x${lease}`))
}
