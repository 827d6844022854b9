// The key space's data and its two elementary changes, shared by the modules behind store.ts.
// Everything visible (ranges, hashes, changes) is a function of the changes made and of the compact
// revision. It never depends on which obsolete records are still in memory.

import { EMPTY_BYTES } from '../../../../lib/bytes.ts'
import { DeadlineIndex } from './deadline-index.ts'
import { type KeySizes, newDisposableClasses } from './disposable-keys.ts'
import { KeyIndex, type Place } from './key-index.ts'
import { LeasedKeys } from './leased-keys.ts'
import { type Location, RecordLog } from './record-log.ts'
import type { NewRecord, Slab } from './slab.ts'
import { TrimmedPrefixes } from './trimmed-prefixes.ts'

/** Main revision of a store that was never written to. */
const FIRST_REVISION = 1

export interface Change {
  readonly main: number
  readonly sub: number
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly leaseHigh: number
  readonly leaseLow: number
  /** This is 0 for a key without a deadline. */
  readonly deadlineMs: number
  /** This is 0 for a durable key. */
  readonly disposable: number
}

interface Totals {
  readonly keyCount: number
  readonly liveBytes: number
  readonly liveKeyBytes: number
  readonly usedBytes: number
  readonly leasedHeapBytes: number
  readonly disposables: readonly KeySizes[]
}

export class State {
  readonly log = new RecordLog()
  readonly index = new KeyIndex(this.log)
  revision = FIRST_REVISION
  /** This is -1 before the first compaction. Invariant: compactRevision <= revision. */
  compactRevision = -1
  trimmed = new TrimmedPrefixes()
  /** Keys that exist at the latest revision, and the bytes of these keys and their values. */
  keyCount = 0
  readonly leased = new LeasedKeys()
  readonly deadlines = new DeadlineIndex()
  readonly disposables = newDisposableClasses()
  /** True once any record has had a disposable class. It differs between members. */
  hasHadDisposables = false
  liveBytes = 0
  liveKeyBytes = 0
  #beforeWrite: Totals | undefined

  /**
   * True while a write in slices is open. The index, the log and the counters then include changes
   * above `revision`, which readers must not see.
   */
  get isWriting(): boolean {
    return this.#beforeWrite !== undefined
  }

  /** The totals at `revision`. */
  get totals(): Totals {
    return this.#beforeWrite ?? this
  }

  get usedBytes(): number {
    return this.log.usedBytes
  }

  get leasedHeapBytes(): number {
    return this.leased.heapBytes
  }

  beginSlicedWrite(): void {
    const { keyCount, liveBytes, liveKeyBytes, usedBytes, leasedHeapBytes } = this
    const disposables = this.disposables.map((keys) => ({
      keyCount: keys.keyCount,
      liveBytes: keys.liveBytes,
    }))
    this.#beforeWrite = {
      keyCount,
      liveBytes,
      liveKeyBytes,
      usedBytes,
      leasedHeapBytes,
      disposables,
    }
    this.leased.hideChanges()
  }

  endSlicedWrite(): void {
    this.#beforeWrite = undefined
    this.leased.showChanges()
  }

  /** Location of the newest record of `key`, also if it is a deletion, or -1. */
  locate(key: Uint8Array): Location {
    this.index.seek(key)
    return this.index.hitLocation
  }

  /** Location of the version of `key` that exists at `main`, or -1. */
  locateLive(key: Uint8Array, main: number): Location {
    const newest = this.locate(key)
    return newest < 0 ? -1 : this.liveAt(newest, main)
  }

  /** The version that exists at `main` in the chain from `newest`, or -1. */
  liveAt(newest: Location, main: number): Location {
    const at = this.log.locateAt(newest, main)
    return at >= 0 && !this.log.slabOf(at).isTombstone(this.log.wordOf(at)) ? at : -1
  }

  /** Puts a key. Returns the location of the replaced version, or -1 if the put creates the key. */
  put(change: Change): Location {
    const { key, value, main, sub, leaseHigh, leaseLow, disposable } = change
    const place = this.index.seek(key)
    this.#moveLease(change)
    if (!this.index.hit) {
      this.#countLiveKey(key, value)
      const added = this.log.append({
        key,
        value,
        main,
        sub,
        createRevision: main,
        version: 1,
        leaseHigh,
        leaseLow,
        disposable,
        previous: -1,
        jump: -1,
        depth: 0,
      })
      this.index.insert(key, added, true)
      this.#indexVersion(added, change)
      return -1
    }
    const previous = this.index.sequenceAt(place)
    const location = this.index.hitLocation
    const slab = this.log.slabOf(location)
    const word = this.log.wordOf(location)
    const isRewrite = !slab.isTombstone(word)
    if (isRewrite) this.#uncountLiveKey(key, slab.valueLength(word))
    this.#countLiveKey(key, value)
    const createRevision = isRewrite ? slab.createRevision(word) : main
    const version = isRewrite ? slab.version(word) + 1 : 1
    const { jump, depth } = this.log.chainAfter(location, previous)
    const added = this.log.append({
      key,
      value,
      main,
      sub,
      createRevision,
      version,
      leaseHigh,
      leaseLow,
      disposable,
      previous,
      jump,
      depth,
    })
    slab.supersede(word, main)
    this.index.update(place, added, true)
    this.#unindexVersion(slab, word, previous)
    this.#indexVersion(added, change)
    return isRewrite ? location : -1
  }

  /** Deletes the key at `place`, which must exist at the latest revision. Returns its length. */
  delete(place: Place, main: number, sub: number): number {
    const sequence = this.index.sequenceAt(place)
    const location = this.log.mustLocate(sequence)
    const slab = this.log.slabOf(location)
    const word = this.log.wordOf(location)
    const key = slab.key(word)
    this.leased.detach({ key, leaseHigh: slab.leaseHigh(word), leaseLow: slab.leaseLow(word) })
    this.#uncountLiveKey(key, slab.valueLength(word))
    const { jump, depth } = this.log.chainAfter(location, sequence)
    const added = this.log.append({
      key,
      value: EMPTY_BYTES,
      main,
      sub,
      createRevision: 0,
      version: 0,
      leaseHigh: 0,
      leaseLow: 0,
      disposable: 0,
      previous: sequence,
      jump,
      depth,
    })
    slab.supersede(word, main)
    this.index.update(place, added, false)
    this.#unindexVersion(slab, word, sequence)
    return key.length
  }

  /** Changes the deadline of a key without a new version. The key must exist. */
  moveDeadline(key: Uint8Array, deadlineMs: number): void {
    const sequence = this.index.sequenceAt(this.index.seek(key))
    const location = this.index.hitLocation
    this.#unindexDeadline(this.log.slabOf(location), this.log.wordOf(location), sequence)
    this.#addDeadline(sequence, deadlineMs)
  }

  /**
   * Adds a record of a snapshot, in revision order. Returns false and changes nothing if the record
   * does not follow from its key's previous version. A key's first record is not checked, because
   * its predecessors may have been compacted.
   */
  adopt(record: AdoptedRecord): boolean {
    const { key, value, version } = record
    const place = this.index.seek(key)
    if (!this.index.hit) {
      this.#moveLease(record)
      if (version > 0) this.#countLiveKey(key, value)
      const added = this.log.append(chained(record, -1, NO_CHAIN))
      this.index.insert(key, added, version > 0)
      this.#indexVersion(added, record)
      return true
    }
    const previous = this.index.sequenceAt(place)
    const location = this.index.hitLocation
    const slab = this.log.slabOf(location)
    const word = this.log.wordOf(location)
    const wasLive = !slab.isTombstone(word)
    const createsKey = version === 1 && record.createRevision === record.main
    const continues =
      version === slab.version(word) + 1 && record.createRevision === slab.createRevision(word)
    if (!(version === 0 ? wasLive : wasLive ? continues : createsKey)) return false
    this.#moveLease(record)
    if (wasLive) this.#uncountLiveKey(key, slab.valueLength(word))
    if (version > 0) this.#countLiveKey(key, value)
    const chain = this.log.chainAfter(location, previous)
    const added = this.log.append(chained(record, previous, chain))
    slab.supersede(word, record.main)
    this.index.update(place, added, version > 0)
    this.#unindexVersion(slab, word, previous)
    this.#indexVersion(added, record)
    return true
  }

  #indexVersion(sequence: number, { deadlineMs, disposable }: Change): void {
    this.#addDeadline(sequence, deadlineMs)
    if (disposable === 0) return
    const location = this.log.mustLocate(sequence)
    const keys = this.disposables[disposable - 1]!
    keys.add(this.log.slabOf(location), this.log.wordOf(location), sequence)
    this.hasHadDisposables = true
  }

  #unindexVersion(slab: Slab, word: number, sequence: number): void {
    this.#unindexDeadline(slab, word, sequence)
    const disposable = slab.disposable(word)
    if (disposable !== 0) this.disposables[disposable - 1]!.remove(slab, word, sequence)
  }

  #addDeadline(sequence: number, deadlineMs: number): void {
    if (deadlineMs === 0) return
    const location = this.log.mustLocate(sequence)
    this.log.slabOf(location).setDeadline(this.log.wordOf(location), deadlineMs)
    this.deadlines.add(deadlineMs, sequence)
  }

  /** The record keeps its deadline, as part of the key's history. */
  #unindexDeadline(slab: Slab, word: number, sequence: number): void {
    const deadlineMs = slab.deadlineMs(word)
    if (deadlineMs !== 0) this.deadlines.remove(deadlineMs, sequence)
  }

  /** Attaches the key of the last seek to the lease of `change`, and detaches it from any other. */
  #moveLease(change: Change): void {
    const { key, leaseHigh, leaseLow } = change
    if (this.index.hit) {
      const location = this.index.hitLocation
      const slab = this.log.slabOf(location)
      const word = this.log.wordOf(location)
      const before = { key, leaseHigh: slab.leaseHigh(word), leaseLow: slab.leaseLow(word) }
      if (before.leaseHigh === leaseHigh && before.leaseLow === leaseLow) return
      this.leased.detach(before)
    }
    this.leased.attach(change)
  }

  #countLiveKey(key: Uint8Array, value: Uint8Array): void {
    this.keyCount++
    this.liveKeyBytes += key.length
    this.liveBytes += key.length + value.length
  }

  #uncountLiveKey(key: Uint8Array, valueLength: number): void {
    this.keyCount--
    this.liveKeyBytes -= key.length
    this.liveBytes -= key.length + valueLength
  }
}

interface AdoptedRecord extends Change {
  readonly createRevision: number
  readonly version: number
}

const NO_CHAIN = { jump: -1, depth: 0 } as const

/**
 * Lists the fields in the same order as `put`. A spread is slow, and would give the log objects of
 * a second shape.
 */
function chained(
  {
    key,
    value,
    main,
    sub,
    createRevision,
    version,
    leaseHigh,
    leaseLow,
    disposable,
  }: AdoptedRecord,
  previous: number,
  { jump, depth }: { readonly jump: number; readonly depth: number },
): NewRecord {
  return {
    key,
    value,
    main,
    sub,
    createRevision,
    version,
    leaseHigh,
    leaseLow,
    disposable,
    previous,
    jump,
    depth,
  }
}
