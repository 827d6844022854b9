// Measures what fills the store, by prefix. The scan runs in slices and does not hold back
// compaction, so it counts each key as it is when the scan reaches it. Sizes are those of whole
// records with their headers, because that is what history counts against the quota.

import { prefixEnd } from '../../../../lib/bytes.ts'
import { PrefixTree } from './prefix-tree.ts'
import { placesOf } from './range.ts'
import { isRetained } from './slab.ts'
import type { Slices } from './slices.ts'
import type { State } from './state.ts'

const BATCH_KEYS = 256
const CACHE_LINE_WORDS = 16

/** In the tree, `weight` is all bytes, `part` the live bytes, and `count` the live keys. */
export function* measurePrefixes(
  state: State,
  prefix: Uint8Array,
  sliceRecords: number,
): Slices<PrefixTree> {
  const tree = new PrefixTree()
  const batch = {
    sequences: new Float64Array(BATCH_KEYS),
    locations: new Float64Array(BATCH_KEYS),
    prefetched: new Float64Array(BATCH_KEYS),
  }
  const scan: Scan = {
    tree,
    batch,
    key: prefix,
    rangeEnd: prefixEnd(prefix),
    older: -1,
    isAtEnd: false,
  }
  while (!scan.isAtEnd || scan.older >= 0) {
    const left = addOlder(state, scan, sliceRecords)
    if (left > 0 && !scan.isAtEnd) addKeys(state, scan, left)
    yield
  }
  return tree
}

/** Keys and sequence numbers stay valid between slices, unlike places and locations. */
interface Scan {
  readonly tree: PrefixTree
  /** Each slice refills these arrays. */
  readonly batch: Readonly<Record<'sequences' | 'locations' | 'prefetched', Float64Array>>
  readonly rangeEnd: Uint8Array
  /** The first key that has not been counted. */
  key: Uint8Array
  /** The sequence number of the next version of the tree's current key, or -1. */
  older: number
  isAtEnd: boolean
}

function addKeys(state: State, scan: Scan, recordsMax: number): void {
  const { log } = state
  const { tree, batch } = scan
  const count = readBatch(state, scan)
  let left = recordsMax
  for (let i = 0; i < count; i++) {
    const slab = log.slabOf(batch.locations[i]!)
    const word = log.wordOf(batch.locations[i]!)
    // The last key of a full batch becomes the first of the next.
    if (left <= 0 || i === BATCH_KEYS - 1) {
      scan.key = slab.key(word)
      return
    }
    tree.moveTo(slab.bytes, slab.keyStart(word), slab.keyLength(word))
    if (slab.isTombstone(word)) scan.older = batch.sequences[i]!
    else {
      const bytes = 4 * slab.sizeWords(word)
      tree.add(bytes, bytes, 1)
      scan.older = slab.previous(word)
    }
    left = addOlder(state, scan, left - 1)
  }
  scan.isAtEnd = true
}

/** Locates the next keys, and returns how many there are. */
function readBatch(state: State, scan: Scan): number {
  const { index, log } = state
  const { sequences, locations, prefetched } = scan.batch
  const { from, to } = placesOf(state, scan)
  let count = 0
  for (let place = from; place < to && count < BATCH_KEYS; place = index.next(place)) {
    sequences[count++] = index.sequenceAt(place)
  }
  log.locateAll(sequences, count, locations)
  // Records lie in revision order, so each is a cache miss. In a short loop the misses overlap.
  for (let i = 0; i < count; i++) {
    const { words } = log.slabOf(locations[i]!)
    const word = log.wordOf(locations[i]!)
    prefetched[i] = words[word]! ^ words[Math.min(word + CACHE_LINE_WORDS, words.length - 1)]!
  }
  return count
}

/** Counts the history of the current key, and returns how much of `recordsMax` is left. */
function addOlder(
  { log, compactRevision, trimmed }: State,
  scan: Scan,
  recordsMax: number,
): number {
  let left = recordsMax
  for (; scan.older >= 0 && left > 0; left--) {
    const at = log.locate(scan.older)
    scan.older = -1
    if (at < 0) break
    const slab = log.slabOf(at)
    const word = log.wordOf(at)
    if (!isRetained(slab, word, compactRevision) || trimmed.drops(slab, word)) break
    scan.tree.add(4 * slab.sizeWords(word), 0, 0)
    scan.older = slab.previous(word)
  }
  return left
}
