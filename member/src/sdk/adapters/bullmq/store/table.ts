// The part of one table that a program has in memory: single rows, and all rows at either end.
// Keys are printable ASCII, so that JavaScript and the cluster sort them alike.

export type Row<T = unknown> = readonly [key: string, value: T]

/** This sorts after every key. */
const END = '\x7f'

export interface Scan {
  readonly limit: number
  readonly reverse?: boolean | undefined
}

export class Table {
  readonly name: string
  /** A row that is known to be absent is null. */
  readonly #rows = new Map<string, unknown>()
  /** The keys of the present rows. Only a table that has been scanned keeps them. */
  #sorted: string[] | undefined
  /** Every row up to `head` is in memory, and so is every row from `tail` on. */
  head = ''
  tail = END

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
    if (value === undefined) this.#rows.delete(key)
    else this.#rows.set(key, value)
    if (this.#sorted === undefined) return
    const index = this.#indexOf(key)
    const isPresent = value !== undefined && value !== null
    if (isPresent === (this.#sorted[index] === key)) return
    if (isPresent) this.#sorted.splice(index, 0, key)
    else this.#sorted.splice(index, 1)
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

  /** Returns the rows at one end, as far as they are in memory. */
  scan({ limit, reverse = false }: Scan): Row[] {
    const keys = this.#keys
    const rows: Row[] = []
    for (let i = 0; i < limit && i < keys.length; i++) {
      const key = keys[reverse ? keys.length - 1 - i : i]!
      if (!this.isComplete && (reverse ? key < this.tail : key > this.head)) break
      rows.push([key, this.#rows.get(key)])
    }
    return rows
  }

  get #keys(): readonly string[] {
    this.#sorted ??= [...this.#rows.keys()].filter((key) => this.#rows.get(key) !== null).toSorted()
    return this.#sorted
  }

  #covers(key: string): boolean {
    return (this.head !== '' && key <= this.head) || key >= this.tail
  }

  /** Counts the present keys that sort before `key`. */
  #indexOf(key: string): number {
    const keys = this.#keys
    let [low, high] = [0, keys.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (keys[middle]! < key) low = middle + 1
      else high = middle
    }
    return low
  }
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
