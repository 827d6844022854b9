// Hashes the key space as it is at one moment, in slices, while writes and compactions go on. The
// result depends neither on the layout of memory nor on the progress of compaction. Nothing is
// copied, and only slabs with deadlines are held between slices.

import { HashTask, WORDS_PER_RECORD, WordHash } from './hash.ts'
import { isRetained, type Slab } from './slab.ts'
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
  const hashingDeadlines = hashDeadlines(captureDeadlines(state), task, sliceRecords)
  do yield
  while (readSlice(state, { task, cursor, sliceRecords }))
  const sums = [revision, compactRevision, keyCount, liveBytes, cursor.unindexedCount, task.value]
  return [...sums, ...(yield* hashingDeadlines)].join()
}

interface SlabDeadlines {
  readonly slab: Slab
  readonly deadlines: Float64Array
}

/** A touch changes a deadline without a revision, so the revision cannot fix their moment. */
function captureDeadlines({ log }: State): SlabDeadlines[] {
  return log.slabs.flatMap((slab) => {
    const deadlines = slab.captureDeadlines()
    return deadlines === undefined ? [] : [{ slab, deadlines }]
  })
}

/** Returns nothing for a state without deadlines, whose hash older versions must match. */
function* hashDeadlines(
  captured: readonly SlabDeadlines[],
  { revision, compactRevision, trimmed }: HashTask,
  sliceRecords: number,
): Slices<number[]> {
  const hash = new WordHash()
  let [count, examined] = [0, 0]
  for (const { slab, deadlines } of captured) {
    for (let record = 0; record < deadlines.length; record++) {
      if (++examined % sliceRecords === 0) yield
      const deadlineMs = deadlines[record]!
      if (deadlineMs === 0) continue
      const word = slab.offsetAt(record)
      if (slab.main(word) > revision) break
      if (!isRetained(slab, word, compactRevision) || trimmed.drops(slab, word)) continue
      hash.add(slab.main(word))
      hash.add(slab.sub(word))
      hash.add(deadlineMs)
      hash.add(deadlineMs / 2 ** 32)
      count++
    }
  }
  return count === 0 ? [] : [count, hash.value]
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
  // A view of a slab's resizable buffer would deoptimize the search that every put uses.
  const location = state.locate(slab.key(word).slice())
  return location >= 0 && state.log.slabOf(location) === slab && state.log.wordOf(location) === word
}
