// Builds the response to a batch from the kept results of its writes, and runs its reads. Its writes
// may have been applied by now, so nothing here refuses the whole batch.

import { estimatedBytes, field, writeInnerHeader, writeRange } from '../../store/apply/responses.ts'
import {
  type ApplyOutcome,
  type ApplyRefusal,
  type BatchOutcome,
  refusalOfNeed,
} from '../../store/apply/state-machine.ts'
import { type Code, CODES, status, type Status } from '../../net/grpc/status.ts'
import {
  intervalKind,
  type RangeQuery,
  type RangeResult,
  type Slices,
} from '../../store/mvcc/store.ts'
import type { ServingMember } from '../../store/node/facade.ts'
import { OVERDUE_MS } from '../../store/node/time/overdue.ts'
import * as wire from '../../wire/batch.gen.ts'
import { Reader } from '../../wire/reader.ts'
import { decodeKeptResult } from '../../wire/state.gen.ts'
import type { Writer } from '../../wire/writer.ts'
import { refusalStatus } from './error-map.ts'
import { nested, type Part } from './long-response.ts'
import { writeDeadlinesPage } from './services/keys.ts'
import { outcomeParts } from './services/kv.ts'
import type { UnaryCall } from './unary.ts'

export interface Batch {
  readonly message: wire.BatchRequest
  readonly reads: RangeQuery[]
  /** The status code of each call, once there is a response. A call that is sent again has none. */
  codes: (Code | undefined)[] | undefined
  /** This is set once the batch has been found valid. */
  startedMs: number | undefined
}

export type BatchCall = UnaryCall<Batch>

const RESULTS = field(2)
const RESPONSE = field(1)
const STATUS = field(2)
const SEND_ALONE = wire.encodeCallResult(wire.newCallResult({ sendAlone: true }))

/** Reads add to a response up to this size. */
const READ_BYTES_MAX = 1024 * 1024
/** Each read of a range may hold the event loop for about a millisecond. */
const RANGES_MAX = 4

const RESULT_FORGOTTEN: Status = {
  ...status(
    'unknown',
    'the write may have been applied, but the members do not have its result any more: read the key to find out',
  ),
  details: { reason: 'resultForgotten' },
}

export function isRead({ kind }: wire.BatchCall): boolean {
  return kind === wire.BatchCallKind.RANGE || kind === wire.BatchCallKind.DEADLINES
}

export function encodeStatus({ code, message, hint = '', details }: Status): Uint8Array {
  return wire.encodeCallStatus({
    code,
    message,
    hint,
    details: details === undefined ? '' : JSON.stringify(details),
  })
}

export function respondToBatch(
  call: BatchCall,
  member: ServingMember,
  outcome?: BatchOutcome,
): void {
  const { revision } = member.stateMachine.store
  const kept = new Reader(outcome?.results ?? new Uint8Array(0))
  const { found, bytes } = runReads(call, member)
  const w = call.newResponse(revision, 64 + kept.remaining + bytes)
  const start = w.length
  const codes: (Code | undefined)[] = []
  /** These results were too large to keep, and belong at these offsets. */
  const large: { readonly offset: number; readonly outcome: ApplyOutcome }[] = []
  let [reads, writes] = [0, 0]
  for (const one of call.request.message.calls) {
    if (isRead(one)) {
      codes.push(writeRead(w, one, found[reads++], member))
      continue
    }
    const result = kept.tag() === 0 ? new Uint8Array(0) : kept.bytes()
    const first = outcome?.outcomes?.[writes++]
    const isLarge = result.length === 0 && first !== undefined
    if (isLarge) large.push({ offset: w.length, outcome: first })
    codes.push(isLarge ? CODES.ok : writeKept(w, result))
  }
  call.request.codes = codes
  if (large.length === 0) call.respond(w)
  else call.finishInSlices(respondLong(w.finish()))

  function* respondLong(written: Uint8Array): Slices<void> {
    const parts: Part[][] = []
    let from = start
    for (const one of large) {
      const response = nested(RESPONSE, yield* outcomeParts(one.outcome))
      parts.push([written.subarray(from, one.offset)], nested(RESULTS, response))
      from = one.offset
    }
    call.respondLong(revision, [...parts.flat(), written.subarray(from)])
  }
}

/** A read without a result is left to its own method, which can wait and name errors. */
function runReads({ request, caller }: BatchCall, member: ServingMember) {
  const state = member.stateMachine
  const { store } = state
  let [bytes, ranges] = [0, 0]
  const hasOverdue = store.deadlines.earliestMs + OVERDUE_MS <= member.clusterTimeMs()
  const found = request.reads.map((query) => {
    const { key, rangeEnd } = query
    if (hasOverdue || refusalOfNeed(state, caller, { type: 'read', key, rangeEnd }) !== undefined)
      return undefined
    const isRange = intervalKind(query) !== 'point'
    if (isRange && (++ranges > RANGES_MAX || store.isCostlyRange(query))) return undefined
    const result = store.range(query)
    const resultBytes = result.ok ? estimatedBytes(result.kvs) : 0
    if (!result.ok || bytes + resultBytes > READ_BYTES_MAX) return undefined
    bytes += resultBytes
    member.requests.load.countRead(key, caller)
    return result
  })
  return { found, bytes }
}

function writeRead(
  w: Writer,
  { kind }: wire.BatchCall,
  result: RangeResult | undefined,
  member: ServingMember,
): Code | undefined {
  w.byte(RESULTS)
  if (result === undefined) {
    w.bytes(SEND_ALONE)
    return undefined
  }
  const outer = w.begin()
  w.byte(RESPONSE)
  const inner = w.begin()
  writeInnerHeader(w, result.revision)
  if (kind === wire.BatchCallKind.RANGE) writeRange(w, result)
  else writeDeadlinesPage(w, result, member.clusterTimeMs())
  w.end(inner)
  w.end(outer)
  return CODES.ok
}

/** Writes a KeptResult as a CallResult. With a response, the two have the same bytes. */
function writeKept(w: Writer, result: Uint8Array): Code {
  w.byte(RESULTS)
  if (result[0] === RESPONSE) {
    w.bytes(result)
    return CODES.ok
  }
  const { refusal, reason, ...at } = decodeKeptResult(result)
  const known = reason === '' ? RESULT_FORGOTTEN : refusalStatus(reason as ApplyRefusal, at)
  const encoded = refusal.length > 0 ? refusal : encodeStatus(known)
  const mark = w.begin()
  w.byte(STATUS)
  w.bytes(encoded)
  w.end(mark)
  return wire.decodeCallStatus(encoded).code as Code
}
