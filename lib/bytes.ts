// Byte strings: comparison in unsigned lexicographic order, prefix ends, hex.

import { Buffer } from 'node:buffer'

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0)

/**
 * Returns a negative number, zero or a positive number if `a` sorts before, equal to or after `b`
 * in unsigned lexicographic order.
 */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  return Buffer.compare(a, b)
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && Buffer.compare(a, b) === 0
}

/**
 * Returns the end of the range of keys that start with `prefix`. If the range is unbounded, it
 * returns the single byte 0x00, which means "to the end".
 */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  for (let i = prefix.length - 1; i >= 0; i--) {
    const byte = prefix[i]!
    if (byte < 0xff) {
      // `slice` would share the memory if `prefix` is a Buffer.
      const end = Uint8Array.from(prefix.subarray(0, i + 1))
      end[i] = byte + 1
      return end
    }
  }
  return new Uint8Array(1)
}

/** Returns a Buffer over the same memory, without copying. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
