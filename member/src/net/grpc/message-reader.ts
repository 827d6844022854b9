// Splits the bytes of a call into messages, however they are chunked. Each message has a one-byte
// compression flag, a four-byte length and then its body. The length is validated before any memory
// is allocated for the body.

import { Buffer } from 'node:buffer'
import type { ByteBudget, CallShare } from '../budget/byte-budget.ts'

/** The size of the prefix before every message, in both directions. */
export const PREFIX_BYTES = 5
/** A message gets all of its memory once this share of it has arrived. */
const TRUSTED_SHARE = 1 / 8

export type Unreadable =
  | { readonly reason: 'compressed' }
  | { readonly reason: 'noRoom' }
  | { readonly reason: 'tooLarge'; readonly bytes: number }

interface Receiver {
  readonly share?: CallShare | undefined
  message(bytes: Uint8Array): void
  /** Without this, a compressed message is unreadable. */
  compressed?(bytes: Uint8Array): void
}

export class MessageReader {
  readonly #receiver: Receiver
  readonly #budget: ByteBudget | undefined
  /**
   * The received part of an incomplete message. It grows with the bytes that arrive, not with the
   * declared length.
   */
  #memory = NOTHING
  #bytes = 0
  #isWithinBudget = true
  #isClosed = false

  constructor(receiver: Receiver, budget?: ByteBudget) {
    this.#receiver = receiver
    this.#budget = budget
  }

  /** The number of bytes received of an incomplete message. */
  get pendingBytes(): number {
    return this.#bytes
  }

  /**
   * Returns the reason if the call cannot be read any further. Messages may share the memory of
   * `chunk`.
   */
  push(chunk: Uint8Array, messageBytesMax: number): Unreadable | undefined {
    let rest = chunk
    while (rest.length > 0 && !this.#isClosed) {
      if (this.#bytes === 0 && rest.length >= PREFIX_BYTES) {
        const refusal = validatePrefix(rest, messageBytesMax, this.#receiver)
        if (refusal !== undefined) return refusal
        const end = PREFIX_BYTES + lengthOf(rest)
        if (rest.length >= end) {
          this.#deliver(rest, end)
          rest = rest.subarray(end)
          continue
        }
      }
      if (this.#bytes < PREFIX_BYTES) {
        rest = this.#keep(rest, PREFIX_BYTES)
        if (this.#bytes < PREFIX_BYTES) return undefined
        const refusal = validatePrefix(this.#memory, messageBytesMax, this.#receiver)
        if (refusal !== undefined) return refusal
      }
      const end = PREFIX_BYTES + lengthOf(this.#memory)
      rest = this.#keep(rest, end)
      if (this.#bytes < end) return this.#isWithinBudget ? undefined : { reason: 'noRoom' }
      const memory = this.#memory
      this.#release()
      this.#deliver(memory, end)
    }
    return undefined
  }

  /**
   * Stops reading and frees the buffer, because a client may leave a stream open long after its
   * call has ended.
   */
  close(): void {
    this.#isClosed = true
    this.#release()
  }

  #deliver(bytes: Uint8Array, end: number): void {
    const message = bytes.subarray(PREFIX_BYTES, end)
    if (bytes[0] === 0) this.#receiver.message(message)
    else this.#receiver.compressed!(message)
  }

  #release(): void {
    this.#budget?.hold(this.#memory.length, 0, this.#receiver.share)
    this.#memory = NOTHING
    this.#bytes = 0
  }

  /** Buffers bytes until `end` have been received, and returns the rest. */
  #keep(bytes: Uint8Array, end: number): Uint8Array {
    const taken = bytes.subarray(0, end - this.#bytes)
    const needed = this.#bytes + taken.length
    if (needed > this.#memory.length) {
      const larger = Buffer.allocUnsafe(needed >= end * TRUSTED_SHARE ? end : 2 * needed)
      larger.set(this.#memory.subarray(0, this.#bytes))
      const { share } = this.#receiver
      this.#isWithinBudget = this.#budget?.hold(this.#memory.length, larger.length, share) ?? true
      this.#memory = larger
    }
    this.#memory.set(taken, this.#bytes)
    this.#bytes = needed
    return bytes.subarray(taken.length)
  }
}

/**
 * Returns the message if `chunk` is exactly one readable message. Most requests arrive that way and
 * need no reader.
 */
export function loneMessage(chunk: Uint8Array, messageBytesMax: number): Uint8Array | undefined {
  const isWhole = chunk.length >= PREFIX_BYTES && chunk.length === PREFIX_BYTES + lengthOf(chunk)
  return isWhole && validatePrefix(chunk, messageBytesMax) === undefined
    ? chunk.subarray(PREFIX_BYTES)
    : undefined
}

const NOTHING = Buffer.alloc(0)

function validatePrefix(
  head: Uint8Array,
  messageBytesMax: number,
  receiver?: Receiver,
): Unreadable | undefined {
  const isReadable = head[0] === 0 || (head[0] === 1 && receiver?.compressed !== undefined)
  if (!isReadable) return { reason: 'compressed' }
  const bytes = lengthOf(head)
  return bytes > messageBytesMax ? { reason: 'tooLarge', bytes } : undefined
}

function lengthOf(head: Uint8Array): number {
  return ((head[1]! << 24) | (head[2]! << 16) | (head[3]! << 8) | head[4]!) >>> 0
}
