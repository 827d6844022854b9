// Reads the keys of a cluster in pages, and walks the keys of two clusters side by side. Each side
// holds two pages at most.

import { equalBytes } from '../../../../lib/bytes.ts'
import { hasCode } from '../../../../lib/errors.ts'
import { DEADLINES, RANGE } from '../../client/methods.ts'
import { type ReadDeadlines, withDeadlines } from '../../client/bulk/deadlines.ts'
import { type Pages, type Pair, pairPages, readPages } from '../../client/bulk/pages.ts'
import { newRangeRequest, type RangeRequest, type RangeResponse } from '../../wire/kv.gen.ts'
import { ALL_KEYS, isBookkeeping, mustBeCopyable, OWNER_KEY } from './keys.ts'
import type { Side } from './side.ts'

type Query = Partial<Pick<RangeRequest, 'key' | 'rangeEnd' | 'revision' | 'keysOnly'>>

export function readRange(side: Side, fields: Partial<RangeRequest>): Promise<RangeResponse> {
  return side.call(RANGE, newRangeRequest(fields))
}

/** Returns a revision that includes every write acknowledged before the call. */
export async function currentRevision(side: Side): Promise<number> {
  const { header } = await readRange(side, { key: OWNER_KEY, countOnly: true })
  return header?.revision ?? 0
}

export async function countKeys(side: Side, query: Query = {}): Promise<number> {
  return (await readRange(side, { ...ALL_KEYS, ...query, countOnly: true })).count
}

export function pagesOf(side: Side, query: Query): Pages {
  return readPages(query.key ?? ALL_KEYS.key, (key, limit) =>
    side.call(RANGE, (attempt) => {
      // Large values may be the reason for a failure.
      const fewer = Math.max(1, Math.floor(limit / 4 ** attempt))
      return newRangeRequest({ ...ALL_KEYS, ...query, key, limit: BigInt(fewer) })
    }),
  )
}

export function deadlineReader(side: Side): ReadDeadlines {
  return async (request) => {
    try {
      return await side.call(DEADLINES, request)
    } catch (error) {
      if (hasCode(error, 'ROUTE_NOT_FOUND')) return undefined
      throw error
    }
  }
}

async function* pagesWithDeadlines(side: Side, query: Query): Pages {
  const options = { read: deadlineReader(side), revision: Number(query.revision ?? 0) }
  for await (const page of pagesOf(side, query)) yield await withDeadlines(page, options)
}

/**
 * Pairs the source's keys at `revision` with the target's current keys, from `key` on. The caller
 * may write the keys that it has received.
 */
export async function* pairsOf(
  sides: { readonly source: Side; readonly target: Side },
  { revision, key = ALL_KEYS.key }: { readonly revision: number; readonly key?: Uint8Array },
): AsyncGenerator<readonly Pair[], void> {
  const source = pagesWithDeadlines(sides.source, { key, revision: BigInt(revision) })
  const target = pagesWithDeadlines(sides.target, { key })
  for await (const pairs of pairPages({ source, target })) {
    for (const pair of pairs) if (pair.source !== undefined) mustBeCopyable(pair.source)
    yield pairs.filter((pair) => !isBookkeeping(pair.key))
  }
}

/**
 * True if the target has the same value at a higher revision. A comparison with one of the source's
 * revisions then cannot succeed in the target by chance.
 */
export function isCopied({ source, target }: Pair): boolean {
  if (source === undefined || target === undefined) return false
  return target.modRevision > source.modRevision && equalBytes(source.value, target.value)
}

/** True if the key is copied as it must be before the switch: without a lease, deadline or class. */
export function isStaged(pair: Pair): boolean {
  const { target } = pair
  return (
    isCopied(pair) && target?.lease === 0n && target.deadlineMs === 0 && target.disposable === 0
  )
}
