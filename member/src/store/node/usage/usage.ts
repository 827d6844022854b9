// Ranks prefixes by size and by load. Both rankings run in slices, as costly reads do, and neither
// needs a leader or writes anything, so they work when the store is full.

import { Buffer, isUtf8 } from 'node:buffer'
import { asBuffer } from '../../../../../lib/bytes.ts'
import { type Group, PrefixTree, type Slices, type Store, type Sums } from '../../mvcc/store.ts'
import type { LoadSample } from './load-sampler.ts'

const USERS_MAX = 5
const SLICE_SAMPLES = 256

interface UsageQuery {
  readonly prefix: Uint8Array
  readonly limit: number
}

interface Size {
  readonly keys: number
  readonly liveBytes: number
  readonly historyBytes: number
}

interface Rates {
  readonly readsPerSecond: number
  readonly writesPerSecond: number
}

interface Load extends Rates {
  readonly users: (Rates & { readonly user: string })[]
}

interface Name {
  readonly prefix?: string
  readonly prefixBase64?: string
  readonly isKey: boolean
}

interface Ranking<Figures> {
  readonly prefixes: (Name & Figures)[]
  readonly other: Figures
  readonly total: Figures
}

export function* largestPrefixes(
  store: Pick<Store, 'measurePrefixes'>,
  query: UsageQuery,
): Slices<Ranking<Size>> {
  const tree = yield* store.measurePrefixes(query.prefix)
  const groups = tree.groups(query.limit)
  const rest = (sum: keyof Sums) => groups.reduce((left, one) => left - one[sum], tree.total[sum])
  return {
    prefixes: groups.map((group) => ({ ...nameOf(group), ...sizeOf(group) })),
    other: sizeOf({ weight: rest('weight'), part: rest('part'), count: rest('count') }),
    total: sizeOf(tree.total),
  }
}

export function* busiestPrefixes(
  samples: readonly LoadSample[],
  query: UsageQuery,
): Slices<Ranking<Load>> {
  const prefix = asBuffer(query.prefix).toString('latin1')
  const sorted = samples
    .filter(({ key }) => key.startsWith(prefix))
    .toSorted((a, b) => (a.key < b.key ? -1 : Number(a.key !== b.key)))
  const tree = new PrefixTree()
  for (const [i, { key, perSecond }] of sorted.entries()) {
    if (i % SLICE_SAMPLES === 0) yield
    tree.moveTo(Buffer.from(key, 'latin1'), 0, key.length)
    tree.add(perSecond, 0, 1)
  }
  const isListed = new Uint8Array(sorted.length)
  const prefixes = tree.groups(query.limit).map((group) => {
    const [from, to] = [group.countBefore, group.countBefore + group.count]
    isListed.fill(1, from, to)
    return { ...nameOf(group), ...loadOf(sorted.slice(from, to)) }
  })
  yield
  const other = loadOf(sorted.filter((_, i) => isListed[i] === 0))
  return { prefixes, other, total: loadOf(sorted) }
}

function nameOf({ label, isKey }: Group): Name {
  const bytes = Buffer.from(label, 'latin1')
  if (isUtf8(bytes)) return { prefix: bytes.toString(), isKey }
  return { prefixBase64: bytes.toString('base64'), isKey }
}

function sizeOf({ weight, part, count }: Sums): Size {
  return { keys: count, liveBytes: part, historyBytes: weight - part }
}

function loadOf(samples: readonly LoadSample[]): Load {
  const users = [...Map.groupBy(samples, ({ user }) => user)]
    .filter(([user]) => user !== '')
    .map(([user, own]) => ({ user, ...ratesOf(own) }))
    .toSorted((a, b) => totalRate(b) - totalRate(a))
  return { ...ratesOf(samples), users: users.slice(0, USERS_MAX) }
}

function ratesOf(samples: readonly LoadSample[]): Rates {
  let [reads, writes] = [0, 0]
  for (const { isWrite, perSecond } of samples) {
    if (isWrite) writes += perSecond
    else reads += perSecond
  }
  return { readsPerSecond: rounded(reads), writesPerSecond: rounded(writes) }
}

function totalRate(rates: Rates): number {
  return rates.readsPerSecond + rates.writesPerSecond
}

function rounded(rate: number): number {
  return Math.round(1000 * rate) / 1000
}
