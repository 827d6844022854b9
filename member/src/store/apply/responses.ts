// Encodes results as the responses of the gRPC API. Sessions keep these bytes in the replicated
// state, so another encoding or estimate for a write needs a new feature level.

import { invariant, InvariantViolation, unreachable } from '../../../../lib/assert.ts'
import type {
  DeleteResult,
  PutResult,
  RangeResult,
  Records,
  TxnOpResult,
  TxnResult,
} from '../mvcc/store.ts'
import { writeIncrementResponse, writeTouchResponse } from '../../wire/keys.gen.ts'
import { newKeptResult, writeKeptResult } from '../../wire/state.gen.ts'
import { Writer } from '../../wire/writer.ts'
import { fromLease } from './kv-convert.ts'
import type { BatchWrite, KeyOperation } from './operations.ts'
import type { ApplyOutcome } from './outcome.ts'
import { RECORD_OVERHEAD_BYTES, writeRecord, writeRows } from './records.ts'

const MEASURED_ROWS_MAX = 4095
const LENGTH_DELIMITED = 2

export function field(number: number): number {
  return (number << 3) | LENGTH_DELIMITED
}

/** Encodes `KeptBatch.results`. It leaves out responses whose records do not fit into `freeBytes`. */
export function encodeResults(
  writes: readonly BatchWrite[],
  outcomes: readonly (ApplyOutcome | undefined)[],
  freeBytes: number,
): Uint8Array {
  const w = new Writer(32 * writes.length)
  for (let i = 0; i < writes.length; i++) {
    const outcome = outcomes[i]
    const { refusal } = writes[i]!
    w.byte(field(2))
    const result = w.begin()
    if (refusal !== undefined) writeKeptResult(w, newKeptResult({ refusal }))
    else if (outcome?.type === 'refused') writeKeptResult(w, newKeptResult(outcome))
    else if (
      outcome !== undefined &&
      recordBytes(outcome) <= Math.max(RECORD_OVERHEAD_BYTES, freeBytes - w.length)
    ) {
      w.byte(field(1))
      const response = w.begin()
      writeOutcome(w, outcome)
      w.end(response)
    }
    w.end(result)
  }
  return w.finish()
}

function recordBytes(outcome: ApplyOutcome): number {
  switch (outcome.type) {
    case 'put':
      return outcome.put.prevKv?.value.length ?? 0
    case 'deleteRange':
      return estimatedBytes(outcome.delete.prevKvs)
    case 'txn':
      return estimatedTxnBytes(outcome.txn)
    case 'touch':
    case 'increment':
      return 0
    default:
      return notOfKeys(outcome)
  }
}

/** Writes the response to a write of keys, with only the revision in its header. */
export function writeOutcome(w: Writer, outcome: ApplyOutcome): void {
  switch (outcome.type) {
    case 'put':
      writeInnerHeader(w, outcome.put.revision)
      return writePut(w, outcome.put)
    case 'deleteRange':
      writeInnerHeader(w, outcome.delete.revision)
      return writeDelete(w, outcome.delete)
    case 'txn':
      writeInnerHeader(w, outcome.txn.revision)
      return writeTxn(w, outcome.txn)
    case 'touch': {
      const { revision, deadlineMs, timeMs } = outcome
      writeInnerHeader(w, revision)
      return writeTouchResponse(w, { header: undefined, deadlineMs, timeMs })
    }
    case 'increment': {
      const { revision, deadlineMs, timeMs, value } = outcome
      const lease = fromLease(outcome.lease)
      writeInnerHeader(w, revision)
      return writeIncrementResponse(w, { header: undefined, deadlineMs, timeMs, value, lease })
    }
    default:
      return notOfKeys(outcome)
  }
}

/** A switch that ends with this call compiles only if it covers every operation on keys. */
function notOfKeys({ type }: Exclude<ApplyOutcome, Pick<KeyOperation, 'type'>>): never {
  throw new InvariantViolation('not a write of keys', { type })
}

/** Estimates the size of a response. Returns Infinity if measuring its rows would take too long. */
export function estimatedBytes(kvs: Records): number {
  if (kvs.length > MEASURED_ROWS_MAX) return Infinity
  return RECORD_OVERHEAD_BYTES * (kvs.length + 1) + kvs.bytes
}

export function estimatedTxnBytes({ responses }: TxnResult): number {
  let bytes = 0
  for (const response of responses) {
    if (response.type === 'range') bytes += estimatedBytes(response.range.kvs)
    else if (response.type === 'delete') bytes += estimatedBytes(response.delete.prevKvs)
    else if (response.type === 'put') bytes += response.put.prevKv?.value.length ?? 0
    else bytes += estimatedTxnBytes(response.txn)
  }
  return bytes
}

/** Writes the header of a nested response, which has only the revision. */
export function writeInnerHeader(w: Writer, revision: number): void {
  invariant(revision > 0, 'an answer has no revision', { revision })
  w.byte(field(1))
  const mark = w.begin()
  w.byte(3 << 3)
  w.safeInt(revision)
  w.end(mark)
}

export function writeRange(w: Writer, result: Pick<RangeResult, 'kvs' | 'more' | 'count'>): void {
  writeRows(w, field(2), result.kvs)
  writeCount(w, result)
}

export function writeCount(w: Writer, { more, count }: Pick<RangeResult, 'more' | 'count'>): void {
  if (more) {
    w.byte(3 << 3)
    w.bool(true)
  }
  if (count > 0) {
    w.byte(4 << 3)
    w.safeInt(count)
  }
}

export function writePut(w: Writer, { prevKv }: PutResult): void {
  if (prevKv !== undefined) writeRecord(w, field(2), prevKv)
}

export function writeDelete(w: Writer, { deleted, prevKvs }: DeleteResult): void {
  writeDeleted(w, deleted)
  writeRows(w, field(3), prevKvs)
}

export function writeDeleted(w: Writer, deleted: number): void {
  if (deleted === 0) return
  w.byte(2 << 3)
  w.safeInt(deleted)
}

export function writeTxn(w: Writer, { succeeded, responses }: TxnResult): void {
  if (succeeded) {
    w.byte(2 << 3)
    w.bool(true)
  }
  for (const response of responses) {
    w.byte(field(3))
    const mark = w.begin()
    writeResponse(w, response)
    w.end(mark)
  }
}

/**
 * Writes the result of one operation of a transaction as its field of the oneof, with a header that
 * has only the revision.
 */
export function writeResponse(w: Writer, response: TxnOpResult): void {
  w.byte(field(RESPONSE_FIELDS[response.type]))
  const mark = w.begin()
  switch (response.type) {
    case 'range':
      writeInnerHeader(w, response.range.revision)
      writeRange(w, response.range)
      break
    case 'put':
      writeInnerHeader(w, response.put.revision)
      writePut(w, response.put)
      break
    case 'delete':
      writeInnerHeader(w, response.delete.revision)
      writeDelete(w, response.delete)
      break
    case 'txn':
      // etcd sends an empty header here too.
      w.byte(field(1))
      w.byte(0)
      writeTxn(w, response.txn)
      break
    default:
      unreachable(response)
  }
  w.end(mark)
}

export const RESPONSE_FIELDS = { range: 1, put: 2, delete: 3, txn: 4 } as const
