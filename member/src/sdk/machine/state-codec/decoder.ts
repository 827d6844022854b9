// Reads a state in the form that format.ts describes. It notices bytes that are malformed or
// incomplete; noticing a changed value takes the digest, which the caller keeps.

import { Buffer } from 'node:buffer'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { Builder } from './builder.ts'
import { BLOCK_BYTES_MAX, FORMAT_VERSION, HEADER_BYTES, NAMES_MAX, TAG } from './format.ts'
import { BINARY_KINDS, CONTAINER_KINDS, type Primitive, RESTRICTIONS } from './kinds.ts'

/** Both methods throw SNAPSHOT_CORRUPT. */
export class StateDecoder {
  readonly #builder = new Builder()
  readonly #names: string[] = []
  /** The beginning of a block whose end has not arrived. */
  #rest: Buffer = Buffer.alloc(0)
  #block = this.#rest
  #offset = 0
  #textSoFar = ''
  /** The part of the latest binary data that is still to be filled. */
  #unfilled: Uint8Array = this.#rest

  /** Takes pieces that are cut anywhere, and keeps no reference to them. */
  push(piece: Uint8Array): void {
    this.#rest = Buffer.concat([this.#rest, piece])
    try {
      while (this.#maybeNextBlock()) {
        while (this.#offset < this.#block.length) this.#item()
      }
    } catch (error) {
      throw corrupt(error)
    }
  }

  finish(): unknown {
    try {
      const missing = this.#rest.length + this.#unfilled.length + this.#textSoFar.length
      if (missing > 0) throw new RangeError('it ends early')
      return this.#builder.finish()
    } catch (error) {
      throw corrupt(error)
    }
  }

  #maybeNextBlock(): boolean {
    const rest = this.#rest
    if (rest.length < HEADER_BYTES) return false
    if (rest[0] !== FORMAT_VERSION) throw new RangeError(`it has the unknown format ${rest[0]}`)
    const end = HEADER_BYTES + rest.readUInt32LE(1)
    if (end > BLOCK_BYTES_MAX) throw new RangeError('a block is too long')
    if (end > rest.length) return false
    this.#block = rest.subarray(HEADER_BYTES, end)
    this.#rest = rest.subarray(end)
    this.#offset = 0
    return true
  }

  #item(): void {
    const builder = this.#builder
    const tag = this.#byte()
    if (tag !== TAG.binaryPart && this.#unfilled.length > 0) throw new RangeError('it lacks bytes')
    switch (tag) {
      case TAG.container:
        builder.container(this.#oneOf(CONTAINER_KINDS), this.#count())
        break
      case TAG.knownName:
        builder.name(this.#oneOf(this.#names))
        break
      case TAG.newName:
        if (this.#names.length === NAMES_MAX) this.#names.length = 0
        this.#names.push(this.#text(this.#byte()))
        builder.name(this.#names.at(-1)!)
        break
      case TAG.textPart:
        this.#textSoFar = this.#text(this.#byte())
        break
      case TAG.holes:
        builder.holes(this.#count())
        break
      case TAG.date:
        builder.date(this.#number(this.#byte()))
        break
      case TAG.binary:
        this.#unfilled = builder.allocate(this.#oneOf(BINARY_KINDS), this.#count())
        break
      case TAG.binaryPart: {
        const start = this.#skip(this.#count())
        this.#unfilled.set(this.#block.subarray(start, this.#offset))
        this.#unfilled = this.#unfilled.subarray(this.#offset - start)
        break
      }
      case TAG.reference:
        builder.reference(this.#count())
        break
      case TAG.restrict:
        builder.restrict(this.#oneOf(RESTRICTIONS))
        break
      default:
        builder.primitive(this.#primitive(tag))
    }
  }

  #primitive(tag: number): Primitive {
    if (tag === TAG.utf8 || tag === TAG.utf16) return this.#text(tag)
    if (tag === TAG.true || tag === TAG.false) return tag === TAG.true
    if (tag === TAG.undefined) return undefined
    if (tag === TAG.null) return null
    if (tag !== TAG.bigint) return this.#number(tag)
    const digits = this.#text(this.#byte())
    return digits.startsWith('-') ? -BigInt(`0x${digits.slice(1)}`) : BigInt(`0x${digits}`)
  }

  #number(tag: number): number {
    if (tag === TAG.integer) return this.#count()
    if (tag === TAG.negativeInteger) return -this.#count()
    if (tag === TAG.float64) return this.#block.readDoubleLE(this.#skip(8))
    if (tag === TAG.nan) return NaN
    throw new RangeError(`it has the unexpected tag ${tag}`)
  }

  /** The result begins with the parts that came before this item. */
  #text(tag: number): string {
    if (tag !== TAG.utf8 && tag !== TAG.utf16) throw new RangeError('it lacks a text')
    const start = this.#skip(this.#count())
    const encoding = tag === TAG.utf8 ? 'utf8' : 'utf16le'
    const text = this.#textSoFar + this.#block.toString(encoding, start, this.#offset)
    this.#textSoFar = ''
    return text
  }

  #oneOf<T>(list: readonly T[]): T {
    const found = list[this.#count()]
    if (found === undefined) throw new RangeError('it has an unknown kind or name')
    return found
  }

  #count(): number {
    let count = 0
    for (let factor = 1; factor <= Number.MAX_SAFE_INTEGER; factor *= 0x80) {
      const byte = this.#byte()
      count += (byte & 0x7f) * factor
      if (byte < 0x80) return count
    }
    throw new RangeError('a count is too large')
  }

  #byte(): number {
    return this.#block[this.#skip(1)]!
  }

  /** Returns the offset of the skipped bytes. */
  #skip(count: number): number {
    const start = this.#offset
    this.#offset += count
    if (this.#offset > this.#block.length) throw new RangeError('an item exceeds its block')
    return start
  }
}

function corrupt(cause: unknown): RaftbaseError {
  const message = `the stored state cannot be read: ${(cause as Error).message}`
  return new RaftbaseError('SNAPSHOT_CORRUPT', message, { cause })
}
