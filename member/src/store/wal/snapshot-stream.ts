// The snapshot format, which is the same on disk and on the wire. Every byte is covered by a
// checksum, so a frame can be used as soon as it is complete. The end frame proves that nothing is
// missing. Numbers are little-endian:
//
//    preamble  "RbrftSNP", u32 format version, u32 0
//    frame     u32 kind (1 header, 2 data, 3 end), u32 payload bytes, u32 checksum, payload
//    header    u64 cluster ID, then the snapshot's metadata
//    data      at most 1 MiB of state
//    end       u64 data frames, u64 data bytes, SHA-256 of the data; nothing follows it
//
// The checksum is a CRC-32 of kind, length and payload, seeded with the frame's number.

import { Buffer } from 'node:buffer'
import { createHash, type Hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { unreachable } from '../../../../lib/assert.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { SnapshotMeta } from '../../wire/raft-types.ts'
import { decodeSnapshotMeta, encodeSnapshotMeta } from '../../wire/raft-codec.ts'
import { isMalformed } from '../../wire/reader.ts'

export const SNAPSHOT_FORMAT_VERSION = 1
export const PREAMBLE_BYTES = 16
export const FRAME_HEADER_BYTES = 12
export const END_PAYLOAD_BYTES = 48
export const DATA_FRAME_BYTES_MAX = 1024 * 1024
/** A header is a few identifiers per member. */
export const HEADER_PAYLOAD_BYTES_MAX = 1024 * 1024

const MAGIC = Buffer.from('RbrftSNP')
const HEADER = 1
const DATA = 2
const END = 3

/** A snapshot, or its data, in pieces of any size. */
export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

export interface SnapshotHeader {
  readonly clusterId: string
  readonly meta: SnapshotMeta
}

export interface DecodeOptions {
  /** If true, the SHA-256 is not verified. The frames' CRCs still cover every byte. */
  readonly skipsDigest?: boolean
}

interface SnapshotEnd {
  readonly frameCount: number
  readonly dataBytes: number
  readonly digest: Buffer
}

/**
 * Yields frame headers, and data in chunks of at most 1 MiB. `chunks` are not copied, so the caller
 * must not modify them until they are consumed.
 */
export async function* encodeSnapshotStream(
  header: SnapshotHeader,
  chunks: Chunks,
): AsyncGenerator<Uint8Array, void, undefined> {
  const clusterId = Buffer.alloc(8)
  clusterId.writeBigUInt64LE(BigInt(`0x${header.clusterId}`))
  const preamble = Buffer.alloc(PREAMBLE_BYTES)
  MAGIC.copy(preamble)
  preamble.writeUInt32LE(SNAPSHOT_FORMAT_VERSION, 8)
  const meta = Buffer.concat([clusterId, encodeSnapshotMeta(header.meta)])
  yield Buffer.concat([preamble, frameHeader(HEADER, 0, meta), meta])
  const hash = createHash('sha256')
  let frameCount = 0
  let dataBytes = 0
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += DATA_FRAME_BYTES_MAX) {
      const data = chunk.subarray(at, at + DATA_FRAME_BYTES_MAX)
      frameCount++
      dataBytes += data.length
      hash.update(data)
      yield frameHeader(DATA, frameCount, data)
      yield data
    }
  }
  const end = Buffer.alloc(END_PAYLOAD_BYTES)
  end.writeBigUInt64LE(BigInt(frameCount), 0)
  end.writeBigUInt64LE(BigInt(dataBytes), 8)
  hash.digest().copy(end, 16)
  yield Buffer.concat([frameHeader(END, frameCount + 1, end), end])
}

/** Returns the size of `encodeSnapshotStream`'s output, without checksumming the data. */
export async function snapshotStreamBytes(header: SnapshotHeader, chunks: Chunks): Promise<number> {
  let bytes = 0
  for await (const around of encodeSnapshotStream(header, [])) bytes += around.length
  for await (const { length } of chunks) {
    bytes += length + Math.ceil(length / DATA_FRAME_BYTES_MAX) * FRAME_HEADER_BYTES
  }
  return bytes
}

function frameHeader(kind: number, number: number, payload: Uint8Array): Buffer {
  const header = Buffer.alloc(FRAME_HEADER_BYTES)
  header.writeUInt32LE(kind, 0)
  header.writeUInt32LE(payload.length, 4)
  header.writeUInt32LE(checksumOf(header, number, payload), 8)
  return header
}

function checksumOf(header: Buffer, number: number, payload: Uint8Array): number {
  return crc32(payload, crc32(header.subarray(0, 8), number >>> 0))
}

/** Decodes the end frame from a snapshot's last bytes, or returns undefined if it is invalid. */
export function decodeSnapshotEnd(bytes: Buffer): SnapshotEnd | undefined {
  if (bytes.length !== FRAME_HEADER_BYTES + END_PAYLOAD_BYTES) return undefined
  const payload = bytes.subarray(FRAME_HEADER_BYTES)
  if (bytes.readUInt32LE(0) !== END || bytes.readUInt32LE(4) !== END_PAYLOAD_BYTES) return undefined
  const end = readEnd(payload)
  const checksum = checksumOf(bytes.subarray(0, FRAME_HEADER_BYTES), end.frameCount + 1, payload)
  return checksum === bytes.readUInt32LE(8) ? end : undefined
}

/** Returns the size of a snapshot with this header and end frame. */
export function snapshotBytes(header: SnapshotHeader, end: SnapshotEnd): number {
  const headerBytes = 8 + encodeSnapshotMeta(header.meta).length
  const frames = (end.frameCount + 2) * FRAME_HEADER_BYTES
  return PREAMBLE_BYTES + frames + headerBytes + end.dataBytes + END_PAYLOAD_BYTES
}

function readEnd(payload: Buffer): SnapshotEnd {
  return {
    frameCount: Number(payload.readBigUInt64LE(0)),
    dataBytes: Number(payload.readBigUInt64LE(8)),
    digest: Buffer.from(payload.subarray(16)),
  }
}

/**
 * Accepts a stream in chunks of any size, and returns each frame's data once it is verified. It
 * buffers two frames. Throws SNAPSHOT_CORRUPT (details: offset in the stream, and `context`).
 */
export class SnapshotDecoder {
  readonly #context: Readonly<Record<string, unknown>>
  readonly #hash: Hash | undefined
  #header: SnapshotHeader | undefined
  /** This collects a preamble, frame header or payload that spans several chunks. */
  #partial: Buffer = Buffer.alloc(0)
  /** This holds the last one that was collected, which the caller may still be reading. */
  #collected: Buffer = Buffer.alloc(0)
  #buffered = 0
  /** The stream offset of the first byte in `#partial`. */
  #offset = 0
  #wanted = PREAMBLE_BYTES
  #state: 'preamble' | 'frame' | 'payload' | 'end' = 'preamble'
  #frame: Buffer = Buffer.alloc(FRAME_HEADER_BYTES)
  #frameNumber = 0
  #dataBytes = 0

  constructor(context: Readonly<Record<string, unknown>>, { skipsDigest }: DecodeOptions = {}) {
    this.#context = context
    this.#hash = skipsDigest === true ? undefined : createHash('sha256')
  }

  /** Set once its frame has been read. */
  get header(): SnapshotHeader | undefined {
    return this.#header
  }

  /** Returns verified data, which is valid until the next push or until `chunk` is overwritten. */
  push(chunk: Uint8Array): Uint8Array[] {
    const { data, rest } = this.pushUntilEnd(chunk)
    if (rest.length > 0) throw this.#corrupt('snapshot has trailing bytes')
    return data
  }

  /** Like `push`, but returns any bytes that follow the end of the stream as `rest`. */
  pushUntilEnd(chunk: Uint8Array): { readonly data: Uint8Array[]; readonly rest: Uint8Array } {
    const data: Uint8Array[] = []
    let rest = chunk
    while (rest.length > 0 && this.#state !== 'end') {
      const taken = rest.subarray(0, this.#wanted - this.#buffered)
      rest = rest.subarray(taken.length)
      const unit = this.#collect(taken)
      if (unit === undefined) break
      const verified = this.#accept(unit)
      this.#offset += unit.length
      if (verified !== undefined) data.push(verified)
    }
    return { data, rest }
  }

  /** Call this at the end of the stream. It throws if the stream is incomplete. */
  finish(): SnapshotHeader {
    if (this.#state !== 'end' || this.#header === undefined) {
      throw this.#corrupt('snapshot is truncated')
    }
    return this.#header
  }

  /** Returns the wanted bytes once all of them have arrived. */
  #collect(part: Uint8Array): Buffer | undefined {
    if (part.length === this.#wanted) return Buffer.from(part.buffer, part.byteOffset, part.length)
    if (this.#partial.length < this.#wanted) this.#partial = Buffer.allocUnsafeSlow(this.#wanted)
    this.#partial.set(part, this.#buffered)
    this.#buffered += part.length
    if (this.#buffered < this.#wanted) return undefined
    const unit = this.#partial.subarray(0, this.#wanted)
    ;[this.#partial, this.#collected] = [this.#collected, this.#partial]
    this.#buffered = 0
    return unit
  }

  #accept(unit: Buffer): Uint8Array | undefined {
    switch (this.#state) {
      case 'preamble':
        this.#acceptPreamble(unit)
        return undefined
      case 'frame':
        this.#acceptFrame(unit)
        return undefined
      case 'payload':
        return this.#acceptPayload(unit)
      case 'end':
        throw this.#corrupt('snapshot has trailing bytes')
      default:
        return unreachable(this.#state)
    }
  }

  #acceptPreamble(unit: Buffer): void {
    if (!unit.subarray(0, 8).equals(MAGIC)) throw this.#corrupt('not a snapshot')
    const formatVersion = unit.readUInt32LE(8)
    if (formatVersion > SNAPSHOT_FORMAT_VERSION) {
      throw new RaftbaseError('SNAPSHOT_REFUSED', 'snapshot was written by a newer version', {
        details: { ...this.#context, formatVersion, formatVersionMax: SNAPSHOT_FORMAT_VERSION },
      })
    }
    if (formatVersion === 0 || unit.readUInt32LE(12) !== 0) throw this.#corrupt('not a snapshot')
    this.#expect('frame', FRAME_HEADER_BYTES)
  }

  #acceptFrame(unit: Buffer): void {
    const kind = unit.readUInt32LE(0)
    const size = unit.readUInt32LE(4)
    const isFirst = this.#header === undefined
    // Reject an impossible length before buffering any of the payload.
    const possible = isFirst
      ? kind === HEADER && size > 8 && size <= HEADER_PAYLOAD_BYTES_MAX
      : (kind === DATA && size > 0 && size <= DATA_FRAME_BYTES_MAX) ||
        (kind === END && size === END_PAYLOAD_BYTES)
    if (!possible) throw this.#corrupt('snapshot frame does not validate')
    this.#frame = Buffer.from(unit)
    this.#expect('payload', size)
  }

  #acceptPayload(payload: Buffer): Uint8Array | undefined {
    const checksum = checksumOf(this.#frame, this.#frameNumber, payload)
    if (checksum !== this.#frame.readUInt32LE(8)) {
      throw this.#corrupt('snapshot frame does not validate')
    }
    this.#frameNumber++
    this.#expect('frame', FRAME_HEADER_BYTES)
    switch (this.#frame.readUInt32LE(0)) {
      case HEADER:
        this.#header = this.#decodeHeader(payload)
        return undefined
      case DATA:
        this.#hash?.update(payload)
        this.#dataBytes += payload.length
        return payload
      default:
        this.#acceptEnd(readEnd(payload))
        return undefined
    }
  }

  #decodeHeader(payload: Buffer): SnapshotHeader {
    try {
      const clusterId = payload.readBigUInt64LE(0).toString(16).padStart(16, '0')
      return { clusterId, meta: decodeSnapshotMeta(payload.subarray(8)) }
    } catch (error) {
      if (!isMalformed(error)) throw error
      throw this.#corrupt('snapshot header does not decode', error)
    }
  }

  #acceptEnd(end: SnapshotEnd): void {
    // Frame numbers: the header is 0, the end is the last.
    const dataFrames = this.#frameNumber - 2
    if (end.frameCount !== dataFrames || end.dataBytes !== this.#dataBytes) {
      throw this.#corrupt('snapshot has lost frames')
    }
    if (this.#hash !== undefined && !this.#hash.digest().equals(end.digest)) {
      throw this.#corrupt('snapshot digest differs')
    }
    this.#expect('end', 1)
  }

  #expect(state: 'frame' | 'payload' | 'end', bytes: number): void {
    this.#state = state
    this.#wanted = bytes
  }

  #corrupt(message: string, cause?: unknown): RaftbaseError {
    const details = { ...this.#context, offset: this.#offset }
    return new RaftbaseError('SNAPSHOT_CORRUPT', message, { details, cause })
  }
}
