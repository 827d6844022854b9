// Decides which partition a key belongs to, and which partitions an instance should have. Every
// instance computes this from the same table, so there is no coordinator. Programs of different
// versions have to agree, so these rules must not change.

import { crc32 } from 'node:zlib'
import type { Key } from '../entry.ts'
import { checkArgument, isWhole, KEY, type Validator } from '../options.ts'

/** Every instance keeps the owners of all partitions in memory, and hears of each move. */
const COUNT_MAX = 16_384

export const COUNT: Validator = {
  accepted: `a whole number from 1 to ${COUNT_MAX}`,
  isValid: (value) => isWhole(1)(value) && Number(value) <= COUNT_MAX,
}

/**
 * Returns the partition of a key: the CRC-32 of its bytes (UTF-8 for text), modulo `count`.
 * @example
 * import { partitionOf } from 'raftbase'
 *
 * await cluster.kv.put(`orders/${partitionOf('ada', 64)}/17`, { item: 'tea' })
 */
export function partitionOf(key: Key, count: number): number {
  checkArgument('partitionOf', 'key', key, KEY)
  checkArgument('partitionOf', 'count', count, COUNT)
  return crc32(key) % count
}

export interface Distribution {
  readonly count: number
  /** The number of partitions that each instance owns, oldest instance first. */
  readonly holdings: readonly number[]
  /** Returns the partitions without an owner, in ascending order. */
  readonly free: () => readonly number[]
}

export interface Share {
  /** The number of partitions that the instance should own. */
  readonly quota: number
  /** The free partitions that it should claim. No other instance claims them. */
  readonly claims: readonly number[]
}

/**
 * The oldest instances take the remainder: 8 partitions on 3 instances are 3, 3 and 2. A join then
 * raises no quota and a departure lowers none, so only the partitions of that instance move.
 */
export function shareOf({ count, holdings, free }: Distribution, rank: number): Share {
  const quotaAt = (at: number): number =>
    Math.floor(count / holdings.length) + (at < count % holdings.length ? 1 : 0)
  const deficitAt = (at: number): number => Math.max(0, quotaAt(at) - holdings[at]!)
  if (deficitAt(rank) === 0) return { quota: quotaAt(rank), claims: [] }
  let first = 0
  for (let at = 0; at < rank; at++) first += deficitAt(at)
  return { quota: quotaAt(rank), claims: free().slice(first, first + deficitAt(rank)) }
}
