// Splits the body of a request into consecutive JSON objects, as they arrive.

import { Buffer } from 'node:buffer'

const QUOTE = 0x22
const BACKSLASH = 0x5c
const OPENING = new Set([0x7b, 0x5b])
const CLOSING = new Set([0x7d, 0x5d])
const SPACES = new Set([0x20, 0x09, 0x0a, 0x0d])

export class JsonStream {
  readonly #bytesMax: number
  #pending: Buffer[] = []
  #pendingBytes = 0
  #depth = 0
  #isInText = false
  #isEscaped = false

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** True if the last object is incomplete. */
  get isWithin(): boolean {
    return this.#pendingBytes > 0
  }

  /** The bytes received of the incomplete object. */
  get pendingBytes(): number {
    return this.#pendingBytes
  }

  /** True if the incomplete object exceeds the size limit. */
  get isTooLong(): boolean {
    return this.#pendingBytes > this.#bytesMax
  }

  /**
   * Returns the objects that end in `chunk`. Other input is returned too, as text that the parser
   * will refuse.
   */
  push(chunk: Buffer): string[] {
    const objects: string[] = []
    let start = this.isWithin ? 0 : this.#skipSpaces(chunk, 0)
    for (let i = start; i < chunk.length; i++) {
      if (!this.#endsAt(chunk[i]!)) continue
      objects.push(this.#take(chunk.subarray(start, i + 1)))
      start = this.#skipSpaces(chunk, i + 1)
      i = start - 1
    }
    if (start < chunk.length) {
      this.#pending.push(chunk.subarray(start))
      this.#pendingBytes += chunk.length - start
    }
    return objects
  }

  /** Returns the incomplete text that is left at the end of the body. */
  rest(): string {
    return this.#take(Buffer.alloc(0))
  }

  /** Discards the incomplete object. */
  clear(): void {
    this.#pending = []
    this.#pendingBytes = 0
    this.#depth = 0
  }

  #endsAt(byte: number): boolean {
    if (this.#isInText) {
      if (this.#isEscaped) this.#isEscaped = false
      else if (byte === BACKSLASH) this.#isEscaped = true
      else if (byte === QUOTE) this.#isInText = false
      return false
    }
    if (byte === QUOTE) this.#isInText = true
    else if (OPENING.has(byte)) this.#depth++
    else if (CLOSING.has(byte)) this.#depth--
    else return false
    return !this.#isInText && this.#depth <= 0
  }

  #take(last: Buffer): string {
    const text = Buffer.concat([...this.#pending, last]).toString('utf8')
    this.clear()
    return text
  }

  #skipSpaces(chunk: Buffer, from: number): number {
    let at = from
    while (at < chunk.length && SPACES.has(chunk[at]!)) at++
    return at
  }
}
