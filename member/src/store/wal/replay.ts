// Reads, verifies and decodes the records of one segment in order, with one large read ahead. It
// reports where the last valid record ends, and leaves the rest to repair.ts.
//
// It uses the memory of three reads, or of two reads and the longest record. The buffers are
// reused, so that startup leaves no garbage that the process would retain.

import { Buffer } from 'node:buffer'
import { isMalformed } from '../../wire/reader.ts'
import type { FileHandle } from './file-system.ts'
import type { Extent } from './log-index.ts'
import {
  decodePayload,
  isPayloadValid,
  type LogRecord,
  readRecordHeader,
  RECORD_HEADER_BYTES,
} from './record.ts'
import { RECORDS_AT, type SegmentHeader, walCorrupt } from './segment.ts'

const READ_BYTES = 256 * 1024

interface ReplayOptions {
  readonly file: FileHandle
  readonly header: SegmentHeader
  /** The upper limit for records: the file's size, or the end that the next segment records. */
  readonly end: number
  /** The record's byte fields are views that the next record overwrites. Copy them to keep them. */
  readonly onRecord: (record: LogRecord, extent: Extent) => void | Promise<void>
}

interface Replayed {
  /** The offset after the last valid record. */
  readonly end: number
  /** The offset that was fsynced before that record was written. It excludes the record itself. */
  readonly fsyncedThrough: number
}

export async function replaySegment(options: ReplayOptions): Promise<Replayed> {
  const { file, header, end, onRecord } = options
  const { salt, sequence } = header
  const reader = new Window(file, RECORDS_AT, end)
  let window = reader.bytes
  let at = 0
  let offset = RECORDS_AT
  let fsyncedThrough = RECORDS_AT
  const reached = (): Replayed => ({ end: offset, fsyncedThrough })
  for (;;) {
    if (window.length - at < RECORD_HEADER_BYTES) {
      window = await reader.refill(at, RECORD_HEADER_BYTES)
      at = 0
      if (window.length < RECORD_HEADER_BYTES) return reached()
    }
    const place = { salt, sequence, offset }
    const recordHeader = readRecordHeader(window, at, place)
    if (recordHeader === undefined) return reached()
    const size = RECORD_HEADER_BYTES + recordHeader.payloadBytes
    if (offset + size > end) return reached()
    if (window.length - at < size) {
      window = await reader.refill(at, size)
      at = 0
      if (window.length < size) return reached()
    }
    const payload = window.subarray(at + RECORD_HEADER_BYTES, at + size)
    if (!isPayloadValid(payload, recordHeader, place)) return reached()
    const extent = { segment: header, offset, end: offset + size }
    const pending = onRecord(decode(payload, recordHeader.flags, { file, offset }), extent)
    if (pending !== undefined) await pending
    at += size
    offset += size
    fsyncedThrough = recordHeader.fsyncedThrough
  }
}

function decode(
  payload: Uint8Array,
  flags: number,
  where: { readonly file: FileHandle; readonly offset: number },
): LogRecord {
  try {
    return decodePayload(payload, flags)
  } catch (error) {
    if (!isMalformed(error)) throw error
    const details = { file: where.file.path, offset: where.offset }
    throw walCorrupt('record validates but does not decode', details, error)
  }
}

/** A sliding window over the file, which always has the next read in flight. */
class Window {
  readonly #file: FileHandle
  readonly #end: number
  /** Where the next read starts. */
  #position: number
  readonly #ahead: Buffer
  /** Resolves with the number of bytes that the read in flight puts into `#ahead`. */
  #next: Promise<number>
  #memory: Buffer
  #length = 0

  constructor(file: FileHandle, position: number, end: number) {
    this.#file = file
    this.#position = position
    this.#end = end
    this.#ahead = Buffer.allocUnsafeSlow(Math.max(0, Math.min(READ_BYTES, end - position)))
    this.#memory = Buffer.allocUnsafeSlow(2 * this.#ahead.length)
    this.#next = this.#read()
  }

  /** The bytes in the window, which `refill` changes. */
  get bytes(): Buffer {
    return this.#memory.subarray(0, this.#length)
  }

  /** Drops `consumed` bytes at the front and reads on until there are `size`, or the file ends. */
  async refill(consumed: number, size: number): Promise<Buffer> {
    this.#drop(consumed, size)
    while (this.#length < size) {
      const count = await this.#next
      if (count === 0) break
      this.#append(count)
      this.#next = this.#read()
    }
    return this.bytes
  }

  /** Drops the consumed bytes, and ensures capacity for `size` bytes and one more read. */
  #drop(consumed: number, size: number): void {
    const rest = this.#memory.subarray(consumed, this.#length)
    const needed = size + this.#ahead.length
    if (needed > this.#memory.length) this.#memory = Buffer.allocUnsafeSlow(needed)
    // `set` handles overlapping ranges correctly, like memmove.
    this.#memory.set(rest)
    this.#length = rest.length
  }

  #append(count: number): void {
    this.#memory.set(this.#ahead.subarray(0, count), this.#length)
    this.#length += count
  }

  #read(): Promise<number> {
    const position = this.#position
    const size = Math.min(this.#ahead.length, this.#end - position)
    if (size <= 0) return Promise.resolve(0)
    this.#position += size
    const reading = this.#file.read(this.#ahead.subarray(0, size), position)
    // Replay may stop before it needs this read, whose failure is then irrelevant.
    reading.catch(() => undefined)
    return reading
  }
}
