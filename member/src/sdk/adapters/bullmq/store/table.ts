// The part of one table that a program has in memory: single rows, and all rows at either end.
// Keys are printable ASCII, so that JavaScript and the cluster sort them alike.

import { SortedKeys } from './sorted-keys.ts'

export type Row<T = unknown> = readonly [key: string, value: T]

/** This sorts after every key. */
const END = '\x7f'

export interface Scan {
  readonly limit: number
  readonly reverse?: boolean | undefined
  /** The scan skips this many rows. */
  readonly offset?: number | undefined
  /** A forward scan begins after this key. */
  readonly after?: string | undefined
}

export class Table {
  readonly name: string
  /** A row that is known to be absent is null. */
  readonly #rows = new Map<string, unknown>()
  /** The keys of the present rows. Only a table that has been scanned keeps them. */
  #sorted: SortedKeys | undefined
  /** Every row up to `head` is in memory, and so is every row from `tail` on. */
  head = ''
  tail = END
  /** The number of the view's last load into this table. */
  lastLoad = 0

  constructor(name: string) {
    this.name = name
  }

  get isComplete(): boolean {
    return this.head >= this.tail
  }

  /** Returns null if the row is absent, and undefined if that is not known. */
  get(key: string): unknown {
    const value = this.#rows.get(key)
    return value === undefined && this.#covers(key) ? null : value
  }

  set(key: string, value: unknown): void {
    if (this.#sorted !== undefined && isPresent(value) !== isPresent(this.#rows.get(key))) {
      this.#sorted[isPresent(value) ? 'add' : 'delete'](key)
    }
    if (value === undefined) this.#rows.delete(key)
    else this.#rows.set(key, value)
  }

  /** Adds a row from the checkpoint, unless the journal has a newer value. */
  fill(key: string, value: unknown): void {
    if (this.get(key) === undefined) this.set(key, value)
  }

  /** Records that every row from one end up to `key` has been filled, or else the whole table. */
  extend(end: 'head' | 'tail', key: string | undefined): void {
    if (key === undefined) this.head = END
    else if (end === 'head' ? key > this.head : key < this.tail) this[end] = key
  }

  /** Returns the values in memory, in no order. That is much quicker than a scan. */
  values(): unknown[] {
    return [...this.#rows.values()].filter(isPresent)
  }

  /** Returns the rows as far as they are in memory, and the number that must be loaded for the rest. */
  scan({ limit, reverse = false, offset = 0, after }: Scan): { rows: Row[]; missingCount: number } {
    this.#sorted ??= new SortedKeys(
      [...this.#rows.keys()].filter((key) => this.#rows.get(key) !== null),
    )
    const sorted = this.#sorted
    const { size } = sorted
    let knownCount = size
    if (!this.isComplete) {
      knownCount = reverse
        ? size - sorted.countBefore(this.tail)
        : sorted.countBefore(`${this.head}\0`)
    }
    const low = offset + (after === undefined ? 0 : sorted.countBefore(`${after}\0`))
    const high = Math.min(low + limit, knownCount)
    const keys = reverse
      ? sorted.slice(size - high, size - low).toReversed()
      : sorted.slice(low, high)
    return {
      rows: keys.map((key) => [key, this.#rows.get(key)]),
      missingCount: this.isComplete ? 0 : low + limit - high,
    }
  }

  #covers(key: string): boolean {
    return (this.head !== '' && key <= this.head) || key >= this.tail
  }
}

function isPresent(value: unknown): boolean {
  return value !== undefined && value !== null
}

/** Encodes any text as a part of a key. */
export function textKey(text: string): string {
  return text.replaceAll(/[^ -$&-.0-~]/g, (unit) => `%${unit.charCodeAt(0).toString(16)};`)
}

/** Encodes a number so that keys sort by it. A letter gives the count of digits: 42 is `b42`. */
export function numberKey(value: number): string {
  const digits = String(Math.min(Math.max(0, Math.floor(value) || 0), Number.MAX_SAFE_INTEGER))
  return String.fromCharCode(96 + digits.length) + digits
}

/** Returns the number with which a key begins. */
export function numberOf(key: string): number {
  return Number.parseInt(key.slice(1), 10)
}
