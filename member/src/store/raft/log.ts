// RaftLog holds the tail of the log in memory, and tracks how much of it has been handed to the
// driver, persisted, committed and applied. Entries at or below `logStart` are compacted, and a
// peer that needs them gets a snapshot. For example, with entries 6 to 9, of which 9 is not yet
// fsynced:
//
//    logStart 5 | 6 7 8 9      persisted 8, committed 8, applying 8, applied 7

import { invariant } from '../../../../lib/assert.ts'
import type { Entry, Index, SnapshotMeta, Term } from '../../wire/raft-types.ts'

/** The size that is counted for an entry in addition to its data. */
const ENTRY_OVERHEAD_BYTES = 32

/** Compacted slots are reclaimed once there are this many and they fill half of the array. */
const RECLAIM_COUNT_MIN = 1024

const NO_ENTRIES: readonly Entry[] = []

/** Identifies an entry in every log that contains it (Log Matching, §5.3). */
export interface LogPosition {
  readonly index: Index
  readonly term: Term
}

/** A write in flight: once Ready `number` is durable, so is the log up to `last`. */
interface PendingWrite {
  readonly number: number
  last: Index
}

interface RaftLogOptions {
  readonly logStart: LogPosition
  /** Durable, consecutive entries after `logStart`. The log takes ownership of them. */
  readonly entries: readonly Entry[]
  readonly committed: Index
  readonly applied: Index
}

export class RaftLog {
  /** Slots below `#head` are compacted. Entry `i` is at `#head + i - logStart.index - 1`. */
  #slots: (Entry | undefined)[]
  #head = 0
  #start: LogPosition
  #last: LogPosition
  #committed: Index
  #applying: Index
  #applied: Index
  #durableCommit: Index
  #persisted: Index
  #handedOut: Index
  #pendingWrites: PendingWrite[] = []
  #truncations = 0
  /** The indexes of the configuration changes in memory, in ascending order. */
  #confChanges: Index[] = []
  /** The last slice returned. Ready and peers share it, so that it is encoded only once. */
  #slice: { readonly low: Index; readonly high: Index; readonly entries: readonly Entry[] }

  constructor(options: RaftLogOptions) {
    const { logStart, entries, committed, applied } = options
    this.#slots = []
    this.#start = logStart
    this.#last = logStart
    this.#slice = { low: 0, high: 0, entries: NO_ENTRIES }
    this.#committed = committed
    this.#durableCommit = committed
    this.#applying = applied
    this.#applied = applied
    for (const entry of entries) this.append(entry)
    this.#persisted = this.#last.index
    this.#handedOut = this.#last.index
    invariant(logStart.index <= applied, 'state is older than the log', { logStart, applied })
    invariant(applied <= committed, 'applied past commit', { applied, committed })
    invariant(committed <= this.#last.index, 'commit past the log', { committed })
  }

  /** The position of the last compacted entry. */
  get start(): LogPosition {
    return this.#start
  }

  get firstIndex(): Index {
    return this.#start.index + 1
  }

  get lastIndex(): Index {
    return this.#last.index
  }

  get lastTerm(): Term {
    return this.#last.term
  }

  /** Invariant: applied <= applying <= committed <= lastIndex. */
  get committed(): Index {
    return this.#committed
  }

  /**
   * The highest index that may be applied or announced to peers as committed. It equals
   * `committed`, except that it stops before a configuration change until this member's disk
   * records that the change is committed.
   *
   * Otherwise a crash could make a majority forget the commit and return to the old configuration,
   * in which it may need the vote of a member that has left for good.
   */
  get effective(): Index {
    const change = this.nextConfChange(this.#durableCommit, this.#committed)
    return change === undefined ? this.#committed : change.index - 1
  }

  /** The highest index that has been handed to the driver to be applied. */
  get applying(): Index {
    return this.#applying
  }

  get applied(): Index {
    return this.#applied
  }

  /** The highest index on this member's disk. It decreases when a durable tail is replaced. */
  get persisted(): Index {
    return this.#persisted
  }

  /** The highest index that has been handed to the driver to be stored. */
  get handedOut(): Index {
    return this.#handedOut
  }

  /** The number of times that conflicting entries were truncated. */
  get truncations(): number {
    return this.#truncations
  }

  /** Returns the term at `index`, or undefined if that is before `start` or beyond the log. */
  term(index: Index): Term | undefined {
    if (index === this.#last.index) return this.#last.term
    if (index === this.#start.index) return this.#start.term
    if (index < this.#start.index || index > this.#last.index) return undefined
    return this.entry(index).term
  }

  entry(index: Index): Entry {
    const entry = this.#slots[this.#head + index - this.#start.index - 1]
    invariant(entry !== undefined, 'entry is not in memory', { index, first: this.firstIndex })
    return entry
  }

  has(index: Index, term: Term): boolean {
    return this.term(index) === term
  }

  /** True if a log that ends at `last` is at least as up to date as this one (§5.4.1). */
  isUpToDate(last: LogPosition): boolean {
    if (last.term !== this.#last.term) return last.term > this.#last.term
    return last.index >= this.#last.index
  }

  /**
   * Returns the entries in [low, high), limited to `maxBytes` but at least one. Consecutive calls
   * for the same entries return the same array.
   */
  slice(low: Index, high: Index, maxBytes: number): readonly Entry[] {
    if (low >= high) return NO_ENTRIES
    let end = low
    let bytes = 0
    const base = this.#head - this.#start.index - 1
    while (end < high) {
      bytes += entryBytes(this.#slots[base + end]!)
      if (bytes > maxBytes && end > low) break
      end++
    }
    if (this.#slice.low !== low || this.#slice.high !== end) {
      const entries = this.#slots.slice(base + low, base + end) as Entry[]
      this.#slice = { low, high: end, entries }
    }
    return this.#slice.entries
  }

  append(entry: Entry): void {
    invariant(entry.index === this.#last.index + 1, 'gap in the log', { index: entry.index })
    invariant(entry.term >= this.#last.term, 'term falls along the log', { term: entry.term })
    this.#slots.push(entry)
    this.#last = entry
    if (entry.type === 'confChange') this.#confChanges.push(entry.index)
  }

  /**
   * Appends those of `entries` that the log lacks, and truncates it at the first conflict (§5.3).
   * The entries must be consecutive and follow a position in this log. Returns the first replaced
   * index, or undefined if there was no conflict.
   */
  merge(entries: readonly Entry[]): Index | undefined {
    let i = 0
    while (i < entries.length && this.has(entries[i]!.index, entries[i]!.term)) i++
    if (i === entries.length) return undefined
    const first = entries[i]!.index
    const conflicts = first <= this.#last.index
    if (conflicts) this.#truncate(first)
    for (; i < entries.length; i++) this.append(entries[i]!)
    return conflicts ? first : undefined
  }

  /**
   * Returns the largest index up to `index` whose term is at most `term`. If another log has `term`
   * at `index`, this is the last place where the two may match. The result is below `start` if even
   * the term of `start` is too high.
   */
  lastWithTermAtMost(term: Term, index: Index): Index {
    if (index < this.#start.index) return index
    if (this.#start.term > term) return this.#start.index - 1
    let low = this.#start.index
    let high = Math.min(index, this.#last.index)
    while (low < high) {
      const middle = low + Math.ceil((high - low) / 2)
      if (this.term(middle)! <= term) low = middle
      else high = middle - 1
    }
    return low
  }

  /** Raises the commit index; returns whether it did. */
  commitTo(index: Index): boolean {
    if (index <= this.#committed) return false
    invariant(index <= this.#last.index, 'commit past the log', { index, last: this.#last.index })
    this.#committed = index
    return true
  }

  /** Raises the applied index; returns whether it did. */
  appliedTo(index: Index): boolean {
    if (index <= this.#applied) return false
    invariant(index <= this.#applying, 'applied what was not handed out', {
      index,
      applying: this.#applying,
    })
    this.#applied = index
    return true
  }

  get hasUnstored(): boolean {
    return this.#handedOut < this.#last.index
  }

  get hasUnapplied(): boolean {
    return this.#applying < this.effective
  }

  /**
   * Returns the entries to store with Ready `number`. An index is returned once, and again only if
   * its entry was replaced.
   */
  takeUnstored(number: number): readonly Entry[] {
    if (!this.hasUnstored) return NO_ENTRIES
    const low = Math.max(this.#handedOut, this.#start.index) + 1
    const entries = this.slice(low, this.#last.index + 1, Infinity)
    this.#handedOut = this.#last.index
    this.#pendingWrites.push({ number, last: this.#last.index })
    return entries
  }

  /** Returns the next entries to apply, up to `effective` and limited to `maxBytes`. */
  takeCommitted(maxBytes: number): readonly Entry[] {
    const entries = this.slice(this.#applying + 1, this.effective + 1, maxBytes)
    this.#applying += entries.length
    return entries
  }

  /** Records that all Readies up to `number` are durable. Returns whether `persisted` rose. */
  persistedReady(number: number): boolean {
    let count = 0
    let last = 0
    while (count < this.#pendingWrites.length && this.#pendingWrites[count]!.number <= number) {
      last = Math.max(last, this.#pendingWrites[count]!.last)
      count++
    }
    if (count > 0) this.#pendingWrites.splice(0, count)
    if (last <= this.#persisted) return false
    this.#persisted = last
    return true
  }

  /** Records that the commit index `index` is on disk. Returns whether `effective` rose. */
  commitPersisted(index: Index): boolean {
    const before = this.effective
    this.#durableCommit = Math.max(this.#durableCommit, index)
    return this.effective > before
  }

  /** Replaces the whole log with a snapshot, which is stored with Ready `number`. */
  restore(meta: SnapshotMeta, number: number): void {
    invariant(meta.index > this.#committed, 'snapshot below the commit', { index: meta.index })
    // Until the snapshot is durable, the disk holds the old log, which is valid only up to the
    // commit index.
    this.#capPendingWrites(this.#committed)
    this.#slots = []
    this.#head = 0
    this.#start = { index: meta.index, term: meta.term }
    this.#last = this.#start
    this.#confChanges = []
    this.#slice = { low: 0, high: 0, entries: NO_ENTRIES }
    this.#committed = meta.index
    this.#applying = meta.index
    this.#handedOut = meta.index
    this.#pendingWrites.push({ number, last: meta.index })
  }

  /** Discards the entries up to `index`, which must be applied. An older index has no effect. */
  compact(index: Index): void {
    if (index <= this.#start.index) return
    invariant(index <= this.#applied, 'forgets what is not applied', { index })
    const term = this.term(index)!
    const count = index - this.#start.index
    this.#slots.fill(undefined, this.#head, this.#head + count)
    this.#head += count
    this.#start = { index, term }
    this.#slice = { low: 0, high: 0, entries: NO_ENTRIES }
    while (this.#confChanges.length > 0 && this.#confChanges[0]! <= index) this.#confChanges.shift()
    if (this.#head >= RECLAIM_COUNT_MIN && this.#head * 2 >= this.#slots.length) {
      this.#slots = this.#slots.slice(this.#head)
      this.#head = 0
    }
  }

  /** Returns the first configuration change in (after, upTo], or undefined if there is none. */
  nextConfChange(after: Index, upTo: Index): Entry | undefined {
    for (const index of this.#confChanges) {
      if (index > upTo) return undefined
      if (index > after) return this.entry(index)
    }
    return undefined
  }

  #truncate(from: Index): void {
    invariant(from > this.#committed, 'replaces a committed entry', {
      from,
      committed: this.#committed,
    })
    this.#slots.length = this.#head + from - this.#start.index - 1
    this.#last = from === this.firstIndex ? this.#start : this.entry(from - 1)
    this.#slice = { low: 0, high: 0, entries: NO_ENTRIES }
    this.#truncations++
    this.#capPendingWrites(from - 1)
    while (this.#confChanges.length > 0 && this.#confChanges.at(-1)! >= from)
      this.#confChanges.pop()
  }

  /**
   * Stops writes in flight from counting as persisted beyond `index`. This applies even if the same
   * entries are appended again, because the disk passes through the truncated state first.
   */
  #capPendingWrites(index: Index): void {
    this.#handedOut = Math.min(this.#handedOut, index)
    this.#persisted = Math.min(this.#persisted, index)
    for (const write of this.#pendingWrites) write.last = Math.min(write.last, index)
  }
}

/** Returns the size that an entry counts toward message and flow control limits. */
export function entryBytes(entry: Entry): number {
  const context = entry.change === undefined ? 0 : entry.change.context.length
  return entry.data.length + context + ENTRY_OVERHEAD_BYTES
}
