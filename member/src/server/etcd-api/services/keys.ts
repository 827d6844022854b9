// The service raftbase.Keys, with the methods for deadlines and counters that etcd lacks
// (member/proto/keys.proto). Below feature level 3, its writes are refused before they are proposed.

import { invariant } from '../../../../../lib/assert.ts'
import { DEADLINE_LEVEL, fromLease, withExpiries } from '../../../store/apply/request.ts'
import type { RangeQuery, RangeResult, Refusal, Slices } from '../../../store/mvcc/store.ts'
import type { ServingMember } from '../../../store/node/facade.ts'
import { checkOverdue } from '../../../store/node/time/overdue.ts'
import * as wire from '../../../wire/keys.gen.ts'
import { newTxnRequest } from '../../../wire/kv.gen.ts'
import type { Writer } from '../../../wire/writer.ts'
import { type UnaryCall, unary } from '../unary.ts'
import { toTxnCall, TXN_STEPS, type TxnCall } from './kv.ts'

const PAGE_KEYS_MAX = 1000
const PAGE_KEY_BYTES_MAX = 256 * 1024

export const expiringTxn = unary<TxnCall>({
  ...TXN_STEPS,
  decode(bytes) {
    const message = wire.decodeExpiringTxnRequest(bytes)
    const { txn, isSerializable } = toTxnCall(message.txn ?? newTxnRequest())
    return { txn: withExpiries(txn, message.expiries), isSerializable }
  },
  begin(call, member) {
    afterFirstLevel(call, member, () => TXN_STEPS.begin(call, member))
  },
})

export const touch = unary<wire.TouchRequest>({
  decode: wire.decodeTouchRequest,
  begin(call, member) {
    afterFirstLevel(call, member, () => call.write({ type: 'touch', ...call.request }))
  },
  applied(call, _member, outcome) {
    invariant(outcome.type === 'touch', 'a touch has another outcome')
    const { revision, deadlineMs, timeMs } = outcome
    const w = call.newResponse(revision)
    wire.writeTouchResponse(w, { header: undefined, deadlineMs, timeMs })
    call.respond(w)
  },
})

export const increment = unary<wire.IncrementRequest>({
  decode: wire.decodeIncrementRequest,
  begin(call, member) {
    afterFirstLevel(call, member, () => call.write({ type: 'increment', ...call.request }))
  },
  applied(call, _member, outcome) {
    invariant(outcome.type === 'increment', 'an increment has another outcome')
    const { revision, deadlineMs, timeMs, value } = outcome
    const w = call.newResponse(revision)
    const lease = fromLease(outcome.lease)
    wire.writeIncrementResponse(w, { header: undefined, deadlineMs, timeMs, value, lease })
    call.respond(w)
  },
})

type DeadlinesCall = UnaryCall<wire.DeadlinesRequest>

export const deadlines = unary<wire.DeadlinesRequest>({
  decode: wire.decodeDeadlinesRequest,
  begin(call, member) {
    member.requests.load.countRead(call.request.key, call.caller)
    if (call.request.serializable) this.confirmed!(call, member)
    else call.read()
  },
  confirmed(call, member) {
    const { store } = member.stateMachine
    const query = deadlinesQueryOf(call.request)
    if (!mayRead(call)) return
    if (store.isCostlyRange(query)) call.inSlices(costlyPage(call, member))
    else respondWithPage(call, member, store.range(query))
  },
})

/** A new cluster is about to raise its level, and its first writes must not fall back to leases. */
function afterFirstLevel<Request>(
  call: UnaryCall<Request>,
  member: ServingMember,
  begin: () => void,
): void {
  if (member.stateMachine.level >= DEADLINE_LEVEL) begin()
  else call.afterFirstLevel(begin)
}

export function deadlinesQueryOf({
  key,
  rangeEnd,
  revision,
  limit: wanted,
}: wire.DeadlinesRequest): RangeQuery {
  const limit = wanted === 0 ? PAGE_KEYS_MAX : Math.min(wanted, PAGE_KEYS_MAX)
  return { key, rangeEnd, revision, limit, countMax: limit + 1, keysOnly: true }
}

function mayRead(call: DeadlinesCall): boolean {
  const { key, rangeEnd } = call.request
  return call.authorize({ type: 'read', key, rangeEnd })
}

/** The read has waited in a queue, so its permissions are checked again. */
function* costlyPage(call: DeadlinesCall, member: ServingMember): Slices<void> {
  if (!mayRead(call)) return
  const result = yield* member.stateMachine.store.rangeInSlices(deadlinesQueryOf(call.request))
  respondWithPage(call, member, result)
}

function respondWithPage(
  call: DeadlinesCall,
  member: ServingMember,
  result: RangeResult | Refusal,
): void {
  if (!result.ok) {
    call.reject(result.reason, result)
    return
  }
  checkOverdue(member, call.request, result.kvs)
  const w = call.newResponse(result.revision)
  writeDeadlinesPage(w, result, member.clusterTimeMs())
  call.respond(w)
}

/** Writes a DeadlinesResponse without its header. */
export function writeDeadlinesPage(w: Writer, result: RangeResult, timeMs: number): void {
  const { kvs } = result
  const keys: wire.KeyDeadline[] = []
  for (let row = 0, bytes = 0; row < kvs.length && bytes < PAGE_KEY_BYTES_MAX; row++) {
    keys.push({
      key: kvs.key(row),
      deadlineMs: kvs.deadlineMs(row),
      modRevision: kvs.modRevision(row),
      lease: fromLease(kvs.lease(row)),
      disposable: kvs.disposable(row),
    })
    bytes += kvs.keyLength(row)
  }
  const more = result.more || keys.length < kvs.length
  wire.writeDeadlinesResponse(w, { header: undefined, keys, more, timeMs })
}
