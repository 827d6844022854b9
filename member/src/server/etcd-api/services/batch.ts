// The method Keys/Batch, whose rules are in member/proto/batch.proto. All writes of a batch go into
// one log entry. Those that this member refuses do too, because another member may accept a copy of
// the batch, and only the log can decide between them.

import { unreachable } from '../../../../../lib/assert.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import {
  BATCH_LEVEL,
  BATCH_NEED,
  type BatchWrite,
  decodeWrite,
  isWide,
  type KeyOperation,
  type RequestBody,
  toRange,
} from '../../../store/apply/request.ts'
import { status, type Status } from '../../../net/grpc/status.ts'
import { checkDelete, checkPut, type RangeQuery, validateTxn } from '../../../store/mvcc/store.ts'
import type { ServingMember } from '../../../store/node/facade.ts'
import { checkInterval } from '../../../store/node/time/overdue.ts'
import { BATCH_BYTES_MAX, BATCH_CALLS_MAX, BATCH_WINDOW } from '../../../wire/batch-limits.ts'
import * as wire from '../../../wire/batch.gen.ts'
import { decodeDeadlinesRequest } from '../../../wire/keys.gen.ts'
import { decodeRangeRequest } from '../../../wire/kv.gen.ts'
import {
  type Batch,
  type BatchCall,
  encodeStatus,
  isRead,
  respondToBatch,
} from '../batch-response.ts'
import { failureStatus, refusalStatus, tooManyOps } from '../error-map.ts'
import { SharedDeletes } from '../shared-deletes.ts'
import { unary } from '../unary.ts'
import { deadlinesQueryOf } from './keys.ts'

const LEVEL_TOO_LOW: Status = {
  ...status(
    'unimplemented',
    'batches need feature level 4: upgrade and start every member, then run `raftbase finalize`',
  ),
  details: { reason: 'levelTooLow' },
}

const DEFERRED = encodeStatus({
  ...status('aborted', 'the batch deletes too many keys: split it'),
  details: { reason: 'deferred' },
})

/** Metrics count each call under the method that it stands for. */
const PATHS: Readonly<Record<number, string>> = {
  [wire.BatchCallKind.RANGE]: '/etcdserverpb.KV/Range',
  [wire.BatchCallKind.PUT]: '/etcdserverpb.KV/Put',
  [wire.BatchCallKind.DELETE_RANGE]: '/etcdserverpb.KV/DeleteRange',
  [wire.BatchCallKind.TXN]: '/etcdserverpb.KV/Txn',
  [wire.BatchCallKind.EXPIRING_TXN]: '/raftbase.Keys/Txn',
  [wire.BatchCallKind.TOUCH]: '/raftbase.Keys/Touch',
  [wire.BatchCallKind.INCREMENT]: '/raftbase.Keys/Increment',
  [wire.BatchCallKind.EXPIRING_PUT]: '/raftbase.Keys/Txn',
  [wire.BatchCallKind.DEADLINES]: '/raftbase.Keys/Deadlines',
} satisfies Record<(typeof wire.BatchCallKind)[keyof typeof wire.BatchCallKind], string>

export const batch = unary<Batch>({
  decode: (bytes) => ({
    message: wire.decodeBatchRequest(bytes),
    reads: [],
    placed: undefined,
    codes: undefined,
    startedMs: undefined,
  }),
  begin(call, member) {
    const { level, commonLevel } = member.stateMachine
    // A new cluster whose members have all started is about to raise its level.
    if (level >= BATCH_LEVEL || commonLevel < BATCH_LEVEL) begin(call, member)
    else call.afterFirstLevel(() => begin(call, member))
  },
  confirmed(call, member) {
    if (call.authorize(BATCH_NEED)) respondToBatch(call, member)
  },
  applied(call, member, outcome) {
    if (outcome.type === 'batch') return respondToBatch(call, member, outcome)
    const w = call.newResponse(member.stateMachine.store.revision)
    const isForgotten = outcome.type === 'sessionForgotten'
    const session = outcome.type === 'sessionOpened' ? outcome.session : 0
    wire.writeBatchResponse(
      w,
      wire.newBatchResponse({ session, isForgotten, idleMs: isForgotten ? outcome.idleMs : 0 }),
    )
    call.request.codes = []
    call.respond(w)
  },
  ended(call, codeOfBatch) {
    const { message, codes, startedMs } = call.request
    if (startedMs === undefined) return
    for (let i = 0; i < message.calls.length; i++) {
      const code = codes === undefined ? codeOfBatch : codes[i]
      if (code !== undefined) call.countInner(PATHS[message.calls[i]!.kind]!, code, startedMs)
    }
  },
})

function begin(call: BatchCall, member: ServingMember): void {
  if (member.stateMachine.level < BATCH_LEVEL) return call.end(LEVEL_TOO_LOW)
  const { message, reads } = call.request
  const { client, session, sequence, oldestAwaited, calls } = message
  const problem = whyInvalid(message)
  if (problem !== undefined) return call.end(status('invalidArgument', problem))
  for (const { position, read } of message.placed) {
    call.request.placed ??= new Map()
    call.request.placed.set(position, { kind: read!.kind, query: queryOf(read!) })
  }
  for (const one of calls) if (isRead(one)) reads.push(queryOf(one))
  const writes: BatchWrite[] = []
  const context = { caller: call.caller, earlier: writes }
  const isShared = calls.length - reads.length > 1
  const deletes = isShared ? new SharedDeletes(member.stateMachine.store) : undefined
  let hasWide = false
  let isDeferred = false
  for (let i = 0; i < calls.length; i++) {
    const one = calls[i]!
    if (isRead(one)) continue
    const request = decodeWrite(one)
    hasWide ||= isWide(request)
    const invalid = refusalOfShape(request, call.txnOpsMax)
    // The later writes may have to follow a deferred one.
    isDeferred ||= invalid === undefined && deletes?.maybeAdd(request) === false
    if (isDeferred) writes.push({ refusal: DEFERRED })
    else if (invalid !== undefined) writes.push({ refusal: encodeStatus(invalid) })
    else {
      const overdue = whyOverdue(member, call.request.placed?.get(i)?.query ?? readIn(request))
      writes.push(toBatchWrite(overdue ?? member.requests.checkBatchWrite(one, request, context)))
    }
  }
  if (hasWide && writes.length > 1) {
    const rule =
      'a write with a range, a past revision or prev_kv must be the only write of its batch'
    return call.end(status('invalidArgument', rule))
  }
  call.request.startedMs = call.clock.monotonicMs()
  if (writes.length === 0 && reads.length > 0) call.read()
  else call.write({ type: 'batch', client, session, sequence, oldestAwaited, writes })
}

function queryOf({ kind, request }: wire.BatchCall): RangeQuery {
  return kind === wire.BatchCallKind.RANGE
    ? toRange(decodeRangeRequest(request))
    : deadlinesQueryOf(decodeDeadlinesRequest(request))
}

function whyInvalid({
  calls,
  placed,
  sequence,
  oldestAwaited,
}: wire.BatchRequest): string | undefined {
  let bytes = calls.reduce((sum, { request }) => sum + request.length, 0)
  let last = -1
  for (const { position, read } of placed) {
    const isAtWrite = position > last && position < calls.length && !isRead(calls[position]!)
    if (!isAtWrite || read === undefined || !isRead(read)) {
      return 'placed must have reads, at the ascending positions of writes'
    }
    last = position
    bytes += read.request.length
  }
  if (calls.length > BATCH_CALLS_MAX || (calls.length > 1 && bytes > BATCH_BYTES_MAX)) {
    return `the batch has more than ${BATCH_CALLS_MAX} calls or ${BATCH_BYTES_MAX} bytes: split it`
  }
  // The number after the sequence must be a safe integer too, because snapshots may hold it.
  const end = Math.min(oldestAwaited + BATCH_WINDOW, Number.MAX_SAFE_INTEGER)
  if (sequence >= oldestAwaited && sequence < end) return undefined
  if (calls.every(isRead)) return undefined
  return `sequence must be one of the ${BATCH_WINDOW} numbers from oldest_awaited on`
}

function toBatchWrite(write: BatchWrite | RaftbaseError): BatchWrite {
  if (!(write instanceof RaftbaseError)) return write
  const refusal = failureStatus(write)
  if (refusal === undefined) throw write
  return { refusal: encodeStatus(refusal) }
}

/** A read of one key that must precede a write travels as a transaction. */
function readIn(request: RequestBody): RangeQuery | undefined {
  const op = request.type === 'txn' && request.success.length === 1 ? request.success[0] : undefined
  return op?.type === 'range' ? op.range : undefined
}

/** A read among the writes must not show an expired key. */
function whyOverdue(
  member: ServingMember,
  read: RangeQuery | undefined,
): RaftbaseError | undefined {
  try {
    if (read !== undefined) checkInterval(member, read)
    return undefined
  } catch (error) {
    if (error instanceof RaftbaseError) return error
    throw error
  }
}

function refusalOfShape(request: KeyOperation, opsMax: number): Status | undefined {
  const reason = checkShape(request, opsMax)
  return reason === 'tooManyOps' ? tooManyOps(opsMax) : reason && refusalStatus(reason)
}

function checkShape(request: KeyOperation, opsMax: number): ReturnType<typeof validateTxn> {
  switch (request.type) {
    case 'put':
      return checkPut(request)
    case 'deleteRange':
      return checkDelete(request)
    case 'txn':
      return validateTxn(request, { opsMax })
    case 'touch':
    case 'increment':
      // The state machine checks these when it applies them.
      return undefined
    default:
      return unreachable(request)
  }
}
