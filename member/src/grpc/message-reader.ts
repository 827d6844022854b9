// Takes the messages of a call out of its bytes, however these were cut: each has a byte that says whether it is compressed,
// four with its length, and then itself. A length is judged before anything is kept for it.

import { Buffer } from 'node:buffer'
import type { ByteBudget, CallShare } from '../budget/byte-budget.ts'

/** In front of every message, here and in what we send. */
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
  /** The beginning of a message, if one is incomplete. Grows with what has come, not with what was announced. */
  #memory = NOTHING
  #bytes = 0
  #isWithinBudget = true
  #isClosed = false

  constructor(receiver: Receiver, budget?: ByteBudget) {
    this.#receiver = receiver
    this.#budget = budget
  }

  /** Bytes of a message that is not complete. */
  get pendingBytes(): number {
    return this.#bytes
  }

  /** Returns why nothing more can be read, if so. Messages may share the memory of `chunk`. */
  push(chunk: Uint8Array, messageBytesMax: number): Unreadable | undefined {
    let rest = chunk
    while (rest.length > 0 && !this.#isClosed) {
      if (this.#bytes === 0 && rest.length >= PREFIX_BYTES) {
        const refusal = judge(rest, messageBytesMax, this.#receiver)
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
        const refusal = judge(this.#memory, messageBytesMax, this.#receiver)
        if (refusal !== undefined) return refusal
      }
      const end = PREFIX_BYTES + lengthOf(this.#memory)
      rest = this.#keep(rest, end)
      if (this.#bytes < end) return this.#isWithinBudget ? undefined : { reason: 'noRoom' }
      const memory = this.#memory
      this.#letGo()
      this.#deliver(memory, end)
    }
    return undefined
  }

  /** Reads no more, and keeps nothing: a client may leave a call open long after its end. */
  close(): void {
    this.#isClosed = true
    this.#letGo()
  }

  #deliver(bytes: Uint8Array, end: number): void {
    const message = bytes.subarray(PREFIX_BYTES, end)
    if (bytes[0] === 0) this.#receiver.message(message)
    else this.#receiver.compressed!(message)
  }

  #letGo(): void {
    this.#budget?.hold(this.#memory.length, 0, this.#receiver.share)
    this.#memory = NOTHING
    this.#bytes = 0
  }

  /** Takes bytes until there are `end`; returns the others. */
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

/** The message, if `chunk` is exactly one that can be read. Most requests come so, and need no reader. */
export function loneMessage(chunk: Uint8Array, messageBytesMax: number): Uint8Array | undefined {
  const isWhole = chunk.length >= PREFIX_BYTES && chunk.length === PREFIX_BYTES + lengthOf(chunk)
  return isWhole && judge(chunk, messageBytesMax) === undefined
    ? chunk.subarray(PREFIX_BYTES)
    : undefined
}

const NOTHING = Buffer.alloc(0)

function judge(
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
