// Encodes and decodes WAL records. A record holds everything that one save() stores, and is valid
// only if it is complete and at its original segment and offset. Records start at multiples of 8,
// and numbers are little-endian:
//
//     0 u32 checksum of bytes 4-23
//     4 u32 checksum of the payload
//     8 u32 payload bytes, a multiple of 8
//    12 u16 magic, u16 flags
//    16 u32 offset up to which the segment was fsynced
//    20 u32 segment sequence, low half
//    24 payload: [hard state] [snapshot] entry count, length-prefixed entries, zero padding
//
// Both checksums are CRC-32, seeded with the segment's salt and the record's offset.
//
// Hard state, snapshot and entries are length-prefixed messages of member/proto/raft.proto, and
// lengths and counts are varints. An entry with an existing index truncates the log there. A
// snapshot restarts the log after it, and its file is already durable.

import { Buffer } from 'node:buffer'
import { crc32 } from 'node:zlib'
import { invariant } from '../../../../lib/assert.ts'
import { asBuffer } from '../../../../lib/bytes.ts'
import type { Entry, HardState, SnapshotMeta } from '../../wire/raft-types.ts'
import {
  decodeHardState,
  decodeSnapshotMeta,
  encodeHardState,
  encodeSnapshotMeta,
  entrySize,
  readEntry,
  writeEntry,
} from '../../wire/raft-codec.ts'
import { Reader, malformed } from '../../wire/reader.ts'
import { Writer, varintSize } from '../../wire/writer.ts'

export const RECORD_HEADER_BYTES = 24
export const RECORD_ALIGNMENT = 8
/** The size limit of a record, including its header. The driver's batches are far smaller. */
const RECORD_BYTES_MAX = 512 * 1024 * 1024

export const RECORD_MAGIC = 0x4252
/** Offset of the magic inside a record. */
export const RECORD_MAGIC_AT = 12

const HAS_HARD_STATE = 1
const HAS_SNAPSHOT = 2

/** The content of one record, as save() stores it and replay returns it. */
export interface LogRecord {
  readonly snapshot: SnapshotMeta | undefined
  readonly entries: readonly Entry[]
  readonly hardState: HardState | undefined
}

/** The values that bind a record to its position. */
export interface RecordPlace {
  readonly salt: number
  readonly sequence: number
  /** The record's offset in its segment, below 2^32. */
  readonly offset: number
}

interface RecordHeader {
  readonly payloadBytes: number
  readonly payloadChecksum: number
  readonly flags: number
  /** Everything before this offset had been fsynced when the record was written. */
  readonly fsyncedThrough: number
}

/** The size range of the reused encoding buffer. A larger record gets its own buffer. */
const KEPT_BYTES_MIN = 16 * 1024
const KEPT_BYTES_MAX = 16 * 1024 * 1024

const EMPTY_HEADER = new Uint8Array(RECORD_HEADER_BYTES)
const PADDING = new Uint8Array(RECORD_ALIGNMENT)

/**
 * Encodes records into one reused buffer, so that a busy log does not allocate and collect memory
 * for every fsync. A record is valid until the next one is encoded.
 */
export class RecordEncoder {
  #memory = Buffer.alloc(0)

  /**
   * Returns the record with an incomplete header. `sealRecord` completes it once the record's
   * position is known.
   */
  encode(record: LogRecord): Buffer {
    const hardState = record.hardState && encodeHardState(record.hardState)
    const snapshot = record.snapshot && encodeSnapshotMeta(record.snapshot)
    const writer = this.#writer(recordBytesBound(record, hardState, snapshot))
    writer.raw(EMPTY_HEADER)
    if (hardState !== undefined) writer.bytes(hardState)
    if (snapshot !== undefined) writer.bytes(snapshot)
    writer.safeUint(record.entries.length)
    for (const entry of record.entries) {
      writer.safeUint(entrySize(entry))
      writeEntry(writer, entry)
    }
    const excess = writer.length % RECORD_ALIGNMENT
    if (excess > 0) writer.raw(PADDING.subarray(excess))
    const bytes = asBuffer(writer.finish())
    invariant(bytes.length <= RECORD_BYTES_MAX, 'record is too large', { bytes: bytes.length })
    bytes.writeUInt32LE(bytes.length - RECORD_HEADER_BYTES, 8)
    bytes.writeUInt16LE(RECORD_MAGIC, RECORD_MAGIC_AT)
    const flags = (hardState ? HAS_HARD_STATE : 0) | (snapshot ? HAS_SNAPSHOT : 0)
    bytes.writeUInt16LE(flags, 14)
    return bytes
  }

  /** Releases the memory that large records needed. */
  shrink(): void {
    if (this.#memory.length > KEPT_BYTES_MIN) this.#memory = Buffer.alloc(0)
  }

  #writer(capacity: number): Writer {
    if (capacity > KEPT_BYTES_MAX) return new Writer(capacity)
    if (capacity > this.#memory.length) {
      const bytes = Math.min(KEPT_BYTES_MAX, Math.max(KEPT_BYTES_MIN, 2 * capacity))
      this.#memory = Buffer.allocUnsafeSlow(bytes)
    }
    return new Writer(capacity, this.#memory)
  }
}

function recordBytesBound(
  record: LogRecord,
  hardState: Uint8Array | undefined,
  snapshot: Uint8Array | undefined,
): number {
  let size = RECORD_HEADER_BYTES + RECORD_ALIGNMENT + 32
  size += (hardState?.length ?? 0) + (snapshot?.length ?? 0)
  for (const entry of record.entries) {
    const entryBytes = entrySize(entry)
    // The writer reserves the longest form of each field before it writes it.
    size += varintSize(entryBytes) + entryBytes
  }
  return size
}

/** Fills in the header fields that depend on the record's position. */
export function sealRecord(record: Buffer, place: RecordPlace, fsyncedThrough: number): void {
  const seed = seedOf(place)
  record.writeUInt32LE(fsyncedThrough, 16)
  record.writeUInt32LE(place.sequence >>> 0, 20)
  record.writeUInt32LE(crc32(record.subarray(RECORD_HEADER_BYTES), seed), 4)
  record.writeUInt32LE(crc32(record.subarray(4, RECORD_HEADER_BYTES), seed), 0)
}

/** Returns the header at `at` in `bytes`, or undefined if it is not valid for this position. */
export function readRecordHeader(
  bytes: Buffer,
  at: number,
  place: RecordPlace,
): RecordHeader | undefined {
  if (bytes.readUInt16LE(at + RECORD_MAGIC_AT) !== RECORD_MAGIC) return undefined
  if (bytes.readUInt32LE(at + 20) !== place.sequence >>> 0) return undefined
  const payloadBytes = bytes.readUInt32LE(at + 8)
  if (payloadBytes === 0 || payloadBytes % RECORD_ALIGNMENT !== 0) return undefined
  if (payloadBytes > RECORD_BYTES_MAX) return undefined
  const fsyncedThrough = bytes.readUInt32LE(at + 16)
  if (fsyncedThrough > place.offset) return undefined
  const checksum = crc32(bytes.subarray(at + 4, at + RECORD_HEADER_BYTES), seedOf(place))
  if (checksum !== bytes.readUInt32LE(at)) return undefined
  return {
    payloadBytes,
    payloadChecksum: bytes.readUInt32LE(at + 4),
    flags: bytes.readUInt16LE(at + 14),
    fsyncedThrough,
  }
}

/** True if `payload` matches the header's checksum. */
export function isPayloadValid(
  payload: Uint8Array,
  header: RecordHeader,
  place: RecordPlace,
): boolean {
  return crc32(payload, seedOf(place)) === header.payloadChecksum
}

/**
 * Decodes a payload with a valid checksum, or throws WIRE_MALFORMED. Entry data are views into
 * `payload`.
 */
export function decodePayload(payload: Uint8Array, flags: number): LogRecord {
  const reader = new Reader(payload)
  const hardState = flags & HAS_HARD_STATE ? decodeHardState(reader.bytes()) : undefined
  const snapshot = flags & HAS_SNAPSHOT ? decodeSnapshotMeta(reader.bytes()) : undefined
  const count = reader.safeUint()
  const entries: Entry[] = []
  let index = 0
  for (let i = 0; i < count; i++) {
    const outerEnd = reader.enter()
    const entry = readEntry(reader)
    reader.leave(outerEnd)
    if (i > 0 && entry.index !== index + 1) malformed('entries of a record are not consecutive')
    index = entry.index
    entries.push(entry)
  }
  if (reader.remaining >= RECORD_ALIGNMENT) malformed('record has bytes after its entries')
  return { snapshot, entries, hardState }
}

/** Consecutive entries as a record stores them: each is preceded by its length. */
export interface EncodedEntries {
  readonly count: number
  readonly bytes: Uint8Array
}

/** Returns a view into `payload`, which still ends with the record's padding. */
export function entriesOfPayload(payload: Uint8Array, flags: number): EncodedEntries {
  const reader = new Reader(payload)
  if (flags & HAS_HARD_STATE) reader.bytes()
  if (flags & HAS_SNAPSHOT) reader.bytes()
  return { count: reader.safeUint(), bytes: reader.rest() }
}

/** The seed differs for any two offsets in a segment. The header also holds the sequence. */
function seedOf({ salt, offset }: RecordPlace): number {
  return (salt ^ offset) >>> 0
}
