// Reads and compares encoded states in slices, without I/O. Digests also differ when only the
// sharing of objects does, for example if `apply` stores a constant of its module and one replica
// has a copy of that from a snapshot. So a differing digest counts only if the values differ too.

import { isDeepStrictEqual, types } from 'node:util'
import { StateDecoder } from './state-codec/state-codec.ts'
import type { Head } from './layout.ts'

const SLICE_BYTES = 64 * 1024
const SLICE_ITEMS = 1000

export interface EncodedState extends Pick<Head, 'bytes' | 'stateBytes'> {
  readonly pieces: readonly Uint8Array[]
}

/** Decodes the state itself, or the version, time and timers that follow it. */
export function* decodePart(
  { pieces, bytes, stateBytes }: EncodedState,
  part: 'state' | 'extras',
): Generator<void, unknown> {
  const [from, to] = part === 'state' ? [0, stateBytes] : [stateBytes, bytes]
  const decoder = new StateDecoder()
  let offset = 0
  for (const piece of pieces) {
    const end = Math.min(piece.length, to - offset)
    for (let at = Math.max(0, from - offset); at < end; at += SLICE_BYTES) {
      decoder.push(piece.subarray(at, Math.min(end, at + SLICE_BYTES)))
      yield
    }
    offset += piece.length
  }
  return decoder.finish()
}

/** The order of keys and items counts, because `apply` can see it. */
export function* haveSameValues(left: EncodedState, right: EncodedState): Generator<void, boolean> {
  const roots: Iterator<unknown>[] = []
  for (const side of [left, right]) {
    roots.push([yield* decodePart(side, 'state'), yield* decodePart(side, 'extras')].values())
  }
  const stack = [roots]
  const compared = new Map<object, Set<object>>()
  for (let count = 1; stack.length > 0; count++) {
    if (count % SLICE_ITEMS === 0) yield
    const [first, second] = stack.at(-1)!.map((items) => items.next())
    if (first!.done !== second!.done) return false
    const [a, b]: unknown[] = [first!.value, second!.value]
    if (first!.done === true) stack.pop()
    else if (!isContainer(a) || !isContainer(b)) {
      if (!isDeepStrictEqual(a, b)) return false
    } else if (compared.get(a)?.has(b) !== true) {
      if (Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return false
      compared.set(a, (compared.get(a) ?? new Set<object>()).add(b))
      stack.push([itemsOf(a), itemsOf(b)])
    }
  }
  return true
}

function isContainer(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  return !types.isDate(value) && !ArrayBuffer.isView(value) && !types.isAnyArrayBuffer(value)
}

function* itemsOf(container: object): Generator {
  if (Array.isArray(container) || types.isSet(container)) yield* container
  else
    for (const pair of types.isMap(container) ? container : Object.entries(container)) yield* pair
}
