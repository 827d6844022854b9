// Encodes the responses of the Watch service. Events are encoded for the first watcher that
// receives them, and further watchers get the same bytes behind a head of their own.

import type { Call } from '../../net/grpc/connection.ts'
import { PREFIX_BYTES } from '../../net/grpc/message-reader.ts'
import { prefixed } from '../../net/grpc/on-the-wire.ts'
import {
  atOnce,
  SLICE_KEYS,
  SliceBudget,
  type Slices,
  type WatchBatch,
} from '../../store/mvcc/store.ts'
import type { ServingMember } from '../../store/node/facade.ts'
import type { Writer } from '../../wire/writer.ts'
import type { EncodedEvents, EventFormat } from './last-events.ts'
import { RECORD_OVERHEAD_BYTES, writeEvent } from '../../store/apply/records.ts'
import type { Services } from './service-context.ts'
import { newMessage } from './unary.ts'

const WATCH_ID = 2 << 3
const FRAGMENT = 7 << 3
const EVENTS = (11 << 3) | 2

/** Copying this much is cheaper than sending it as a piece of its own. */
const COPIED_BYTES_MAX = 4096
/** As JSON a message can be this many times as long. */
const JSON_GROWTH = 4

interface Recipient extends EventFormat {
  readonly id: bigint
}

export class WatchResponses {
  readonly #call: Call
  readonly #services: Services
  readonly #member: ServingMember

  constructor(call: Call, services: Services, member: ServingMember) {
    this.#call = call
    this.#services = services
    this.#member = member
  }

  /**
   * Starts a response with its header and watch ID, and capacity for `bytes` of keys and values.
   */
  newResponse(revision: number, id: bigint, bytes = 0): Writer {
    const w = newMessage(2 * RECORD_OVERHEAD_BYTES + bytes)
    this.#services.headerOf(this.#member).write(w, revision)
    if (id !== 0n) {
      w.byte(WATCH_ID)
      w.int64(id)
    }
    return w
  }

  /**
   * Returns the size of the previous values, or 0 while the budget admits responses of any size.
   */
  previousBytes({ records, rows }: WatchBatch): number {
    const { hasCapacity, waitingCount } = this.#services.budget
    if (hasCapacity && waitingCount === 0) return 0
    const { watching } = this.#member
    let bytes = 0
    for (const row of rows) {
      bytes += watching.before(records.key(row), records.modRevision(row))?.value.length ?? 0
    }
    return bytes
  }

  /** Encodes a large revision ahead of `sendEvents`, unless `admit` refuses its size. */
  *prepare(
    batch: WatchBatch,
    options: {
      bytes: number
      revision: number
      recipient: Recipient
      admit: (bytes: number) => boolean
    },
  ): Slices<boolean> {
    const { records, rows } = batch
    const { revision, recipient, admit } = options
    const shared = this.#services.lastEvents.find(batch, recipient)
    if (shared !== undefined) return admit(shared.messages.reduce(addLength, 0))
    const budget = new SliceBudget(SLICE_KEYS)
    let { bytes } = options
    for (const row of recipient.prevKv ? rows : []) {
      const before = this.#member.watching.before(records.key(row), records.modRevision(row))
      bytes += RECORD_OVERHEAD_BYTES + records.keyLength(row) + (before?.value.length ?? 0)
      if (budget.spend()) yield
    }
    if (!admit(bytes)) return false
    // The capacity is reserved up front, because growing the message would copy it in one step.
    yield* this.#encode(batch, revision, recipient, {
      budget,
      bytes: recipient.fragment ? 0 : bytes,
    })
    return true
  }

  /** Returns whether the client keeps up. */
  sendEvents(batch: WatchBatch, revision: number, recipient: Recipient): boolean {
    const encoded =
      this.#services.lastEvents.find(batch, recipient) ??
      atOnce(this.#encode(batch, revision, recipient))
    const { messages, headBytes } = encoded
    const hasSameHead = encoded.id === recipient.id && encoded.revision === revision
    // Fragments are sent together, so the budget must count them as one response.
    const reservedBytes = messages.length === 1 ? 0 : JSON_GROWTH * messages.reduce(addLength, 0)
    if (reservedBytes > 0) this.#call.account?.reserve(reservedBytes)
    let keepsUp = true
    for (const message of messages) {
      keepsUp = hasSameHead
        ? this.#call.send(message)
        : this.#sendWithHead(message.subarray(headBytes), revision, recipient.id)
    }
    if (reservedBytes > 0) this.#call.account?.release(reservedBytes)
    return keepsUp
  }

  #sendWithHead(events: Uint8Array, revision: number, id: bigint): boolean {
    const call = this.#call
    // The gateway, which sets `pieceBytes`, accepts pieces only for a call's single response.
    const takesPieces = call.sendPiece !== undefined && call.pieceBytes === undefined
    if (takesPieces && events.length > COPIED_BYTES_MAX) {
      const head = this.newResponse(revision, id).finish()
      call.sendPiece!(prefixed(head, head.length - PREFIX_BYTES + events.length))
      return call.sendPiece!(events)
    }
    const w = this.newResponse(revision, id, events.length)
    w.raw(events)
    return call.send(w.finish())
  }

  *#encode(
    batch: WatchBatch,
    revision: number,
    recipient: Recipient,
    large?: { readonly budget: SliceBudget; readonly bytes: number },
  ): Slices<EncodedEvents> {
    const { records, rows } = batch
    const { id, prevKv, fragment } = recipient
    const { watching } = this.#member
    const messages: Uint8Array[] = []
    const capacity = large?.bytes ?? records.keyLength(rows[0]!) + records.valueLength(rows[0]!)
    let w = this.newResponse(revision, id, capacity)
    const headBytes = w.length
    for (const row of rows) {
      const main = records.modRevision(row)
      const isCreation = !records.isTombstone(row) && records.createRevision(row) === main
      const before = prevKv && !isCreation ? watching.before(records.key(row), main) : undefined
      const bytes = records.valueLength(row) + (before?.value.length ?? 0)
      if (fragment && w.length > headBytes && w.length + bytes > this.#services.messageBytesMax) {
        writeFlag(w, FRAGMENT)
        messages.push(w.finish())
        w = this.newResponse(revision, id, bytes)
      }
      w.byte(EVENTS)
      const mark = w.begin()
      writeEvent(w, { records, row }, before)
      w.end(mark)
      if (large?.budget.spend(bytes + records.keyLength(row)) === true) yield
    }
    messages.push(w.finish())
    const encoded = { rows, id, revision, headBytes, messages }
    this.#services.lastEvents.keep(batch, recipient, encoded)
    return encoded
  }
}

export function writeFlag(w: Writer, tag: number): void {
  w.byte(tag)
  w.bool(true)
}

function addLength(sum: number, { length }: Uint8Array): number {
  return sum + length
}
