// The versioned key space, and the façade of this module. Every change of a key is kept under its
// revision until it is compacted, and any revision from the compact revision on can be read. The
// state is stored outside the JS heap (slab.ts, key-index.ts).
//
// The store is synchronous and does no I/O. The state after a sequence of operations is a function
// of that sequence, whatever compaction steps, captures and reads come between. Refusals are
// returned as results. A change copies its key and value.
//
// A write in slices stays open between slices. Until its last slice, every reader sees the revision
// before it, and compaction waits (docs/internals/decisions/storage.md#0076).

import { invariant } from '../../../../lib/assert.ts'
import { prefixEnd } from '../../../../lib/bytes.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { Compactor, type HashResult, type Remembered } from './compaction.ts'
import type { DeadlineIndex } from './deadline-index.ts'
import type { KeySizes } from './disposable-keys.ts'
import { fingerprintOf } from './fingerprint.ts'
import { Hashing } from './hashing.ts'
import { OperationCounts } from './operation-counts.ts'
import { measurePrefixes } from './prefix-sizes.ts'
import type { PrefixTree } from './prefix-tree.ts'
import { evaluateRange, placesOf, pushAt, type RangeResult, refuseRevision } from './range.ts'
import { type KeyValue, Records } from './records.ts'
import { type Refusal, refuse } from './refusal.ts'
import { type ChangesResult, readChanges, readRevision } from './history.ts'
import type { Location } from './record-log.ts'
import { checkRange } from './request-shape.ts'
import type { DeleteRequest, PutRequest, RangeQuery, TxnOp, TxnRequest } from './requests.ts'
import { RevisionGaps } from './revision-gaps.ts'
import { CHEAP_COST_MAX, rangeCost, txnCost } from './read-cost.ts'
import { SLICE_KEYS, SlicedRead } from './sliced-read.ts'
import { SlicedTxn } from './sliced-txn.ts'
import { atOnce, SliceBudget, type Slices } from './slices.ts'
import { StoreSnapshot } from './snapshot.ts'
import { State } from './state.ts'
import { PREFIXES_BYTES_MAX, TrimmedPrefixes } from './trimmed-prefixes.ts'
import { executeTxn, isReadOnlyTxn, planTxn, type TxnOptions, type TxnResult } from './txn.ts'
import { TxnWork } from './txn-work.ts'
import { readVersions, type VersionsQuery, type VersionsResult } from './versions.ts'
import { type DeleteResult, type PutResult, putInto, WriteTxn } from './write-txn.ts'

export { planOf } from './range.ts'
export { PREFIXES_BYTES_MAX } from './trimmed-prefixes.ts'
export { isReadOnlyTxn } from './txn.ts'
export type { TxnOpResult, TxnOptions, TxnResult } from './txn.ts'
export { checkDelete, checkPut, checkRange, validateTxn } from './request-shape.ts'
export type { HashResult } from './compaction.ts'
export type { KeySizes } from './disposable-keys.ts'
export type { Hashing } from './hashing.ts'
export { type Group, LABEL_BYTES_MAX, PrefixTree, type Sums } from './prefix-tree.ts'
export type { RangeResult } from './range.ts'
export type { KeyValue, Records } from './records.ts'
export type { Refusal, RefusalReason } from './refusal.ts'
export type * from './requests.ts'
export { intervalKind } from './requests.ts'
export { SLICE_KEYS } from './sliced-read.ts'
export { atOnce, SliceBudget, type Slices } from './slices.ts'
export type { ChunkOptions, StoreSnapshot } from './snapshot.ts'
export type { DeleteResult, PutResult, WriteTxn } from './write-txn.ts'
export { Watchers } from './watchers.ts'
export type { ChangesResult } from './history.ts'
export type {
  HistorySlice,
  WatchBatch,
  Watcher,
  WatchOwner,
  WatchRequest,
} from './watchers.ts'

/** The methods of a store that change it. */
export type StoreWrite =
  | 'put'
  | `${'delete' | 'deleteLeased' | 'txn'}${'' | 'InSlices'}`
  | 'begin'
  | 'compact'
  | 'evict'
  | 'expire'
  | 'maybeTrim'
  | 'moveDeadline'
  | 'raiseRevision'

/** A record takes at most this many bytes beside its key and value. */
const RECORD_OVERHEAD_BYTES = 75

/** The refusal that a transaction gets if it takes the branch. */
type BranchRefusals = Readonly<Record<'success' | 'failure', Refusal | undefined>>

function unlessRefused(result: TxnResult | Refusal, refusals: BranchRefusals): TxnResult | Refusal {
  if (!result.ok) return result
  return (result.succeeded ? refusals.success : refusals.failure) ?? result
}

export class Store {
  readonly gaps: RevisionGaps
  readonly #state: State
  readonly #compactor: Compactor
  readonly #counts = new OperationCounts()
  /** True while a transaction from `begin` is open. */
  #isExclusive = false

  /** An empty store, or one around a restored state (restore.ts). */
  constructor(restored?: { readonly state: State; readonly remembered: readonly Remembered[] }) {
    this.#state = restored?.state ?? new State()
    this.#compactor = new Compactor(this.#state, restored?.remembered)
    this.gaps = new RevisionGaps(this.#state)
  }

  /** Main revision of the last change; 1 for a store that was never written to. */
  get revision(): number {
    return this.#state.revision
  }

  /** Reads below this revision are refused. It is -1 before the first compaction. */
  get compactRevision(): number {
    return this.#state.compactRevision
  }

  /**
   * The revision up to which {@link compactStep} has removed old versions. Members differ in it.
   */
  get sweptRevision(): number {
    return this.#compactor.sweptRevision
  }

  /** True if {@link compactStep} has nothing left to remove. It differs between members. */
  get isSwept(): boolean {
    return this.#compactor.isSwept
  }

  /**
   * True while a write in slices is open. Reading the latest revision then costs as much as reading
   * an old one.
   */
  get isWriting(): boolean {
    return this.#state.isWriting
  }

  get counts(): Readonly<OperationCounts> {
    return this.#counts
  }

  get trimmed(): TrimmedPrefixes {
    return this.#state.trimmed
  }

  /** Keys that exist at the latest revision. */
  get keyCount(): number {
    return this.#state.totals.keyCount
  }

  /** The allocated memory in bytes. It differs between members with their compaction progress. */
  get bytes(): number {
    const { log, index, deadlines, disposables } = this.#state
    const parts = [log, index, deadlines, ...disposables]
    return parts.reduce((sum, part) => sum + part.allocatedBytes, 0)
  }

  /** The memory that is allocated for future records, in addition to `bytes`. */
  get reservedBytes(): number {
    return this.#state.log.reserve.bytes
  }

  /** The bytes of the records that this instance has removed. It differs between members. */
  get sweptBytes(): number {
    return this.#state.log.sweptBytes
  }

  /** Passes the monotonic time, on which only the way of allocating memory depends. */
  age(nowMs: number): void {
    this.#state.log.reserve.age(nowMs)
  }

  /** The live keys of each disposable class. Class N is at position N - 1. */
  get disposables(): readonly KeySizes[] {
    return this.#state.totals.disposables
  }

  /** The deadlines of the live keys. They include the changes of an open write in slices. */
  get deadlines(): Pick<DeadlineIndex, 'earliestMs' | 'countDue'> {
    return this.#state.deadlines
  }

  /** The bytes of all records in memory, including unswept ones. It differs between members. */
  get usedBytes(): number {
    return this.#state.totals.usedBytes
  }

  /** The bytes of the current keys and their values. It is the same on all members. */
  get liveBytes(): number {
    return this.#state.totals.liveBytes
  }

  /** The part of `liveBytes` that is keys. Deleting a key stores it once more, in its tombstone. */
  get liveKeyBytes(): number {
    return this.#state.totals.liveKeyBytes
  }

  /** About the part of `usedBytes` that is old versions and tombstones. It differs between members. */
  get historyBytes(): number {
    return Math.max(0, this.usedBytes - this.liveBytes - this.keyCount * RECORD_OVERHEAD_BYTES)
  }

  /** An estimate of the heap that the index of leased keys takes. */
  get leasedHeapBytes(): number {
    return this.#state.totals.leasedHeapBytes
  }

  /**
   * Reads an interval at once. Many keys are better read in slices. Refuses an empty key, an
   * unknown sort, and a future, compacted or skipped revision.
   */
  range(query: RangeQuery): RangeResult | Refusal {
    this.#checkIdle()
    if (this.isWriting) return atOnce(this.rangeInSlices(query))
    this.#counts.range++
    const reason = checkRange(query)
    if (reason !== undefined) return refuse(reason, this.#state)
    const refusal = refuseRevision(query, this.#state) ?? this.#refuseSkipped(query)
    return refusal ?? evaluateRange(this.#state, query, this.#state.revision)
  }

  /** Estimates the work of `range`, in keys. */
  rangeCost(query: RangeQuery): number {
    return rangeCost(this.#state, query)
  }

  /** Returns true if `range` may block other work. */
  isCostlyRange(query: RangeQuery): boolean {
    return rangeCost(this.#state, query) > CHEAP_COST_MAX
  }

  /** Returns the result of `range` at the first slice, despite later writes and compactions. */
  *rangeInSlices(query: RangeQuery, sliceKeys = SLICE_KEYS): Slices<RangeResult | Refusal> {
    this.#checkIdle()
    const read = new SlicedRead(this.#state, new SliceBudget(sliceKeys))
    const oldest = read.oldestNeeded([{ type: 'range', range: query }])
    this.#counts.range++
    return this.#refuseSkipped(query) ?? (yield* this.#compactor.keeping(oldest, read.range(query)))
  }

  /**
   * Returns the key at the latest or the given revision, or undefined if the key does not exist or
   * the revision is compacted.
   */
  get(key: Uint8Array, revision?: number): KeyValue | undefined {
    this.#checkIdle()
    if (revision !== undefined && revision < this.#state.compactRevision) return undefined
    if (revision !== undefined && this.trimmed.hides({ key }, revision)) return undefined
    return this.#recordAt(
      this.#state.locateLive(key, Math.min(revision ?? Infinity, this.revision)),
    )
  }

  /** Returns a page of the kept versions of a key, newest first. */
  versions(query: VersionsQuery): VersionsResult {
    this.#checkIdle()
    return readVersions(this.#state, {
      ...query,
      revision: Math.min(query.revision, this.revision),
    })
  }

  /** Sums up the keys below `prefix` and their history, as prefix-sizes.ts describes. */
  measurePrefixes(prefix: Uint8Array, sliceRecords = SLICE_KEYS): Slices<PrefixTree> {
    this.#checkIdle()
    return measurePrefixes(this.#state, prefix, sliceRecords)
  }

  /** Opens the next main revision. Until its commit, only the transaction may be used. */
  begin(): WriteTxn {
    this.#checkWritable()
    this.#isExclusive = true
    return new WriteTxn(this.#state, () => {
      this.#isExclusive = false
    })
  }

  /** One put in a revision of its own. */
  put(request: PutRequest): PutResult | Refusal {
    this.#checkWritable()
    this.#counts.put++
    const main = this.#state.revision + 1
    const result = putInto(this.#state, request, { main, sub: 0 })
    if (result.ok) this.#state.revision = main
    return result
  }

  /** One delete of an interval, in a revision of its own if it matches anything. */
  delete(request: DeleteRequest): DeleteResult | Refusal {
    const txn = this.begin()
    this.#counts.delete++
    const result = txn.delete(request)
    txn.commit()
    return result
  }

  *deleteInSlices(request: DeleteRequest, sliceKeys = SLICE_KEYS): Slices<DeleteResult | Refusal> {
    const txn = this.#beginSliced()
    this.#counts.delete++
    const result = yield* txn.deleteInSlices(request, new SliceBudget(sliceKeys))
    txn.commit()
    return result
  }

  /**
   * Deletes every key of the lease, in key order and in one revision. Returns the revision
   * afterwards.
   */
  deleteLeased(lease: string): number {
    return atOnce(this.deleteLeasedInSlices(lease))
  }

  *deleteLeasedInSlices(lease: string, sliceKeys = SLICE_KEYS): Slices<number> {
    const budget = new SliceBudget(sliceKeys)
    const keys = yield* this.#state.leased.of(lease, budget)
    const txn = this.#beginSliced()
    for (const key of keys) {
      txn.delete({ key })
      this.#counts.delete++
      if (budget.spend(key.length)) yield
    }
    return txn.commit()
  }

  /** Gives an existing key another deadline. The key and the store keep their revisions. */
  moveDeadline(key: Uint8Array, deadlineMs: number): void {
    this.#checkWritable()
    invariant(deadlineMs > 0 && this.#state.locateLive(key, Infinity) >= 0, 'no deadline to move')
    this.#state.moveDeadline(key, deadlineMs)
  }

  /**
   * Deletes keys whose deadline is at most `timeMs`, earliest first and in one revision, until
   * their number or size reaches a limit. Returns how many it deleted.
   */
  expire(timeMs: number, limits: { readonly keys: number; readonly keyBytes: number }): number {
    const { log, deadlines } = this.#state
    const txn = this.begin()
    let [count, bytes] = [0, 0]
    while (deadlines.earliestMs <= timeMs && count < limits.keys && bytes < limits.keyBytes) {
      const location = log.mustLocate(deadlines.earliestSequence)
      const key = log.slabOf(location).key(log.wordOf(location))
      txn.delete({ key })
      this.#counts.delete++
      count++
      bytes += key.length
    }
    txn.commit()
    return count
  }

  /**
   * Deletes the least recently written keys of a class while `isOver` holds, until their number or
   * size reaches a limit. The deletions join the newest revision and spare its keys, so the caller
   * must have written that revision in the same synchronous step.
   */
  evict(
    disposable: number,
    isOver: (sizes: KeySizes) => boolean,
    limits: { readonly keys: number; readonly keyBytes: number },
  ): void {
    this.#checkWritable()
    const state = this.#state
    const { log, index, revision } = state
    const keys = state.disposables[disposable - 1]!
    const last = log.slabs.at(-1)
    invariant(last?.lastMain === revision, 'eviction without a write', { revision })
    const firstSub = last.sub(last.offsetAt(last.count - 1)) + 1
    let [count, bytes] = [0, 0]
    while (keys.keyCount > 0 && isOver(keys) && count < limits.keys && bytes < limits.keyBytes) {
      const location = log.mustLocate(keys.oldestSequence)
      const [slab, word] = [log.slabOf(location), log.wordOf(location)]
      if (slab.main(word) === revision) break
      bytes += state.delete(index.seek(slab.key(word)), revision, firstSub + count++)
    }
    this.#counts.evicted[disposable - 1]! += count
  }

  /** Returns the keys that are attached to the lease, in key order. */
  leasedKeys(lease: string): Uint8Array[] {
    return [...atOnce(this.leasedKeysInSlices(lease))]
  }

  /** Returns the result of `leasedKeys` at the first slice. */
  leasedKeysInSlices(lease: string): Slices<Iterable<Uint8Array>> {
    return this.#state.leased.of(lease, new SliceBudget(SLICE_KEYS))
  }

  /** Returns true if `leasedKeys` may block other work. */
  isCostlyLease(lease: string): boolean {
    return this.#state.leased.countMaxOf(lease) > CHEAP_COST_MAX
  }

  /**
   * Returns true if `covers` holds for every key of the lease. Enclosing ranges are tried first.
   */
  areLeasedKeysCovered(
    lease: string,
    covers: (key: Uint8Array, rangeEnd?: Uint8Array) => boolean,
  ): boolean {
    return this.#state.leased.areCovered(lease, covers)
  }

  /**
   * Evaluates the guards and executes one branch atomically. The request has passed validateTxn.
   */
  txn(request: TxnRequest, options: TxnOptions = {}): TxnResult | Refusal {
    const path = planTxn(this.#state, request, options)
    if ('ok' in path) return path
    const txn = this.begin()
    return this.#commitTxn(txn, atOnce(executeTxn(txn, path)))
  }

  /** With `skipsRanges` the result's ranges are empty, for a member that has no client waiting. */
  *txnInSlices(
    request: TxnRequest,
    options: TxnOptions & { readonly skipsRanges?: boolean; readonly sliceKeys?: number },
  ): Slices<TxnResult | Refusal> {
    const { skipsRanges = false, sliceKeys = SLICE_KEYS } = options
    const sliced = new SlicedTxn(this.#state, { sliceKeys, skipsRanges })
    yield* sliced.evaluateGuards(request)
    const path = planTxn(this.#state, request, options, sliced)
    if ('ok' in path) return path
    const txn = this.#beginSliced()
    return this.#commitTxn(txn, yield* executeTxn(txn, path, sliced))
  }

  /** Acts as `txn`, for a transaction that only reads (`isReadOnlyTxn`). */
  readTxn(request: TxnRequest): TxnResult | Refusal {
    invariant(isReadOnlyTxn(request), 'a transaction that writes is read')
    if (this.isWriting) return atOnce(this.readTxnInSlices(request))
    const refusals = this.#refuseSkippedIn(request)
    return unlessRefused(this.txn(request), refusals)
  }

  /** Returns true if `txn` or `readTxn` may block other work. */
  isCostlyTxn(request: TxnRequest): boolean {
    return txnCost(this.#state, request) > CHEAP_COST_MAX
  }

  /** Returns true if `txn` would examine at most `keysMax` keys now, as txn-work.ts counts them. */
  isTxnWithin(request: TxnRequest, keysMax: number): boolean {
    return new TxnWork(this.#state, request, keysMax).fits()
  }

  /** Returns the result of `readTxn` at the first slice, despite later writes and compactions. */
  *readTxnInSlices(request: TxnRequest, sliceKeys = SLICE_KEYS): Slices<TxnResult | Refusal> {
    this.#checkIdle()
    const read = new SlicedRead(this.#state, new SliceBudget(sliceKeys))
    const oldest = read.oldestNeeded([...request.success, ...request.failure])
    const refusals = this.#refuseSkippedIn(request)
    const result = yield* this.#compactor.keeping(oldest, read.txn(request))
    if (result.ok) this.#counts.addTxn(result)
    return unlessRefused(result, refusals)
  }

  /**
   * Makes all history before `revision` unreadable at once. {@link compactStep} frees the memory.
   */
  compact(revision: number): { readonly ok: true } | Refusal {
    this.#checkWritable()
    return this.#compactor.compact(revision)
  }

  /**
   * Adds `prefix` to the trimmed prefixes, and compacts all of them to `revision`, so that an idle
   * prefix frees its history too. Returns false if there is no space for another prefix.
   */
  maybeTrim(prefix: Uint8Array, revision: number): boolean {
    this.#checkWritable()
    const state = this.#state
    const goal = Math.min(revision, state.revision)
    let trimmed = state.trimmed.with(prefix, goal)
    if (trimmed.bytes > PREFIXES_BYTES_MAX && state.trimmed.revision <= state.compactRevision) {
      // A compaction of all keys has overtaken the trims, so prefixes without keys can be forgotten.
      const used = state.trimmed.prefixes.filter((key) => {
        const { from, to } = placesOf(state, { key, rangeEnd: prefixEnd(key) })
        return state.index.liveCount(from, to) > 0
      })
      trimmed = new TrimmedPrefixes(used, state.trimmed.revision).with(prefix, goal)
    }
    if (trimmed.bytes > PREFIXES_BYTES_MAX) return false
    state.trimmed = trimmed
    return true
  }

  /** The revision after which about `bytes` of records follow, or 0. It differs between members. */
  revisionBefore(bytes: number): number {
    let followingBytes = 0
    for (const slab of this.#state.log.slabs.toReversed()) {
      const lastWord = slab.usedWords - (bytes - followingBytes) / 4
      followingBytes += slab.usedWords * 4
      if (lastWord <= 0) continue
      let record = slab.count - 1
      while (record > 0 && slab.offsetAt(record) >= lastWord) record--
      return slab.main(slab.offsetAt(record))
    }
    return 0
  }

  /**
   * Skips revisions, so that this store never reuses a revision that another store with the same
   * history has since given to a change. Throws INVALID_ARGUMENT if the revision would be out of
   * range.
   */
  raiseRevision(by: number): void {
    this.#checkWritable()
    const raised = this.#state.revision + by
    if (by < 0 || !Number.isSafeInteger(raised)) {
      throw new RaftbaseError('INVALID_ARGUMENT', 'revision out of range', {
        details: { revision: this.#state.revision, by },
      })
    }
    this.#state.revision = raised
  }

  /**
   * Does about `maxRecords` records of compaction work. Returns true if more can be done now.
   * `freePart` is the part of the store's space that live data leaves.
   */
  compactStep(maxRecords: number, freePart = 1): boolean {
    this.#checkIdle()
    return !this.isWriting && this.#compactor.step(maxRecords, freePart)
  }

  /**
   * Returns the state hash at `revision`, or with 0 at the latest. Unless the hash is remembered,
   * this reads the whole state at once.
   */
  hash(revision: number): HashResult | Refusal {
    this.#checkIdle()
    return this.#compactor.hash(revision)
  }

  /** Computes the state hash at a fixed revision in steps. */
  hashing(revision: number): Hashing {
    this.#checkIdle()
    return new Hashing(this.#state, this.#compactor, revision)
  }

  /** Sums up the store as it is at the first slice. All members get the same text. */
  *fingerprint(sliceRecords: number): Slices<string> {
    this.#checkIdle()
    const work = fingerprintOf(this.#state, sliceRecords)
    return yield* this.#compactor.keeping(this.compactRevision, work)
  }

  /**
   * Returns the changes from main revision `from` on, up to the end of the revision that reaches
   * `maxCount` changes or `maxBytes` of keys and values. It refuses a `from` below the compact
   * revision, and returns no changes for a future one.
   */
  changes(
    from: number,
    maxCount: number,
    maxBytes = Infinity,
    revisionKeysMax = Infinity,
  ): ChangesResult | Refusal {
    this.#checkIdle()
    if (from < this.#state.compactRevision) return refuse('compacted', this.#state)
    return readChanges(this.#state, { from, maxCount, maxBytes, revisionKeysMax })
  }

  /**
   * Acts as `changes`, for a caller that reads after every write. It also returns compacted changes
   * that {@link compactStep} has not removed yet.
   */
  recentChanges(from: number, maxCount: number, revisionKeysMax: number): ChangesResult {
    this.#checkIdle()
    return readChanges(this.#state, { from, maxCount, maxBytes: Infinity, revisionKeysMax })
  }

  /** Returns the changes of one revision, as `recentChanges` would. */
  changesInSlices(revision: number, budget: SliceBudget): Slices<Records> {
    return readRevision(this.#state, revision, budget)
  }

  /** Keeps the versions of `revision` while `work` lasts, as far as they are not compacted yet. */
  keeping(revision: number, work: Slices<void>): Slices<void> {
    return this.#compactor.keeping(Math.max(revision, this.compactRevision), work)
  }

  /** Removes nothing at all while `work` lasts, not even what is compacted already. */
  keepingAll(work: Slices<void>): Slices<void> {
    return this.#compactor.suspended(work)
  }

  /**
   * Returns the key as it was before revision `main`, or undefined if it did not exist or was
   * removed after a compaction.
   */
  before(key: Uint8Array, main: number): KeyValue | undefined {
    this.#checkIdle()
    return this.#recordAt(this.#state.locateLive(key, main - 1))
  }

  /** Pins the current state without copying it. The caller must release it after reading. */
  capture(): StoreSnapshot {
    this.#checkIdle()
    return new StoreSnapshot(this.#state, this.#compactor.remembered)
  }

  #refuseSkipped({ revision = 0 }: RangeQuery): Refusal | undefined {
    const end = revision > 0 ? this.gaps.endForRead(revision) : undefined
    if (end === undefined) return undefined
    return refuse('compacted', { revision: this.revision, compactRevision: end })
  }

  #refuseSkippedIn({ success, failure }: TxnRequest): BranchRefusals {
    return {
      success: this.#refuseSkippedAmong(success),
      failure: this.#refuseSkippedAmong(failure),
    }
  }

  #refuseSkippedAmong(ops: readonly TxnOp[]): Refusal | undefined {
    for (const op of ops) {
      const refusal = op.type === 'range' ? this.#refuseSkipped(op.range) : undefined
      if (refusal !== undefined) return refusal
    }
    return undefined
  }

  #recordAt(location: Location): KeyValue | undefined {
    if (location < 0) return undefined
    const records = new Records()
    pushAt(this.#state, records, location)
    return records.at(0)
  }

  #beginSliced(): WriteTxn {
    this.#checkWritable()
    this.#state.beginSlicedWrite()
    return new WriteTxn(this.#state, () => this.#state.endSlicedWrite())
  }

  #commitTxn(txn: WriteTxn, result: TxnResult): TxnResult {
    txn.commit()
    this.#counts.addTxn(result)
    return result
  }

  #checkWritable(): void {
    this.#checkIdle()
    invariant(!this.isWriting, 'store changed while a write in slices is open')
  }

  #checkIdle(): void {
    invariant(!this.#isExclusive, 'store used while a transaction is open')
  }
}
