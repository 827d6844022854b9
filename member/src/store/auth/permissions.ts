// Permissions on ranges of keys, and the check whether several of them together cover a range.
// Ranges follow etcd's convention: no end means the key alone, and the end 0x00 means every key
// from there on.

import { compareBytes, equalBytes } from '../../../../lib/bytes.ts'

export interface KeyRange {
  readonly key: Uint8Array
  readonly rangeEnd?: Uint8Array | undefined
}

/** The types are in the order of their numbers on the wire. */
export const PERMISSION_TYPES = ['read', 'write', 'readWrite'] as const

export interface Permission {
  readonly type: (typeof PERMISSION_TYPES)[number]
  readonly key: Uint8Array
  readonly rangeEnd: Uint8Array
}

/** The keys in [start, end). Without an end, the span has every key from `start` on. */
interface Span {
  readonly start: Uint8Array
  readonly end: Uint8Array | undefined
}

/** Returns true if the range has at least one key. */
export function isValidRange({ key, rangeEnd }: Permission): boolean {
  if (key.length === 0) return false
  return rangeEnd.length === 0 || isOpenEnd(rangeEnd) || compareBytes(key, rangeEnd) < 0
}

export function isSameRange(a: Omit<Permission, 'type'>, b: Omit<Permission, 'type'>): boolean {
  return equalBytes(a.key, b.key) && equalBytes(a.rangeEnd, b.rangeEnd)
}

/** The union of valid ranges. [a, c), [b, d) and the key d together cover [a, d\0). */
export class Coverage {
  /** Invariant: the spans are sorted, and no two of them touch. */
  readonly #spans: Span[] = []

  constructor(permissions: readonly Permission[]) {
    const spans = this.#spans
    for (const span of permissions.map(spanOf).toSorted((a, b) => compareBytes(a.start, b.start))) {
      const last = spans.at(-1)
      if (last === undefined || !reaches(last, span.start)) spans.push(span)
      else if (!reaches(last, span.end)) spans[spans.length - 1] = { ...last, end: span.end }
    }
  }

  /** For a range that ends before it begins, only its key is checked. */
  covers({ key, rangeEnd }: KeyRange): boolean {
    const span = this.#lastFrom(key)
    if (span === undefined) return false
    if (span.end === undefined) return true
    if (compareBytes(key, span.end) >= 0) return false
    return rangeEnd === undefined || (!isOpenEnd(rangeEnd) && reaches(span, rangeEnd))
  }

  /** The last span that starts at or before `key`. */
  #lastFrom(key: Uint8Array): Span | undefined {
    let [low, high] = [0, this.#spans.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compareBytes(this.#spans[middle]!.start, key) <= 0) low = middle + 1
      else high = middle
    }
    return this.#spans[low - 1]
  }
}

function spanOf({ key, rangeEnd }: Permission): Span {
  if (rangeEnd.length > 0) return { start: key, end: isOpenEnd(rangeEnd) ? undefined : rangeEnd }
  const end = new Uint8Array(key.length + 1)
  end.set(key)
  return { start: key, end }
}

/** Returns true if the span ends at `bound` or later. An undefined bound is after every key. */
function reaches({ end }: Span, bound: Uint8Array | undefined): boolean {
  return end === undefined || (bound !== undefined && compareBytes(bound, end) <= 0)
}

function isOpenEnd(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0
}
