// Collects the calls of one batch within the limits of member/proto/batch.proto, and converts them
// to its request and from its results.

import { unreachable } from '../../../lib/assert.ts'
import { EMPTY_BYTES } from '../../../lib/bytes.ts'
import { BATCH_CALLS_MAX } from '../wire/batch-limits.ts'
import * as wire from '../wire/batch.gen.ts'
import { decodeDeadlinesRequest, newKeyDeadline } from '../wire/keys.gen.ts'
import { decodeRangeRequest, newTxnRequest } from '../wire/kv.gen.ts'
import { detailsOf } from './failures.ts'
import { isAwaited, soleWriteBefore } from './key-order.ts'
import { DEADLINES, RANGE, TOUCH, TXN } from './methods.ts'
import { isBlocked, isOpen, isRead, keyOf, type QueuedCall } from './queued-call.ts'

/** This leaves room to wrap a read in a transaction. */
const CALL_OVERHEAD_BYTES = 8
/** An empty transaction changes nothing, and its result has the revision at its position. */
const MARKER = { kind: wire.BatchCallKind.TXN, request: EMPTY_BYTES }
/** A put without a key keeps the position of a write, and no real call gets its refusal. */
const WITHDRAWN = { kind: wire.BatchCallKind.PUT, request: EMPTY_BYTES }
const WITHDRAWN_REFUSAL = 'etcdserver: key is not provided'

/**
 * A member runs each 'read' after all writes, so a read that a write follows goes through the log.
 * That of one key is 'wrapped' in a transaction. That of a prefix or a deadline is 'placed' at a
 * marker's revision.
 */
type Form = 'write' | 'read' | 'wrapped' | 'placed'

export interface BatchLimits {
  readonly bytesMax: number
  /** True if the delete of a prefix may travel with other calls. */
  readonly sharesPrefixDeletes: boolean
}

export class Batch {
  readonly calls: QueuedCall[] = []
  /** The form of each call, once the batch is sealed. */
  forms: readonly Form[] = []
  bytes = 0
  readonly #limits: BatchLimits
  #freeBytes: number
  // A touch changes a deadline without a new revision. It may therefore follow a read of that
  // deadline only if the read can take its result from an earlier touch.
  #touchBefore: Map<QueuedCall, QueuedCall> | undefined
  #untouchable: Set<string> | undefined

  constructor(limits: BatchLimits) {
    this.#limits = limits
    this.#freeBytes = limits.bytesMax
  }

  get sharesPrefixDelete(): boolean {
    return this.calls.length > 1 && this.calls.some(deletesPrefix)
  }

  /** All calls that block `call` must be in the batch. */
  maybeAdd(call: QueuedCall): boolean {
    const { route, method } = call
    if (call.state !== 'waiting' || this.calls.length === BATCH_CALLS_MAX) return false
    if (route !== 'batch' && route !== 'ownBatch') return false
    if (method === TOUCH && this.#untouchable?.has(keyOf(call)) === true) return false
    const isAlone =
      route === 'ownBatch' || (deletesPrefix(call) && !this.#limits.sharesPrefixDeletes)
    const bytes = isAlone ? Infinity : call.bytes.length + CALL_OVERHEAD_BYTES
    if (bytes > this.#freeBytes && this.calls.length > 0) return false
    if (method === DEADLINES && isAwaited(call.place)) {
      const before = soleWriteBefore(call.place)
      if (before?.method === TOUCH) (this.#touchBefore ??= new Map()).set(call, before)
      else (this.#untouchable ??= new Set()).add(keyOf(call))
    }
    this.#freeBytes -= bytes
    this.bytes += call.bytes.length
    this.calls.push(call)
    return true
  }

  /** Fixes the order and the forms, which all copies of the batch share. */
  seal(): void {
    const { calls } = this
    calls.sort((a, b) => a.serial - b.serial)
    const lastFollower = calls.findLastIndex((call) => !isRead(call) && isBlocked(call))
    this.forms = calls.map((call, i) => {
      if (!isRead(call)) return 'write'
      const isFollowed = i < lastFollower && isAwaited(call.place)
      if (!isFollowed) return 'read'
      return call.method === DEADLINES || call.place.hasPrefix ? 'placed' : 'wrapped'
    })
  }

  encode(isWithdrawn: boolean): Pick<wire.BatchRequest, 'calls' | 'placed'> {
    const placed: wire.PlacedRead[] = []
    const calls = this.calls.map((call, position) => {
      const form = this.forms[position]!
      // A retry must not apply a write that has ended.
      if (form !== 'read' && (isWithdrawn || !isOpen(call))) return WITHDRAWN
      const plain = { kind: call.method.batchKind!, request: call.bytes }
      switch (form) {
        case 'write':
        case 'read':
          return plain
        case 'wrapped':
          return wrapped(call)
        case 'placed':
          placed.push({ position, read: plain })
          return MARKER
        default:
          return unreachable(form)
      }
    })
    return { calls, placed }
  }

  /** Decodes the response of a call that is not placed. */
  decode(position: number, response: Uint8Array): unknown {
    if (this.forms[position] !== 'wrapped') return this.calls[position]!.method.decode(response)
    const { header, responses } = TXN.decode(response)
    return { ...responses[0]!.response!.value, header }
  }

  /**
   * Returns the response for a read of a deadline that a later touch of the batch has replaced, or
   * 'lost' if the touch before it has failed. Returns undefined for any other call.
   */
  replacedDeadline(
    position: number,
    results: readonly wire.CallResult[],
  ): object | 'lost' | undefined {
    const call = this.calls[position]!
    const before = this.#touchBefore?.get(call)
    if (before === undefined) return undefined
    const isReplaced = this.calls.some(
      (later, i) =>
        i > position &&
        later.method === TOUCH &&
        keyOf(later) === keyOf(call) &&
        results[i]!.status === undefined,
    )
    if (!isReplaced) return undefined
    const { status, response } = results[this.calls.lastIndexOf(before, position)]!
    if (status !== undefined) return 'lost'
    const { header, deadlineMs, timeMs } = TOUCH.decode(response)
    return { header, keys: [newKeyDeadline({ deadlineMs })], more: false, timeMs }
  }
}

export function deletesPrefix(call: QueuedCall): boolean {
  return call.place.hasPrefix && !isRead(call)
}

/** Returns true if the write was left out of the log, by this client or by the member. */
export function isLeftOut({ message, details }: wire.CallStatus): boolean {
  return message === WITHDRAWN_REFUSAL || detailsOf(details)?.['reason'] === 'deferred'
}

/** Returns the request with which a placed read is sent alone. */
export function requestAt({ method, bytes }: QueuedCall, revision: number): Uint8Array {
  return method === DEADLINES
    ? DEADLINES.encode({ ...decodeDeadlinesRequest(bytes), revision })
    : RANGE.encode({ ...decodeRangeRequest(bytes), revision: BigInt(revision) })
}

function wrapped({ bytes }: QueuedCall): wire.BatchCall {
  const request = { type: 'requestRange', value: decodeRangeRequest(bytes) } as const
  return {
    kind: wire.BatchCallKind.TXN,
    request: TXN.encode(newTxnRequest({ success: [{ request }] })),
  }
}
