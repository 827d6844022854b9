// etcd's KV service: reads and writes of the key space, transactions and compaction.

import { invariant, unreachable } from '../../../../../lib/assert.ts'
import {
  LEASE_LEVEL,
  levelOf,
  type PutBody,
  type RequestBody,
  type TxnBody,
  toDelete,
  toPutBody,
  toRange,
  toSafe,
  toTxnBody,
} from '../../../store/apply/request.ts'
import {
  estimatedBytes,
  estimatedTxnBytes,
  field,
  RESPONSE_FIELDS,
  writeCount,
  writeDelete,
  writeDeleted,
  writeInnerHeader,
  writeOutcome,
  writePut,
  writeRange,
  writeResponse,
  writeTxn,
} from '../../../store/apply/responses.ts'
import type { ApplyOutcome } from '../../../store/apply/state-machine.ts'
import {
  atOnce,
  checkDelete,
  checkPut,
  checkRange,
  type DeleteResult,
  isReadOnlyTxn,
  type RangeQuery,
  type RangeResult,
  type Refusal,
  type Slices,
  type TxnOpResult,
  type TxnResult,
  validateTxn,
} from '../../../store/mvcc/store.ts'
import type { ServingMember } from '../../../store/node/facade.ts'
import { checkOverdue, checkOverdueTxn } from '../../../store/node/time/overdue.ts'
import {
  type CompactionRequest,
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  type DeleteRangeRequest,
  type TxnRequest as TxnMessage,
} from '../../../wire/kv.gen.ts'
import { tooManyOps } from '../error-map.ts'
import { nested, type Part, PIECE_BYTES, rowsPart, written } from '../long-response.ts'
import { onceSwept } from '../swept.ts'
import { type UnaryCall, type UnaryMethod, unary } from '../unary.ts'

interface RangeCall {
  readonly query: RangeQuery
  readonly isSerializable: boolean
}

/** The Range method. UnaryMethod describes the steps of this and the following methods. */
export const range = unary<RangeCall>({
  decode(bytes) {
    const message = decodeRangeRequest(bytes)
    return { query: toRange(message), isSerializable: message.serializable }
  },
  begin(call, member) {
    member.requests.load.countRead(call.request.query.key, call.caller)
    const reason = checkRange(call.request.query)
    if (reason !== undefined) call.reject(reason)
    else if (call.request.isSerializable) this.confirmed!(call, member)
    else call.read()
  },
  confirmed(call, member) {
    const { store } = member.stateMachine
    const { query } = call.request
    if (!mayRead(call, member)) return
    if (store.isCostlyRange(query)) {
      call.inSlices(costlyRange(call, member))
      return
    }
    const result = store.range(query)
    if (!result.ok) {
      call.reject(result.reason, result)
      return
    }
    const { revision, kvs } = result
    checkOverdue(member, query, kvs)
    const bytes = estimatedBytes(kvs)
    if (bytes > PIECE_BYTES) {
      call.respondLong(revision, atOnce(rangeParts(result)))
      return
    }
    const w = call.newResponse(revision, bytes)
    writeRange(w, result)
    call.respond(w)
  },
})

export const put = unary<PutBody>({
  decode: (bytes) => toPutBody(decodePutRequest(bytes)),
  begin(call, member) {
    const { request } = call
    const reason = checkPut(request) ?? refuseLease(request, member)
    if (reason !== undefined) call.reject(reason)
    else call.write(request)
  },
  applied(call, _member, outcome) {
    invariant(outcome.type === 'put', 'a put was answered as something else')
    const w = call.newResponse(outcome.put.revision)
    writePut(w, outcome.put)
    call.respond(w)
  },
})

export const deleteRange = unary<DeleteRangeRequest>({
  decode: decodeDeleteRangeRequest,
  begin(call) {
    const request = toDelete(call.request)
    const reason = checkDelete(request)
    if (reason !== undefined) call.reject(reason)
    else call.write({ type: 'deleteRange', ...request })
  },
  applied(call, _member, outcome) {
    invariant(outcome.type === 'deleteRange', 'a delete was answered as something else')
    if (estimatedBytes(outcome.delete.prevKvs) > PIECE_BYTES) {
      call.finishInSlices(respondLong(call, outcome.delete.revision, deleteParts(outcome.delete)))
      return
    }
    const w = call.newResponse(outcome.delete.revision)
    writeDelete(w, outcome.delete)
    call.respond(w)
  },
})

export interface TxnCall {
  readonly txn: TxnBody
  /** True if this member's local state is recent enough for all of the transaction's operations. */
  readonly isSerializable: boolean
}

export function toTxnCall(message: TxnMessage): TxnCall {
  return { txn: toTxnBody(message), isSerializable: isSerializable(message) }
}

/** The steps of Txn, which raftbase's own Txn method shares. */
export const TXN_STEPS: UnaryMethod<TxnCall> = {
  decode: (bytes) => toTxnCall(decodeTxnRequest(bytes)),
  begin(call, member) {
    const request = call.request.txn
    const reason = validateTxn(request, { opsMax: call.txnOpsMax }) ?? refuseLease(request, member)
    if (reason === 'tooManyOps') call.end(tooManyOps(call.txnOpsMax))
    else if (reason !== undefined) call.reject(reason)
    else if (!isReadOnlyTxn(request)) call.write(request)
    else {
      member.requests.load.countRequest(request, call.caller)
      if (call.request.isSerializable && !member.isLearner) this.confirmed!(call, member)
      else call.read()
    }
  },
  confirmed(call, member) {
    const { store } = member.stateMachine
    if (!mayReadTxn(call, member)) return
    if (store.isCostlyTxn(call.request.txn)) return call.inSlices(costlyTxn(call, member))
    const result = store.readTxn(call.request.txn)
    if (result.ok) checkOverdueTxn(member, call.request.txn, result)
    respondToTxn(call, result)
  },
  applied(call, _member, outcome) {
    invariant(outcome.type === 'txn', 'a transaction was answered as something else')
    respondToTxn(call, outcome.txn)
  },
}

export const txn = unary(TXN_STEPS)

export const compact = unary<CompactionRequest>({
  decode: decodeCompactionRequest,
  begin(call) {
    call.write({ type: 'compaction', revision: toSafe(call.request.revision) })
  },
  applied(call, member, outcome: ApplyOutcome) {
    invariant(outcome.type === 'compaction', 'a compaction was answered as something else')
    const respond = (): void => call.respond(call.newResponse(member.stateMachine.store.revision))
    if (call.request.physical) onceSwept(call, member, toSafe(call.request.revision), respond)
    else call.respond(call.newResponse(outcome.revision))
  },
})

function mayRead(call: UnaryCall<RangeCall>, { access }: ServingMember): boolean {
  const { key, rangeEnd } = call.request.query
  return !access.isEnabled || call.authorize({ type: 'read', key, rangeEnd })
}

function mayReadTxn(call: UnaryCall<TxnCall>, { access }: ServingMember): boolean {
  return !access.isEnabled || call.authorize({ type: 'txn', txn: call.request.txn })
}

/** The read has waited in a queue, so its permissions are checked again. */
function* costlyRange(call: UnaryCall<RangeCall>, member: ServingMember): Slices<void> {
  if (!mayRead(call, member)) return
  const result = yield* member.stateMachine.store.rangeInSlices(call.request.query)
  if (result.ok) {
    checkOverdue(member, call.request.query, result.kvs)
    call.respondLong(result.revision, yield* rangeParts(result))
  } else call.reject(result.reason, result)
}

function* costlyTxn(call: UnaryCall<TxnCall>, member: ServingMember): Slices<void> {
  if (!mayReadTxn(call, member)) return
  const result = yield* member.stateMachine.store.readTxnInSlices(call.request.txn)
  if (result.ok) {
    checkOverdueTxn(member, call.request.txn, result)
    call.respondLong(result.revision, yield* txnParts(result))
  } else call.reject(result.reason, result)
}

/** No lease exists in a cluster that has not been raised to the level of leases. */
function refuseLease(
  request: RequestBody,
  { stateMachine }: ServingMember,
): 'leaseNotFound' | undefined {
  const isEarly = stateMachine.level < LEASE_LEVEL && levelOf(request) === LEASE_LEVEL
  return isEarly ? 'leaseNotFound' : undefined
}

/** True if all operations are serializable reads, which a member serves without its peers. */
function isSerializable({ success, failure }: TxnMessage): boolean {
  return success.every(isSerializableRange) && failure.every(isSerializableRange)
}

function isSerializableRange({ request }: TxnMessage['success'][number]): boolean {
  return request?.type === 'requestRange' && request.value.serializable
}

function respondToTxn(call: UnaryCall<TxnCall>, result: TxnResult | Refusal): void {
  if (!result.ok) {
    call.reject(result.reason, result)
    return
  }
  if (estimatedTxnBytes(result) > PIECE_BYTES) {
    if (isReadOnlyTxn(call.request.txn)) call.respondLong(result.revision, atOnce(txnParts(result)))
    else call.finishInSlices(respondLong(call, result.revision, txnParts(result)))
    return
  }
  const w = call.newResponse(result.revision)
  writeTxn(w, result)
  call.respond(w)
}

function* respondLong<Request>(
  call: UnaryCall<Request>,
  revision: number,
  parts: Slices<Part[]>,
): Slices<void> {
  call.respondLong(revision, yield* parts)
}

function* rangeParts(result: RangeResult): Slices<Part[]> {
  return [yield* rowsPart(field(2), result.kvs), written((w) => writeCount(w, result))]
}

function* deleteParts({ deleted, prevKvs }: DeleteResult): Slices<Part[]> {
  return [written((w) => writeDeleted(w, deleted)), yield* rowsPart(field(3), prevKvs)]
}

function* txnParts(result: TxnResult): Slices<Part[]> {
  const parts = [[written((w) => writeTxn(w, { ...result, responses: [] }))]]
  for (const one of result.responses) parts.push(nested(field(3), yield* responseParts(one)))
  return parts.flat()
}

/** Returns the same bytes as `writeResponse`, in parts. */
function* responseParts(response: TxnOpResult): Slices<Part[]> {
  const tag = field(RESPONSE_FIELDS[response.type])
  switch (response.type) {
    case 'range':
      return nested(tag, [headerPart(response.range), ...(yield* rangeParts(response.range))])
    case 'put':
      return [written((w) => writeResponse(w, response))]
    case 'delete':
      return nested(tag, [headerPart(response.delete), ...(yield* deleteParts(response.delete))])
    case 'txn':
      return nested(tag, [...nested(field(1), []), ...(yield* txnParts(response.txn))])
    default:
      return unreachable(response)
  }
}

function headerPart({ revision }: { readonly revision: number }): Part {
  return written((w) => writeInnerHeader(w, revision))
}

/** Returns the response to a put, a delete or a transaction, with only the revision in its header. */
export function* outcomeParts(outcome: ApplyOutcome): Slices<Part[]> {
  if (outcome.type === 'txn') return [headerPart(outcome.txn), ...(yield* txnParts(outcome.txn))]
  if (outcome.type !== 'deleteRange') return [written((w) => writeOutcome(w, outcome))]
  return [headerPart(outcome.delete), ...(yield* deleteParts(outcome.delete))]
}
