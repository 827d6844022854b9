// Reads a range of keys in pages, and walks two ranges side by side. Each range holds at most two
// pages in memory.

import { Buffer } from 'node:buffer'
import { compareBytes } from '../../../../lib/bytes.ts'
import type { KeyValue } from '../../wire/mvcc.gen.ts'

/** etcd limits a page by keys only, so the size of each page sets the limit of the next. */
const PAGE_BYTES = 4 * 1024 * 1024
const PAGE_KEYS_FIRST = 32
const PAGE_KEYS_MAX = 5000

export interface Entry extends KeyValue {
  /** This is 0 for none. It is undefined if it was not read, or if the key changed meanwhile. */
  readonly deadlineMs?: number | undefined
  /** This is the class of a key that may be evicted, or 0. It is undefined with `deadlineMs`. */
  readonly disposable?: number | undefined
}

export type Pages = AsyncGenerator<readonly Entry[], void>

/** The same key on both sides; one of them may lack it. */
export interface Pair {
  readonly key: Uint8Array
  readonly source: Entry | undefined
  readonly target: Entry | undefined
}

/** Returns the first key that sorts after `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Uint8Array.of(0)])
}

/** Yields pages in key order, and reads the next one while the caller works on this one. */
export async function* readPages(
  firstKey: Uint8Array,
  read: (key: Uint8Array, limit: number) => Promise<{ kvs: readonly Entry[]; more: boolean }>,
): Pages {
  let next = read(firstKey, PAGE_KEYS_FIRST)
  for (;;) {
    const { kvs, more } = await next
    if (more) next = read(keyAfter(kvs.at(-1)!.key), nextLimit(kvs))
    // A failure is thrown where the page is awaited. A caller that stops earlier ignores it.
    next.catch(() => undefined)
    yield kvs
    if (!more) return
  }
}

function nextLimit(page: readonly Entry[]): number {
  const bytes = page.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
  const fitting = Math.floor((page.length * PAGE_BYTES) / bytes)
  return Math.max(1, Math.min(fitting, 4 * page.length, PAGE_KEYS_MAX))
}

/** Yields every key of either range once, in key order. */
export async function* pairPages(
  pages: Readonly<Record<'source' | 'target', Pages>>,
): AsyncGenerator<readonly Pair[], void> {
  const source = new Cursor(pages.source)
  const target = new Cursor(pages.target)
  for (;;) {
    await Promise.all([source.fill(), target.fill()])
    if (source.head === undefined && target.head === undefined) return
    const pairs: Pair[] = []
    while (source.isFilled && target.isFilled) {
      const pair = takeFirst(source, target)
      if (pair === undefined) break
      pairs.push(pair)
    }
    yield pairs
  }
}

function takeFirst(source: Cursor, target: Cursor): Pair | undefined {
  const [left, right] = [source.head, target.head]
  if (left === undefined && right === undefined) return undefined
  const order =
    left === undefined ? 1 : right === undefined ? -1 : compareBytes(left.key, right.key)
  return {
    key: (order <= 0 ? left : right)!.key,
    source: order <= 0 ? source.take() : undefined,
    target: order >= 0 ? target.take() : undefined,
  }
}

class Cursor {
  readonly #pages: Pages
  #page: readonly Entry[] = []
  #at = 0
  #isAtEnd = false

  constructor(pages: Pages) {
    this.#pages = pages
  }

  /** True if `head` is the next key, or if no key is left. */
  get isFilled(): boolean {
    return this.#isAtEnd || this.#at < this.#page.length
  }

  get head(): Entry | undefined {
    return this.#page[this.#at]
  }

  take(): Entry | undefined {
    return this.#page[this.#at++]
  }

  async fill(): Promise<void> {
    while (!this.isFilled) {
      const next = await this.#pages.next()
      this.#isAtEnd = next.done === true
      this.#page = next.value ?? []
      this.#at = 0
    }
  }
}
