// Hashes the key space as it is at one moment, in slices, while writes and compactions go on. The
// result depends neither on the layout of memory nor on the progress of compaction. Nothing is
// copied, and no slab is held between slices.

import { HashTask, WORDS_PER_RECORD } from './hash.ts'
import type { Slab } from './slab.ts'
import type { Slices } from './slices.ts'
import type { State } from './state.ts'

/**
 * The first slice only fixes the moment. From then on the caller must keep sweeps from passing the
 * compact revision of that moment.
 */
export function* fingerprintOf(state: State, sliceRecords: number): Slices<string> {
  const { revision, compactRevision, trimmed } = state
  const { keyCount, liveBytes } = state.totals
  const task = new HashTask({ revision, compactRevision, trimmed, includesTrimmed: true })
  const cursor: Cursor = { sequence: 0, unindexedCount: 0 }
  do yield
  while (readSlice(state, { task, cursor, sliceRecords }))
  return [revision, compactRevision, keyCount, liveBytes, cursor.unindexedCount, task.value].join()
}

interface Cursor {
  /** The sequence number of the next record, which stays valid when a sweep moves records. */
  sequence: number
  /** This counts the live keys that a read would not find. It is 0 in a sound store. */
  unindexedCount: number
}

/** Returns whether records are left. */
function readSlice(
  state: State,
  options: { readonly task: HashTask; readonly cursor: Cursor; readonly sliceRecords: number },
): boolean {
  const { task, cursor } = options
  const { slabs } = state.log
  let left = options.sliceRecords
  let { position, record } = state.log.seek(cursor.sequence)
  for (; position < slabs.length; position++, record = 0) {
    const slab = slabs[position]!
    for (; record < slab.count; record++) {
      const word = slab.offsetAt(record)
      if (slab.main(word) > task.revision) return false
      if (left <= 0) {
        cursor.sequence = slab.sequenceAt(record)
        return true
      }
      task.add(slab, word)
      if (!slab.isObsolete(word) && !isIndexed(state, slab, word)) cursor.unindexedCount++
      left -= 1 + slab.dataWords(word) / WORDS_PER_RECORD
    }
  }
  return false
}

function isIndexed(state: State, slab: Slab, word: number): boolean {
  const location = state.locate(slab.key(word))
  return location >= 0 && state.log.slabOf(location) === slab && state.log.wordOf(location) === word
}
