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
  planOf,
  type RangeQuery,
  type RangeResult,
  type Slices,
} from '../../store/mvcc/store.ts'
import type { ServingMember } from '../../store/node/facade.ts'
import { OVERDUE_MS } from '../../store/node/time/overdue.ts'
import { BATCH_CALLS_MAX } from '../../wire/batch-limits.ts'
import * as wire from '../../wire/batch.gen.ts'
import { decodeCompactionResponse as decodeOnlyHeader } from '../../wire/kv.gen.ts'
import { Reader } from '../../wire/reader.ts'
import { decodeKeptResult } from '../../wire/state.gen.ts'
import type { Writer } from '../../wire/writer.ts'
import { refusalStatus } from './error-map.ts'
import { nested, type Part } from './long-response.ts'
import { writeDeadlinesPage } from './services/keys.ts'
import { outcomeParts } from './services/kv.ts'
import { BATCH_RANGE_COST_MAX } from './shared-deletes.ts'
import type { UnaryCall } from './unary.ts'

export interface Batch {
  readonly message: wire.BatchRequest
  readonly reads: RangeQuery[]
  /** The placed reads by their positions. */
  placed: Map<number, { readonly kind: number; readonly query: RangeQuery }> | undefined
  /** The status code of each call, once there is a response. A call that is sent again has none. */
  codes: (Code | undefined)[] | undefined
  /** This is set once the batch has been found valid. */
  startedMs: number | undefined
}

export type BatchCall = UnaryCall<Batch>

const RESULTS = field(2)
const PLACED = field(6)
const PLACED_POSITION = 1 << 3
const PLACED_RESPONSE = field(2)
const RESPONSE = field(1)
const STATUS = field(2)
const SEND_ALONE = wire.encodeCallResult(wire.newCallResult({ sendAlone: true }))

/** Reads add to a response up to this size. */
const READ_BYTES_MAX = 1024 * 1024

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
  const reader = new BatchReader(member, call.caller)
  const found = call.request.reads.map((query) => reader.read(query))
  const w = call.newResponse(revision, 64 + kept.remaining + reader.bytes)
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
    const position = codes.push(isLarge ? CODES.ok : writeKept(w, result)) - 1
    const placed = call.request.placed?.get(position)
    if (placed === undefined || result[0] !== RESPONSE) continue
    const page = reader.readAt(placed.query, revisionOf(result))
    if (page === undefined) continue
    w.byte(PLACED)
    const mark = w.begin()
    w.byte(PLACED_POSITION)
    w.safeInt(position)
    w.byte(PLACED_RESPONSE)
    writePage(w, placed.kind, page, member)
    w.end(mark)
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
class BatchReader {
  bytes = 0
  readonly #member: ServingMember
  readonly #caller: BatchCall['caller']
  #hasOverdue: boolean | undefined
  #cost = 0

  constructor(member: ServingMember, caller: BatchCall['caller']) {
    this.#member = member
    this.#caller = caller
  }

  /** The read's cost is estimated as that of `like`. */
  read(query: RangeQuery, like = query): RangeResult | undefined {
    const { stateMachine, requests } = this.#member
    const { store } = stateMachine
    const { key, rangeEnd } = query
    const refusal = refusalOfNeed(stateMachine, this.#caller, { type: 'read', key, rangeEnd })
    this.#hasOverdue ??= store.deadlines.earliestMs + OVERDUE_MS <= this.#member.clusterTimeMs()
    if (this.#hasOverdue || refusal !== undefined) return undefined
    if (intervalKind(query) !== 'point') {
      if (store.isCostlyRange(like)) return undefined
      this.#cost += store.rangeCost(like)
      if (this.#cost > BATCH_RANGE_COST_MAX) return undefined
    }
    const result = store.range(query)
    const bytes = result.ok ? estimatedBytes(result.kvs) : 0
    if (!result.ok || this.bytes + bytes > READ_BYTES_MAX) return undefined
    this.bytes += bytes
    requests.load.countRead(key, this.#caller)
    return result
  }

  /** A page of a recent revision costs about as much as a current one, but counting the rest does not. */
  readAt(query: RangeQuery, revision: number): RangeResult | undefined {
    const { store } = this.#member.stateMachine
    const { limit = 0 } = query
    const past = { ...query, revision }
    const isRecent = store.revision - revision <= BATCH_CALLS_MAX
    const isPage = limit > 0 && planOf(query).collectMax === limit
    if (!isRecent || !isPage || !store.isCostlyRange(past)) return this.read(past)
    const page = this.read({ ...past, countMax: limit + 1 }, query)
    return page?.more === true ? { ...page, count: 0 } : page
  }
}

function revisionOf(kept: Uint8Array): number {
  return decodeOnlyHeader(decodeKeptResult(kept).response).header!.revision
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
  writePage(w, kind, result, member)
  w.end(outer)
  return CODES.ok
}

function writePage(w: Writer, kind: number, result: RangeResult, member: ServingMember): void {
  const inner = w.begin()
  writeInnerHeader(w, result.revision)
  if (kind === wire.BatchCallKind.RANGE) writeRange(w, result)
  else writeDeadlinesPage(w, result, member.clusterTimeMs())
  w.end(inner)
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
