// Distinguishes a torn write at the end of the last segment, which may be removed, from a damaged
// record, which may not. The invalid record itself cannot show the difference, so the evidence is
// stored elsewhere. The segment's marks and every later valid record state how much had been
// fsynced. Invalid bytes within that range are damage.

import { Buffer } from 'node:buffer'
import type { FileHandle } from './file-system.ts'
import {
  isPayloadValid,
  readRecordHeader,
  RECORD_ALIGNMENT,
  RECORD_HEADER_BYTES,
  RECORD_MAGIC,
  RECORD_MAGIC_AT,
  type RecordPlace,
} from './record.ts'
import { type Mark, type SegmentHeader, walCorrupt, ZEROS } from './segment.ts'

const SCAN_BYTES = ZEROS.length

interface TailOptions {
  readonly file: FileHandle
  readonly header: SegmentHeader
  readonly mark: Mark
  /** The offset of the first invalid record. */
  readonly offset: number
  readonly size: number
}

/**
 * Returns the length of the torn write at `offset`, or 0 if there is none. Throws WAL_CORRUPT, with
 * file and offset, if those bytes had been fsynced. It does not modify the file.
 */
export async function inspectTail(options: TailOptions): Promise<number> {
  const { file, header, mark, offset, size } = options
  if (offset < mark.fsynced) {
    throw walCorrupt('record is invalid although it was fsynced', {
      file: file.path,
      offset,
      flushedThrough: mark.fsynced,
    })
  }
  const place = { salt: header.salt, sequence: header.sequence, offset }
  let tornEnd = await claimedEnd(options, place)
  for (let start = offset; start < size; start += SCAN_BYTES) {
    const chunk = await readUpTo(
      file,
      start,
      Math.min(SCAN_BYTES + RECORD_HEADER_BYTES, size - start),
    )
    const own = chunk.subarray(0, SCAN_BYTES)
    if (own.equals(ZEROS.subarray(0, own.length))) continue
    await rejectLaterRecord(options, chunk, start)
    if (!header.recycled) tornEnd = Math.max(tornEnd, start + lengthWithoutZeros(own))
  }
  return tornEnd - offset
}

/** Returns the end of the torn record if its header is valid, or else the record's offset. */
async function claimedEnd(options: TailOptions, place: RecordPlace): Promise<number> {
  const { file, offset, size } = options
  const bytes = await readUpTo(file, offset, RECORD_HEADER_BYTES)
  if (bytes.length < RECORD_HEADER_BYTES) return offset
  const found = readRecordHeader(bytes, 0, place)
  if (found === undefined) return offset
  return Math.min(size, offset + RECORD_HEADER_BYTES + found.payloadBytes)
}

/** Throws if a valid record starts in `chunk` and proves that `offset` had been fsynced. */
async function rejectLaterRecord(
  options: TailOptions,
  chunk: Buffer,
  start: number,
): Promise<void> {
  const { file, header, offset, size } = options
  const last = Math.min(chunk.length - RECORD_HEADER_BYTES, SCAN_BYTES - RECORD_ALIGNMENT)
  for (let at = 0; at <= last; at += RECORD_ALIGNMENT) {
    const magicAt = at + RECORD_MAGIC_AT
    if (chunk[magicAt] !== (RECORD_MAGIC & 0xff) || chunk[magicAt + 1] !== RECORD_MAGIC >> 8)
      continue
    const place = { salt: header.salt, sequence: header.sequence, offset: start + at }
    const found = readRecordHeader(chunk, at, place)
    if (found === undefined || found.fsyncedThrough <= offset) continue
    const payloadAt = place.offset + RECORD_HEADER_BYTES
    if (payloadAt + found.payloadBytes > size) continue
    const payload = await readUpTo(file, payloadAt, found.payloadBytes)
    if (!isPayloadValid(payload, found, place)) continue
    throw walCorrupt('record does not validate though a later one does', {
      file: file.path,
      offset,
      laterOffset: place.offset,
      flushedThrough: found.fsyncedThrough,
    })
  }
}

/** Durably zeroes the torn bytes, so that they can never become part of a record. */
export async function eraseTail(file: FileHandle, offset: number, bytes: number): Promise<void> {
  for (let done = 0; done < bytes; done += SCAN_BYTES) {
    const piece = ZEROS.subarray(0, Math.min(SCAN_BYTES, bytes - done))
    await file.writeAndFsync([piece], offset + done)
  }
}

/**
 * Reads a range, writes it back and fsyncs it. An fsync alone is not enough: after a failed fsync
 * the kernel may mark the pages clean, and the next fsync succeeds without writing them (F26).
 */
export async function writeAgain(file: FileHandle, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += SCAN_BYTES) {
    const bytes = await readUpTo(file, at, Math.min(SCAN_BYTES, to - at))
    await file.writeAndFsync([bytes], at)
  }
}

async function readUpTo(file: FileHandle, position: number, size: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafeSlow(size)
  return buffer.subarray(0, await file.read(buffer, position))
}

function lengthWithoutZeros(bytes: Buffer): number {
  let length = bytes.length
  while (length > 0 && bytes[length - 1] === 0) length--
  return length
}
