// One connection's part of the budget. A producer calls `admit` before it encodes a response, and
// the transport reports the encoded bytes with `wrote`. Nothing reports a read: the budget measures
// the buffers from time to time, so a write costs only a few additions.

import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'

/** Responses up to this size pass a full budget, while their connection has little unread. */
export const SMALL_RESPONSE_BYTES = 16 * 1024
const SMALL_BACKLOG_BYTES = 64 * 1024
/** A client counts as reading each time it has taken this much. */
const PROGRESS_BYTES = 128 * 1024
/** This estimates the objects that an unread response keeps alive. */
const STREAM_BYTES = 1024

/** The part of a writable stream that an account measures. */
export interface Backlog {
  readonly writableLength: number
  readonly destroyed: boolean
  once(event: 'close', listener: () => void): unknown
}

export interface Disconnection {
  readonly reason: 'stalled' | 'slow' | 'overdrawn'
  readonly remoteAddress: string | undefined
  readonly remotePort: number | undefined
  readonly unreadBytes: number
}

/** The totals that all accounts keep up to date, and what they need of the budget. */
export interface BudgetTotals {
  /** These accounts hold responses or are waiting to. */
  readonly active: Set<Account>
  /** This includes the memory that is reserved for responses. */
  responseBytes: number
  unreadBytes: number
  /** The size of the largest response that is still unread. */
  largestBytes: number
  waitingCount: number
  readonly pollCount: number
  readonly hasCapacity: boolean
  /** True if even small responses have to wait. */
  readonly isOverdrawn: boolean
  wrote(bytes: number): void
  paused(): void
  chargeConnection(socket: Duplex, bytes: number): void
  disconnected(disconnection: Disconnection): void
}

interface Waiter {
  readonly bytes: number
  readonly sincePoll: number
  readonly resume: () => void
}

export class Account {
  readonly #totals: BudgetTotals
  readonly #socket: Duplex
  readonly #streams = new Set<Backlog>()
  readonly waiters = new Map<object, Waiter>()
  /** A transport sets this if it buffers responses outside of Node.js streams. */
  bufferedBytes: (() => number) | undefined
  watcherBytes = 0
  callBytes = 0
  /** The memory of calls that were admitted although the budget was full. */
  overdraftBytes = 0
  responseBytes = 0
  unreadBytes = 0
  stalledPolls = 0
  #reservedBytes = 0
  /** This memory is reserved for resumed producers until the next poll. */
  #grantedBytes = 0
  #largestBytes = 0
  #progressMark = 0
  #resumedPoll = 0
  #isActive = false
  #isClosed: boolean

  constructor(totals: BudgetTotals, socket: Duplex) {
    this.#totals = totals
    this.#socket = socket
    this.#isClosed = socket.destroyed
    socket.once('close', () => this.#close())
  }

  /** Returns whether a response of about this size may be encoded now. If not, call `wait`. */
  admit(bytes: number): boolean {
    const totals = this.#totals
    if (this.#isClosed || totals.isOverdrawn) return false
    if (this.#grantedBytes > 0) {
      this.#grantedBytes = Math.max(0, this.#grantedBytes - bytes)
      this.#update()
      return true
    }
    return this.#fits(bytes) && (bytes <= SMALL_RESPONSE_BYTES || totals.waitingCount === 0)
  }

  /**
   * Calls `resume`, which must not throw, when `admit` is worth trying again. It is not called
   * after `cancel` or once the connection has closed. An owner waits for one response at a time.
   */
  wait(owner: object, bytes: number, resume: () => void): void {
    if (this.#isClosed || this.waiters.has(owner)) return
    this.waiters.set(owner, { bytes, resume, sincePoll: this.#totals.pollCount })
    this.#totals.waitingCount++
    this.#update()
    this.#totals.paused()
  }

  cancel(owner: object): void {
    if (this.waiters.delete(owner)) this.#totals.waitingCount--
  }

  /**
   * Reserves memory, until `release`, for an admitted response that is written later or in pieces.
   */
  reserve(bytes: number): void {
    this.#reservedBytes += bytes
    this.#largestBytes = Math.max(this.#largestBytes, bytes)
    this.#update()
  }

  release(bytes: number): void {
    this.#reservedBytes -= bytes
    this.#update()
  }

  /** Counts bytes that were just written to `stream`, or else to the transport's own buffers. */
  wrote(bytes: number, stream?: Backlog): void {
    if (this.#isClosed) return
    let heldBytes = bytes
    if (stream !== undefined) {
      if (stream.destroyed || stream.writableLength === 0) return
      if (!this.#streams.has(stream)) heldBytes += this.#track(stream)
    }
    this.#largestBytes = Math.max(this.#largestBytes, bytes)
    this.#update(this.unreadBytes + heldBytes)
    this.#totals.wrote(heldBytes)
  }

  /** Adds to, or subtracts from, the memory of the connection itself, which the listener bounds. */
  chargeConnection(bytes: number): void {
    this.#totals.chargeConnection(this.#socket, bytes)
  }

  disconnect(reason: Disconnection['reason']): void {
    if (this.#isClosed) return
    const { remoteAddress, remotePort } = this.#socket as Partial<Socket>
    this.#totals.disconnected({ reason, remoteAddress, remotePort, unreadBytes: this.unreadBytes })
    this.#close()
    this.#socket.destroy()
  }

  // Only the budget uses the rest.

  /** The connection that has held the most for the longest time is closed first. */
  get slowness(): number {
    return this.responseBytes * (1 + this.stalledPolls)
  }

  /** The lowest rank resumes first. It falls with time, so that a large response gets its turn. */
  get rank(): number {
    const { bytes, sincePoll } = this.waiters.values().next().value!
    const waitedPolls = this.#totals.pollCount - Math.max(sincePoll, this.#resumedPoll)
    return (this.responseBytes + bytes) / (1 + waitedPolls)
  }

  measure(): void {
    let bytes = this.bufferedBytes?.() ?? 0
    for (const { writableLength } of this.#streams) {
      if (writableLength > 0) bytes += writableLength + STREAM_BYTES
    }
    this.#update(bytes)
    if (bytes === 0) this.stalledPolls = 0
    if (this.responseBytes > 0 || this.waiters.size > 0) return
    this.#largestBytes = 0
    this.#isActive = false
    this.#totals.active.delete(this)
  }

  poll(): void {
    this.#grantedBytes = 0
    this.#update()
    const taken = takenBytes(this.#socket)
    if (taken - this.#progressMark < PROGRESS_BYTES) this.stalledPolls++
    else {
      this.#progressMark = taken
      this.stalledPolls = 0
    }
  }

  /** Resumes the oldest waiter if it fits, and returns whether it did. */
  maybeResume(): boolean {
    const [first] = this.waiters
    if (first === undefined) return false
    const [owner, { bytes, sincePoll, resume }] = first
    const { pollCount, isOverdrawn } = this.#totals
    if (sincePoll === pollCount || isOverdrawn || !this.#fits(bytes)) return false
    this.cancel(owner)
    this.#resumedPoll = pollCount
    this.#grantedBytes += bytes
    this.#update()
    resume()
    return true
  }

  #fits(bytes: number): boolean {
    if (this.#totals.hasCapacity) return true
    return bytes <= SMALL_RESPONSE_BYTES && this.responseBytes < SMALL_BACKLOG_BYTES
  }

  #track(stream: Backlog): number {
    this.#streams.add(stream)
    stream.once('close', () => this.#streams.delete(stream))
    return STREAM_BYTES
  }

  #update(unreadBytes = this.unreadBytes): void {
    if (this.#isClosed) return
    const totals = this.#totals
    // The unread pieces of a response lie within its reservation.
    const responseBytes = Math.max(unreadBytes, this.#reservedBytes) + this.#grantedBytes
    totals.unreadBytes += unreadBytes - this.unreadBytes
    totals.responseBytes += responseBytes - this.responseBytes
    totals.largestBytes = Math.max(totals.largestBytes, Math.min(this.#largestBytes, responseBytes))
    this.unreadBytes = unreadBytes
    this.responseBytes = responseBytes
    if (!this.#isActive) totals.active.add(this)
    this.#isActive = true
  }

  #close(): void {
    this.#reservedBytes = 0
    this.#grantedBytes = 0
    this.#update(0)
    this.#isClosed = true
    this.#totals.waitingCount -= this.waiters.size
    this.waiters.clear()
    this.#streams.clear()
    this.#totals.active.delete(this)
  }
}

/** Returns the size of all finished writes. sliced-writer.ts keeps each of them short. */
function takenBytes(socket: Duplex): number {
  return ((socket as Partial<Socket>).bytesWritten ?? 0) - socket.writableLength
}
