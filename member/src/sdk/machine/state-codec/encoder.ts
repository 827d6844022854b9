// Writes a state in the form that format.ts describes, one block at a time.

import { Buffer } from 'node:buffer'
import {
  BLOCK_BYTES,
  BLOCK_BYTES_MAX,
  BLOCK_ITEMS,
  FORMAT_VERSION,
  HEADER_BYTES,
  NAME_LENGTH_MAX,
  NAMES_MAX,
  PART_LENGTH,
  TAG,
} from './format.ts'
import {
  BINARY_KINDS,
  type BinaryKind,
  CONTAINER_KINDS,
  type ContainerKind,
  type Primitive,
  type Restriction,
  RESTRICTIONS,
} from './kinds.ts'
import { type Visitor, Walker } from './walker.ts'

/** Up to this length a loop copies ASCII faster than a call into the runtime does. */
const SHORT_TEXT_MAX = 32

/**
 * Yields canonical bytes in pieces of up to about 64 KiB, which the caller owns. The state must not
 * change until the last piece. Throws INVALID_ARGUMENT with `details.path`.
 *
 * The work for a piece is bounded, with one exception: JavaScript can list the keys of a plain
 * object only all at once. A large collection therefore belongs in a Map.
 */
export function* encodeState(state: unknown, rootName: string): Generator<Uint8Array> {
  const writer = new BlockWriter()
  const walker = new Walker(state, rootName, writer)
  for (;;) {
    const block = writer.nextBlock(walker)
    if (block === undefined) return
    yield block
  }
}

class BlockWriter implements Visitor {
  readonly #names = new Map<string, number>()
  /** It starts small, because most commands and many states are. */
  #bytes = Buffer.allocUnsafe(256)
  #length = 0
  /** Each step writes one more part of a long text or of binary data. */
  #parts: Iterator<void> | undefined

  nextBlock(walker: Walker): Uint8Array | undefined {
    this.#length = HEADER_BYTES
    for (let items = 0; items < BLOCK_ITEMS && this.#length < BLOCK_BYTES; items++) {
      if (this.#parts === undefined) {
        if (!walker.step()) break
      } else if (this.#parts.next().done === true) this.#parts = undefined
    }
    if (this.#length === HEADER_BYTES) return undefined
    this.#bytes[0] = FORMAT_VERSION
    this.#bytes.writeUInt32LE(this.#length - HEADER_BYTES, 1)
    return Buffer.from(this.#bytes.subarray(0, this.#length))
  }

  primitive(value: Primitive): void {
    if (typeof value === 'string') this.#anyText(value)
    else if (typeof value === 'number') this.#number(value)
    else if (typeof value === 'bigint') this.#anyText(value.toString(16), TAG.bigint)
    else if (typeof value === 'boolean') this.#byte(value ? TAG.true : TAG.false)
    else this.#byte(value === null ? TAG.null : TAG.undefined)
  }

  name(name: string): void {
    if (name.length > NAME_LENGTH_MAX) return this.#anyText(name)
    const id = this.#names.get(name)
    if (id !== undefined) return this.#counted(TAG.knownName, id)
    if (this.#names.size === NAMES_MAX) this.#names.clear()
    this.#names.set(name, this.#names.size)
    return this.#text(name, TAG.newName)
  }

  container(kind: ContainerKind, count: number): void {
    this.#byte(TAG.container)
    this.#counted(CONTAINER_KINDS.indexOf(kind), count)
  }

  holes(count: number): void {
    this.#counted(TAG.holes, count)
  }

  date(timeMs: number): void {
    this.#byte(TAG.date)
    this.#number(timeMs)
  }

  binary(kind: BinaryKind, bytes: Uint8Array): void {
    this.#byte(TAG.binary)
    this.#counted(BINARY_KINDS.indexOf(kind), bytes.length)
    this.#parts = this.#binaryParts(kind, bytes)
  }

  reference(id: number): void {
    this.#counted(TAG.reference, id)
  }

  restrict(restriction: Restriction): void {
    this.#counted(TAG.restrict, RESTRICTIONS.indexOf(restriction))
  }

  #number(value: number): void {
    if (Number.isSafeInteger(value) && !Object.is(value, -0)) {
      this.#counted(value < 0 ? TAG.negativeInteger : TAG.integer, Math.abs(value))
    } else if (Number.isNaN(value)) this.#byte(TAG.nan)
    else {
      this.#byte(TAG.float64)
      this.#reserve(8)
      this.#length = this.#bytes.writeDoubleLE(value, this.#length)
    }
  }

  #anyText(text: string, prefix?: number): void {
    if (text.length <= PART_LENGTH) this.#text(text, prefix)
    else this.#parts = this.#textParts(text, prefix)
  }

  *#textParts(text: string, lastPrefix: number | undefined): Generator<void> {
    for (let start = 0; start < text.length; start += PART_LENGTH) {
      const end = start + PART_LENGTH
      this.#text(text.slice(start, end), end < text.length ? TAG.textPart : lastPrefix)
      yield
    }
  }

  *#binaryParts(kind: BinaryKind, bytes: Uint8Array): Generator<void> {
    for (let start = 0; start < bytes.length; start += PART_LENGTH) {
      const part = bytes.subarray(start, start + PART_LENGTH)
      this.#counted(TAG.binaryPart, part.length)
      this.#reserve(part.length)
      const copy = this.#bytes.subarray(this.#length, this.#length + part.length)
      copy.set(part)
      canonicalizeNaNs(kind, copy)
      this.#length += part.length
      yield
    }
  }

  #text(text: string, prefix: number | undefined): void {
    if (prefix !== undefined) this.#byte(prefix)
    if (text.length <= SHORT_TEXT_MAX && this.#maybeAscii(text)) return
    const encoding = text.isWellFormed() ? 'utf8' : 'utf16le'
    const length = Buffer.byteLength(text, encoding)
    this.#counted(encoding === 'utf8' ? TAG.utf8 : TAG.utf16, length)
    this.#reserve(length)
    this.#length += this.#bytes.write(text, this.#length, encoding)
  }

  #maybeAscii(text: string): boolean {
    this.#reserve(2 + text.length)
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i)
      if (code > 0x7f) return false
      this.#bytes[this.#length + 2 + i] = code
    }
    this.#counted(TAG.utf8, text.length)
    this.#length += text.length
    return true
  }

  #counted(tag: number, count: number): void {
    this.#byte(tag)
    let rest = count
    for (; rest > 0x7f; rest = Math.floor(rest / 0x80)) this.#byte((rest & 0x7f) | 0x80)
    this.#byte(rest)
  }

  #byte(value: number): void {
    this.#reserve(1)
    this.#bytes[this.#length++] = value
  }

  #reserve(count: number): void {
    const needed = this.#length + count
    if (needed <= this.#bytes.length) return
    const larger = Buffer.allocUnsafe(Math.min(2 * needed, BLOCK_BYTES_MAX))
    larger.set(this.#bytes)
    this.#bytes = larger
  }
}

/** The same computation leaves a NaN with different bits on x64 and on arm64. */
function canonicalizeNaNs(kind: BinaryKind, bytes: Buffer): void {
  if (kind === 'Float32Array') {
    for (let at = 0; at < bytes.length; at += 4) {
      if (Number.isNaN(bytes.readFloatLE(at))) bytes.writeUInt32LE(0x7fc0_0000, at)
    }
  } else if (kind === 'Float64Array') {
    for (let at = 0; at < bytes.length; at += 8) {
      if (Number.isNaN(bytes.readDoubleLE(at))) bytes.writeBigUInt64LE(0x7ff8n << 48n, at)
    }
  }
}
