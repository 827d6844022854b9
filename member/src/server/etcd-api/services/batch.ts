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
import { checkDelete, checkPut, validateTxn } from '../../../store/mvcc/store.ts'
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
import { unary } from '../unary.ts'
import { deadlinesQueryOf } from './keys.ts'

const LEVEL_TOO_LOW: Status = {
  ...status(
    'unimplemented',
    'batches need feature level 4: upgrade and start every member, then run `raftbase finalize`',
  ),
  details: { reason: 'levelTooLow' },
}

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
  const writes: BatchWrite[] = []
  const context = { caller: call.caller, earlier: writes }
  let hasWide = false
  for (const one of calls) {
    if (one.kind === wire.BatchCallKind.RANGE) reads.push(toRange(decodeRangeRequest(one.request)))
    else if (one.kind === wire.BatchCallKind.DEADLINES)
      reads.push(deadlinesQueryOf(decodeDeadlinesRequest(one.request)))
    else {
      const request = decodeWrite(one)
      hasWide ||= isWide(request)
      const invalid = refusalOfShape(request, call.txnOpsMax)
      if (invalid !== undefined) writes.push({ refusal: encodeStatus(invalid) })
      else {
        const overdue = whyOverdue(member, request)
        writes.push(toBatchWrite(overdue ?? member.requests.checkBatchWrite(one, request, context)))
      }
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

function whyInvalid({ calls, sequence, oldestAwaited }: wire.BatchRequest): string | undefined {
  const bytes = calls.reduce((sum, { request }) => sum + request.length, 0)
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

/** A read that must precede a write travels as a transaction, and must not show an expired key. */
function whyOverdue(member: ServingMember, request: RequestBody): RaftbaseError | undefined {
  const op = request.type === 'txn' && request.success.length === 1 ? request.success[0] : undefined
  try {
    if (op?.type === 'range') checkInterval(member, op.range)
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
