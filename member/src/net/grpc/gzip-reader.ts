// Reads the messages of a call whose client compresses with gzip. A few bytes can expand to a
// thousand times their size, so messages wait in compressed form, charged to the memory budget,
// and all calls share a fixed amount of decompression in each turn of the event loop.

import { Buffer } from 'node:buffer'
import { gunzipSync } from 'node:zlib'
import type { Timers } from '../../../../lib/clock.ts'
import type { ByteBudget, CallShare } from '../budget/byte-budget.ts'
import { MessageReader, type Unreadable } from './message-reader.ts'
import { status, type Status, TOO_MANY_REQUESTS } from './status.ts'

/** A turn ends with the message that brings it to this many bytes. */
const TURN_BYTES = 1024 * 1024
/** zlib allocates this much for any message, so no message counts for less. */
const CHUNK_BYTES = 16 * 1024
/** This estimates the objects behind a queued message. */
const QUEUED_BYTES = 256

interface ReadCall {
  readonly share?: CallShare | undefined
  header(name: string): string | undefined
  message(bytes: Uint8Array): void
  halfClosed(): void
  /** This and `fail` close the reader. */
  end(ending: Status): void
  fail(error: unknown): void
}

interface Queued {
  readonly bytes: Buffer
  readonly isCompressed: boolean
  next: Queued | undefined
}

/** Returns the reader for the encoding that the call names. */
export function readerFor(
  call: ReadCall,
  { budget, gzip }: { readonly budget: ByteBudget; readonly gzip?: GzipScheduler },
): MessageReader | GzipReader {
  return gzip !== undefined && call.header('grpc-encoding') === 'gzip'
    ? new GzipReader(call, budget, gzip)
    : new MessageReader(call, budget)
}

/** Lets the calls of a member take turns, one message each. */
export class GzipScheduler {
  readonly #timers: Timers
  readonly #waiting = new Set<GzipReader>()
  #isScheduled = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  add(reader: GzipReader): void {
    this.#waiting.add(reader)
    this.#schedule()
  }

  remove(reader: GzipReader): void {
    this.#waiting.delete(reader)
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return
    this.#isScheduled = true
    this.#timers.endOfTurn(() => {
      let bytes = 0
      for (const reader of this.#waiting) {
        this.#waiting.delete(reader)
        bytes += Math.max(CHUNK_BYTES, reader.deliverNext())
        if (bytes >= TURN_BYTES) break
      }
      this.#isScheduled = false
      this.#schedule()
    })
  }
}

export class GzipReader {
  readonly #call: ReadCall
  readonly #budget: ByteBudget
  readonly #scheduler: GzipScheduler
  readonly #reader: MessageReader
  #first: Queued | undefined
  #last: Queued | undefined
  #heldBytes = 0
  #messageBytesMax = 0
  #isHalfClosed = false

  constructor(call: ReadCall, budget: ByteBudget, scheduler: GzipScheduler) {
    this.#call = call
    this.#budget = budget
    this.#scheduler = scheduler
    // A client may leave some messages uncompressed. They wait too, to keep their order.
    const message = (bytes: Uint8Array) => this.#enqueue(bytes, { isCompressed: false })
    const compressed = (bytes: Uint8Array) => this.#enqueue(bytes, { isCompressed: true })
    const receiver = {
      message,
      compressed,
      get share() {
        return call.share
      },
    }
    this.#reader = new MessageReader(receiver, budget)
  }

  get pendingBytes(): number {
    return this.#reader.pendingBytes + this.#heldBytes
  }

  push(chunk: Uint8Array, messageBytesMax: number): Unreadable | undefined {
    this.#messageBytesMax = messageBytesMax
    return this.#reader.push(chunk, messageBytesMax)
  }

  /** Returns true if messages still wait. The call's `halfClosed` then follows the last one. */
  maybeDeferHalfClose(): boolean {
    this.#isHalfClosed = this.#first !== undefined
    return this.#isHalfClosed
  }

  close(): void {
    this.#reader.close()
    this.#scheduler.remove(this)
    this.#first = this.#last = undefined
    this.#isHalfClosed = false
    this.#hold(0)
  }

  /** Hands the oldest message to the call, and returns the work that this took, in bytes. */
  deliverNext(): number {
    const { bytes, isCompressed, next } = this.#first!
    this.#first = next
    if (next === undefined) this.#last = undefined
    else this.#scheduler.add(this)
    this.#hold(this.#heldBytes - bytes.length - QUEUED_BYTES)
    const message = isCompressed ? decompress(bytes, this.#messageBytesMax) : bytes
    try {
      if (message instanceof Uint8Array) this.#call.message(message)
      else this.#call.end(message)
      if (this.#isHalfClosed && next === undefined) this.#call.halfClosed()
    } catch (error) {
      this.#call.fail(error)
    }
    return bytes.length + (message instanceof Uint8Array ? message.length : this.#messageBytesMax)
  }

  #enqueue(bytes: Uint8Array, { isCompressed }: Pick<Queued, 'isCompressed'>): void {
    // The budget never refuses its only request, so a call has a bound of its own too.
    const bytesMax = Math.max(
      this.#messageBytesMax,
      this.#budget.bufferedBytesMax(this.#call.share),
    )
    const isFull = this.#heldBytes > bytesMax
    if (isFull || !this.#hold(this.#heldBytes + bytes.length + QUEUED_BYTES)) {
      this.#call.end(TOO_MANY_REQUESTS)
      return
    }
    // Without a copy, the message would keep all that was read with it in memory.
    const queued = { bytes: Buffer.from(bytes), isCompressed, next: undefined }
    if (this.#last === undefined) this.#first = queued
    else this.#last.next = queued
    this.#last = queued
    this.#scheduler.add(this)
  }

  #hold(bytes: number): boolean {
    const before = this.#heldBytes
    this.#heldBytes = bytes
    return this.#budget.hold(before, bytes, this.#call.share)
  }
}

function decompress(bytes: Buffer, limitBytes: number): Uint8Array | Status {
  try {
    const message = gunzipSync(bytes, { maxOutputLength: limitBytes, chunkSize: CHUNK_BYTES })
    // A short result is a view of a whole chunk, and the budget counts only its length.
    return message.length < CHUNK_BYTES ? Buffer.from(message) : message
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code !== 'ERR_BUFFER_TOO_LARGE') {
      return status('internal', `grpc: failed to decompress the received message: ${message}`)
    }
    const text = `grpc: received message after decompression larger than max ${limitBytes}`
    return { ...status('resourceExhausted', text), details: { limitBytes } }
  }
}
