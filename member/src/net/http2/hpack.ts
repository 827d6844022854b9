// HPACK, the header compression of HTTP/2 (RFC 7541). The decoder is complete, including the
// dynamic table. A server writes only literals, and indexes of the few fields that it has added to
// the client's table. A client uses HeaderWriter, which indexes every field.

import { Buffer } from 'node:buffer'
import { decodeHuffman } from './huffman.ts'

export type Field = readonly [name: string, value: string]

/** A decoding error. It ends the connection, because the two dynamic tables no longer match. */
export class Unpackable extends Error {}

const STATIC: readonly Field[] = [
  [':authority', ''],
  [':method', 'GET'],
  [':method', 'POST'],
  [':path', '/'],
  [':path', '/index.html'],
  [':scheme', 'http'],
  [':scheme', 'https'],
  [':status', '200'],
  [':status', '204'],
  [':status', '206'],
  [':status', '304'],
  [':status', '400'],
  [':status', '404'],
  [':status', '500'],
  ['accept-charset', ''],
  ['accept-encoding', 'gzip, deflate'],
  ...`accept-language accept-ranges accept access-control-allow-origin age allow authorization cache-control content-disposition
  content-encoding content-language content-length content-location content-range content-type cookie date etag expect expires
  from host if-match if-modified-since if-none-match if-range if-unmodified-since last-modified link location max-forwards
  proxy-authenticate proxy-authorization range referer refresh retry-after server set-cookie strict-transport-security
  transfer-encoding user-agent vary via www-authenticate`
    .split(/\s+/)
    .map((name): Field => [name, '']),
]

/** The size of a table entry in addition to its name and value. */
const FIELD_OVERHEAD = 32
/** The default size of the dynamic table, which the server's settings do not change. */
export const TABLE_BYTES = 4096

const NO_BYTES = new Uint8Array(0)

export class HeaderReader {
  /** The dynamic table, newest entry first. */
  readonly #table: Field[] = []
  #tableBytes = 0
  #limitBytes = TABLE_BYTES
  #bytes: Uint8Array = NO_BYTES
  #at = 0
  /** The latest blocks and their fields, as long as decoding them again gives the same result. */
  readonly #cache: { readonly block: Uint8Array; readonly fields: readonly Field[] }[] = []
  readonly #cachedMax: number

  constructor(cachedMax = 1) {
    this.#cachedMax = cachedMax
  }

  /**
   * Returns undefined if the fields exceed `listBytesMax`, but still updates the table. Throws
   * Unpackable.
   */
  read(block: Uint8Array, listBytesMax: number): readonly Field[] | undefined {
    for (const cached of this.#cache) if (isSame(cached.block, block)) return cached.fields
    this.#bytes = block
    this.#at = 0
    if (this.#cache.length === this.#cachedMax) this.#cache.shift()
    const fields: Field[] = []
    let bytes = 0
    let isConstant = true
    while (this.#at < block.length) {
      const first = block[this.#at]!
      if (first >= 0x20 && first < 0x40) {
        if (fields.length > 0) throw new Unpackable('the size of the table changes within headers')
        this.#resize(this.#integer(5))
        isConstant = false
        continue
      }
      const field = first >= 0x80 ? this.#indexed(this.#integer(7)) : this.#literal(first)
      if (first >= 0x40 && first < 0x80) {
        this.#insert(field)
        isConstant = false
      }
      bytes += sizeOf(field)
      if (bytes <= listBytesMax) fields.push(field)
    }
    // The block is part of a whole read from the socket, which an idle connection must not keep.
    this.#bytes = NO_BYTES
    if (!isConstant) this.#cache.length = 0
    if (bytes > listBytesMax) return undefined
    if (isConstant) this.#cache.push({ block: new Uint8Array(block), fields })
    return fields
  }

  #literal(first: number): Field {
    const index = this.#integer(first >= 0x40 ? 6 : 4)
    const name = index === 0 ? this.#text() : this.#indexed(index)[0]
    return [name, this.#text()]
  }

  #indexed(index: number): Field {
    const field = STATIC[index - 1] ?? this.#table[index - 1 - STATIC.length]
    if (index === 0 || field === undefined) throw new Unpackable('no such field in the table')
    return field
  }

  #insert(field: Field): void {
    const bytes = sizeOf(field)
    this.#evict(this.#limitBytes - bytes)
    if (bytes > this.#limitBytes) return
    this.#table.unshift(field)
    this.#tableBytes += bytes
  }

  #resize(limitBytes: number): void {
    if (limitBytes > TABLE_BYTES) throw new Unpackable('the table is larger than was agreed')
    this.#limitBytes = limitBytes
    this.#evict(limitBytes)
  }

  #evict(bytesMax: number): void {
    while (this.#tableBytes > Math.max(0, bytesMax)) this.#tableBytes -= sizeOf(this.#table.pop()!)
  }

  #text(): string {
    const isHuffman = (this.#bytes[this.#at] ?? 0) >= 0x80
    const length = this.#integer(7)
    const end = this.#at + length
    if (end > this.#bytes.length) throw new Unpackable('headers are cut short')
    const part = this.#bytes.subarray(this.#at, end)
    this.#at = end
    if (!isHuffman) return Buffer.from(part.buffer, part.byteOffset, length).toString('latin1')
    const text = decodeHuffman(part)
    if (text === undefined) throw new Unpackable('invalid Huffman code in a header')
    return text
  }

  #integer(prefixBits: number): number {
    const max = (1 << prefixBits) - 1
    const first = this.#bytes[this.#at++]
    if (first === undefined) throw new Unpackable('headers are cut short')
    let value = first & max
    if (value < max) return value
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#bytes[this.#at++]
      if (byte === undefined) throw new Unpackable('headers are cut short')
      value += (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    throw new Unpackable('a number of the headers is too large')
  }
}

/** Encodes the blocks of one connection, which must be sent in the order of their encoding. */
export class HeaderWriter {
  /** The receiver's dynamic table, oldest entry first. */
  readonly #table: Field[] = []
  /** For each name and value in the table, the number of entries that were added before it. */
  readonly #serials = new Map<string, Map<string, number>>()
  #addedCount = 0
  #tableBytes = 0
  #limitBytes = TABLE_BYTES
  #owesLimit = false

  /** Follows the receiver's SETTINGS_HEADER_TABLE_SIZE. The table never grows again. */
  limit(bytes: number): void {
    if (bytes >= this.#limitBytes) return
    this.#limitBytes = bytes
    this.#owesLimit = true
    this.#evict(bytes)
  }

  write(fields: readonly Field[]): Uint8Array {
    const bytes: number[] = []
    if (this.#owesLimit) pushInteger(bytes, 0x20, 5, this.#limitBytes)
    this.#owesLimit = false
    for (const field of fields) {
      const serial = this.#serials.get(field[0])?.get(field[1])
      if (serial === undefined) {
        const kind = this.#maybeInsert(field) ? 0x40 : 0x00
        for (const byte of Buffer.concat(literal(kind, ...field))) bytes.push(byte)
      } else pushInteger(bytes, 0x80, 7, STATIC.length + this.#addedCount - serial)
    }
    return new Uint8Array(bytes)
  }

  /** A very large field stays out, because it would evict all others. */
  #maybeInsert(field: Field): boolean {
    const bytes = sizeOf(field)
    if (bytes > this.#limitBytes / 2) return false
    this.#evict(this.#limitBytes - bytes)
    const [name, value] = field
    const serials = this.#serials.get(name) ?? new Map<string, number>()
    this.#serials.set(name, serials.set(value, this.#addedCount++))
    this.#table.push(field)
    this.#tableBytes += bytes
    return true
  }

  #evict(bytesMax: number): void {
    while (this.#tableBytes > bytesMax) {
      const oldest = this.#table.shift()!
      this.#serials.get(oldest[0])!.delete(oldest[1])
      this.#tableBytes -= sizeOf(oldest)
    }
  }
}

/** Blocks are a few bytes long, which a loop compares faster than a call into the runtime. */
function isSame(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

function sizeOf([name, value]: Field): number {
  return name.length + value.length + FIELD_OVERHEAD
}

/** Encodes fields as literals without indexing. */
export function encodeLiterals(fields: readonly Field[]): Buffer {
  return Buffer.concat(fields.flatMap(([name, value]) => literal(0x00, name, value)))
}

/**
 * Encodes fields as literals that the client adds to its dynamic table. Their indexes are then 62
 * and up, the last field first.
 */
export function encodeWithIndexing(fields: readonly Field[]): Buffer {
  return Buffer.concat(fields.flatMap(([name, value]) => literal(0x40, name, value)))
}

/** The index of `:status 200` in the static table. */
export const STATUS_200 = 0x88
/** Sets the size of the dynamic table to zero. */
export const NO_TABLE = Buffer.of(0x20)
/** The encoded index of the first entry of the dynamic table. */
export const FIRST_DYNAMIC_INDEX = 0x80 + STATIC.length + 1

function literal(kind: number, name: string, value: string): readonly Buffer[] {
  return [Buffer.of(kind), text(name), text(value)]
}

function text(value: string): Buffer {
  const bytes = Buffer.from(value, 'latin1')
  return Buffer.concat([length(bytes.length), bytes])
}

function length(value: number): Buffer {
  const bytes: number[] = []
  pushInteger(bytes, 0x00, 7, value)
  return Buffer.from(bytes)
}

/** The first byte has `kind` in its high bits, and starts the value in its `prefixBits` low bits. */
function pushInteger(bytes: number[], kind: number, prefixBits: number, value: number): void {
  const max = (1 << prefixBits) - 1
  bytes.push(kind | Math.min(value, max))
  if (value < max) return
  let rest = value - max
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80)
  bytes.push(rest)
}
