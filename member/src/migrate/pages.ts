// Reads the keys of a cluster in pages, and walks the keys of two clusters side by side. Each side holds two pages at most.

import { Buffer } from 'node:buffer'
import { compareBytes, equalBytes } from '../../../lib/bytes.ts'
import { RANGE } from '../client/methods.ts'
import { newRangeRequest, type RangeRequest, type RangeResponse } from '../wire/kv.gen.ts'
import type { KeyValue } from '../wire/mvcc.gen.ts'
import { ALL_KEYS, isBookkeeping, mustBeCopyable, OWNER_KEY } from './keys.ts'
import type { Side } from './side.ts'

/** etcd limits a page by keys only, so the size of each page sets the limit of the next. */
const PAGE_BYTES = 4 * 1024 * 1024
const PAGE_KEYS_FIRST = 32
const PAGE_KEYS_MAX = 5000

type Query = Partial<Pick<RangeRequest, 'key' | 'rangeEnd' | 'revision' | 'keysOnly'>>

/** The same key on both sides; one of them may lack it. */
export interface Pair {
  readonly key: Uint8Array
  readonly source: KeyValue | undefined
  readonly target: KeyValue | undefined
}

export function readRange(side: Side, fields: Partial<RangeRequest>): Promise<RangeResponse> {
  return side.call(RANGE, newRangeRequest(fields))
}

/** Includes every write that was acknowledged before the call. */
export async function currentRevision(side: Side): Promise<number> {
  const { header } = await readRange(side, { key: OWNER_KEY, countOnly: true })
  return header?.revision ?? 0
}

export async function countKeys(side: Side, query: Query = {}): Promise<number> {
  return (await readRange(side, { ...ALL_KEYS, ...query, countOnly: true })).count
}

/** The first key that sorts behind `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Uint8Array.of(0)])
}

/** In key order; the next page is read while the caller works on this one. */
export async function* pagesOf(
  side: Side,
  query: Query,
): AsyncGenerator<readonly KeyValue[], void> {
  const read = (key: Uint8Array, limit: number): Promise<RangeResponse> => {
    const page = side.call(RANGE, (attempt) => {
      // Large values may be the reason for a failure.
      const fewer = Math.max(1, Math.floor(limit / 4 ** attempt))
      return newRangeRequest({ ...ALL_KEYS, ...query, key, limit: BigInt(fewer) })
    })
    // The failure is thrown where the page is awaited. A caller that stops earlier does not need the page.
    page.catch(() => undefined)
    return page
  }
  let next = read(query.key ?? ALL_KEYS.key, PAGE_KEYS_FIRST)
  for (;;) {
    const { kvs, more } = await next
    if (more) next = read(keyAfter(kvs.at(-1)!.key), nextLimit(kvs))
    yield kvs
    if (!more) return
  }
}

function nextLimit(page: readonly KeyValue[]): number {
  const bytes = page.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
  const fitting = Math.floor((page.length * PAGE_BYTES) / bytes)
  return Math.max(1, Math.min(fitting, 4 * page.length, PAGE_KEYS_MAX))
}

/** The source at `revision` beside the target as it is, from `key` on. The caller may write the keys that it was given. */
export async function* pairsOf(
  sides: { readonly source: Side; readonly target: Side },
  { revision, key = ALL_KEYS.key }: { readonly revision: number; readonly key?: Uint8Array },
): AsyncGenerator<readonly Pair[], void> {
  const source = new Cursor(pagesOf(sides.source, { key, revision: BigInt(revision) }))
  const target = new Cursor(pagesOf(sides.target, { key }))
  for (;;) {
    await Promise.all([source.fill(), target.fill()])
    if (source.head === undefined && target.head === undefined) return
    const pairs: Pair[] = []
    while (source.isFilled && target.isFilled) {
      const pair = takeFirst(source, target)
      if (pair === undefined) break
      if (pair.source !== undefined) mustBeCopyable(pair.source)
      if (!isBookkeeping(pair.key)) pairs.push(pair)
    }
    yield pairs
  }
}

/** The same value, under a higher revision: a guard on a revision of the source cannot hold in the target by chance. */
export function isCopied({ source, target }: Pair): boolean {
  if (source === undefined || target === undefined) return false
  return target.modRevision > source.modRevision && equalBytes(source.value, target.value)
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
  readonly #pages: AsyncGenerator<readonly KeyValue[], void>
  #page: readonly KeyValue[] = []
  #at = 0
  #isAtEnd = false

  constructor(pages: AsyncGenerator<readonly KeyValue[], void>) {
    this.#pages = pages
  }

  /** Whether `head` is the next key, or there is none left. */
  get isFilled(): boolean {
    return this.#isAtEnd || this.#at < this.#page.length
  }

  get head(): KeyValue | undefined {
    return this.#page[this.#at]
  }

  take(): KeyValue | undefined {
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
