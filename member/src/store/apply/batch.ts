// The log's form of a client's batch of writes (member/proto/batch.proto). An entry holds each
// request as its client encoded it.

import { unreachable } from '../../../../lib/assert.ts'
import { EMPTY_BYTES } from '../../../../lib/bytes.ts'
import { intervalKind, type TxnOp, type TxnRequest } from '../mvcc/store.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import { type BatchCall, BatchCallKind, decodeExpiringPutRequest } from '../../wire/batch.gen.ts'
import * as keys from '../../wire/keys.gen.ts'
import * as kv from '../../wire/kv.gen.ts'
import { malformed, ZERO_ID } from '../../wire/reader.ts'
import type * as wire from '../../wire/request.gen.ts'
import { toDelete, toPutBody, toTxnBody } from './kv-convert.ts'
import type { BatchBody, BatchWrite, KeyOperation } from './operations.ts'
import { withExpiries } from './put-expiries.ts'

type Kind = (typeof BatchCallKind)[keyof typeof BatchCallKind]

/** Throws WIRE_MALFORMED. */
export function decodeWrite({ kind: number, request }: BatchCall): KeyOperation {
  const kind = number as Kind
  switch (kind) {
    case BatchCallKind.PUT:
      return toPutBody(kv.decodePutRequest(request))
    case BatchCallKind.EXPIRING_PUT: {
      const { key, value, ttlMs, deadlineMs, disposable } = decodeExpiringPutRequest(request)
      return { type: 'put', key, value, ttlMs, deadlineMs, disposable }
    }
    case BatchCallKind.DELETE_RANGE:
      return { type: 'deleteRange', ...toDelete(kv.decodeDeleteRangeRequest(request)) }
    case BatchCallKind.TXN:
      return toTxnBody(kv.decodeTxnRequest(request))
    case BatchCallKind.EXPIRING_TXN: {
      const { txn = kv.newTxnRequest(), expiries } = keys.decodeExpiringTxnRequest(request)
      return withExpiries(toTxnBody(txn), expiries)
    }
    case BatchCallKind.TOUCH: {
      const { key, ttlMs, fence } = keys.decodeTouchRequest(request)
      return { type: 'touch', key, ttlMs, fence }
    }
    case BatchCallKind.INCREMENT: {
      const { key, by, ttlMs, fence, disposable } = keys.decodeIncrementRequest(request)
      return { type: 'increment', key, by, ttlMs, fence, disposable }
    }
    case BatchCallKind.RANGE:
    case BatchCallKind.DEADLINES:
      return malformed('a read is among the writes', { kind })
    default:
      return malformed('unknown kind of call', { kind: kind satisfies never })
  }
}

export function fromBatch(batch: BatchBody): wire.Batch {
  return { ...batch, writes: batch.writes.map(fromWrite) }
}

/** Throws WIRE_MALFORMED. */
export function toBatch({
  client,
  session,
  sequence,
  oldestAwaited,
  writes,
}: wire.Batch): BatchBody {
  return { type: 'batch', client, session, sequence, oldestAwaited, writes: writes.map(toWrite) }
}

function fromWrite({
  call,
  request,
  quotaBytes = 0,
  refusal = EMPTY_BYTES,
}: BatchWrite): wire.BatchWrite {
  if (request?.type === 'alarm')
    return { call: undefined, quotaBytes, refusal, alarmOf: request.memberId }
  return { call, quotaBytes, refusal, alarmOf: ZERO_ID }
}

function toWrite({ call, quotaBytes, refusal, alarmOf }: wire.BatchWrite): BatchWrite {
  if (call !== undefined) return { call, request: decodeWrite(call), quotaBytes }
  if (alarmOf === ZERO_ID) return { refusal }
  const memberId = alarmOf as MemberId
  return { request: { type: 'alarm', action: 'refuseWrite', memberId, alarm: 'NOSPACE' } }
}

/**
 * Returns true if the work of a write may grow with the store. It must be the only write of its
 * entry, because an entry can be applied in slices only if it has a single revision. This leaves out
 * the plain deletes of ranges, which the proposing member measures.
 */
export function isWide(write: KeyOperation): boolean {
  switch (write.type) {
    case 'put':
    case 'deleteRange':
      return write.prevKv === true
    case 'txn':
      return (
        isWideTxn(write) && isWideTxn({ ...write, success: write.success.filter(isUnmeasured) })
      )
    case 'touch':
    case 'increment':
      return false
    default:
      return unreachable(write)
  }
}

function isUnmeasured(op: TxnOp): boolean {
  return op.type !== 'delete' || op.delete.prevKv === true
}

function isWideTxn({ compares, success, failure }: TxnRequest): boolean {
  const hasWideGuard = compares.some((compare) => intervalKind(compare) !== 'point')
  return hasWideGuard || success.some(isWideOp) || failure.some(isWideOp)
}

function isWideOp(op: TxnOp): boolean {
  if (op.type === 'put') return op.put.prevKv === true
  if (op.type === 'range') return intervalKind(op.range) !== 'point' || (op.range.revision ?? 0) > 0
  if (op.type === 'delete') return intervalKind(op.delete) !== 'point' || op.delete.prevKv === true
  return op.type === 'txn' && isWideTxn(op.txn)
}
