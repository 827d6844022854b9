// The versioned key space: façade of this module. Every change of a key is kept under its revision until it is compacted
// away; any revision from the compact revision on can be read. State lives off the JS heap (slab.ts, key-index.ts).
//
// Pure and synchronous: the state after a sequence of operations is a function of that sequence, whatever compaction
// steps, captures and reads come between. Refusals are results. A change copies its key and value.
//
// A write in slices stays open between them. Until its last slice every reader here sees the
// revision before it, and compaction waits (docs/decisions/storage.md#0076).

import { invariant } from '../../../lib/assert.ts'
import { prefixEnd } from '../../../lib/bytes.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import { Compactor, type HashResult, type Remembered } from './compaction.ts'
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
import type { DeleteRequest, PutRequest, RangeQuery, TxnRequest } from './requests.ts'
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

export { PREFIXES_BYTES_MAX } from './trimmed-prefixes.ts'
export { isReadOnlyTxn } from './txn.ts'
export type { TxnOpResult, TxnOptions, TxnResult } from './txn.ts'
export { checkDelete, checkPut, checkRange, validateTxn } from './request-shape.ts'
export type { HashResult } from './compaction.ts'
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
  WatchBatch as Told,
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
  | 'maybeTrim'
  | 'raiseRevision'

export class Store {
  readonly #state: State
  readonly #compactor: Compactor
  readonly #counts = new OperationCounts()
  /** Whether a transaction from `begin` is open. */
  #isExclusive = false

  /** An empty store, or one around a restored state (restore.ts). */
  constructor(restored?: { readonly state: State; readonly remembered: readonly Remembered[] }) {
    this.#state = restored?.state ?? new State()
    this.#compactor = new Compactor(this.#state, restored?.remembered)
  }

  /** Main revision of the last change; 1 for a store that was never written to. */
  get revision(): number {
    return this.#state.revision
  }

  /** Reads below it are refused; -1 while never compacted. */
  get compactRevision(): number {
    return this.#state.compactRevision
  }

  /** How far {@link compactStep} has removed old versions. Differs between members. */
  get sweptRevision(): number {
    return this.#compactor.sweptRevision
  }

  /** Whether {@link compactStep} has nothing left to remove. It differs between members. */
  get isSwept(): boolean {
    return this.#compactor.isSwept
  }

  /** Whether a write in slices is open. Reading the present then costs as much as reading the past. */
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

  /** Memory behind the store, in bytes. Differs between members with the progress of their compaction. */
  get bytes(): number {
    return this.#state.log.allocatedBytes + this.#state.index.allocatedBytes
  }

  /** Bytes of all records in memory, also of those not yet removed by compaction. Differs between members. */
  get usedBytes(): number {
    return this.#state.totals.usedBytes
  }

  /** Bytes of the keys that exist at the latest revision and of their values. The same on all members. */
  get liveBytes(): number {
    return this.#state.totals.liveBytes
  }

  /** The part of `liveBytes` that is keys. Deleting a key stores it once more, in its tombstone. */
  get liveKeyBytes(): number {
    return this.#state.totals.liveKeyBytes
  }

  /** An estimate of the heap that the index of leased keys takes. */
  get leasedHeapBytes(): number {
    return this.#state.totals.leasedHeapBytes
  }

  /**
   * Reads an interval, in one go: many keys are better read in slices. Refuses an empty key, an unknown sort, and
   * revisions in the future or compacted.
   */
  range(query: RangeQuery): RangeResult | Refusal {
    this.#checkIdle()
    if (this.isWriting) return atOnce(this.rangeInSlices(query))
    this.#counts.range++
    const reason = checkRange(query)
    if (reason !== undefined) return refuse(reason, this.#state)
    const refusal = refuseRevision(query, this.#state)
    return refusal ?? evaluateRange(this.#state, query, this.#state.revision)
  }

  /** Whether `range` may hold up other work. */
  isCostlyRange(query: RangeQuery): boolean {
    return rangeCost(this.#state, query) > CHEAP_COST_MAX
  }

  /** What `range` gives at the first slice, whatever is changed or compacted before the last. */
  *rangeInSlices(query: RangeQuery, sliceKeys = SLICE_KEYS): Slices<RangeResult | Refusal> {
    this.#checkIdle()
    const read = new SlicedRead(this.#state, new SliceBudget(sliceKeys))
    const oldest = read.oldestNeeded([{ type: 'range', range: query }])
    this.#counts.range++
    return yield* this.#compactor.keeping(oldest, read.range(query))
  }

  /** The key as it exists now, or at a revision that is not compacted; undefined if it does not. */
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

  /** Deletes every key that hangs on the lease, in key order and in one revision. Returns the revision afterwards. */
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

  /** The keys that hang on the lease, in key order. */
  leasedKeys(lease: string): Uint8Array[] {
    return [...atOnce(this.leasedKeysInSlices(lease))]
  }

  /** What `leasedKeys` gives at the first slice. */
  leasedKeysInSlices(lease: string): Slices<Iterable<Uint8Array>> {
    return this.#state.leased.of(lease, new SliceBudget(SLICE_KEYS))
  }

  /** Whether `leasedKeys` may hold up other work. */
  isCostlyLease(lease: string): boolean {
    return this.#state.leased.countMaxOf(lease) > CHEAP_COST_MAX
  }

  /** Whether `covers` holds for every key of the lease. It is asked about a range around them first. */
  areLeasedKeysCovered(
    lease: string,
    covers: (key: Uint8Array, rangeEnd?: Uint8Array) => boolean,
  ): boolean {
    return this.#state.leased.areCovered(lease, covers)
  }

  /** Guards, then one of two branches, all or nothing. Its shape has been validated (validateTxn). */
  txn(request: TxnRequest, options: TxnOptions = {}): TxnResult | Refusal {
    const path = planTxn(this.#state, request, options)
    if ('ok' in path) return path
    const txn = this.begin()
    return this.#commitTxn(txn, atOnce(executeTxn(txn, path)))
  }

  /** With `skipsRanges` the ranges of the result are empty, for a member that has no client to answer. */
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

  /** As `txn`, for one that only reads (`isReadOnlyTxn`). */
  readTxn(request: TxnRequest): TxnResult | Refusal {
    invariant(isReadOnlyTxn(request), 'a transaction that writes is read')
    return this.isWriting ? atOnce(this.readTxnInSlices(request)) : this.txn(request)
  }

  /** Whether `txn` or `readTxn` may hold up other work. */
  isCostlyTxn(request: TxnRequest): boolean {
    return txnCost(this.#state, request) > CHEAP_COST_MAX
  }

  /** Whether `txn` would examine at most `keysMax` keys now, as txn-work.ts counts them. */
  isTxnWithin(request: TxnRequest, keysMax: number): boolean {
    return new TxnWork(this.#state, request, keysMax).fits()
  }

  /** What `readTxn` gives at the first slice, whatever is changed or compacted before the last. */
  *readTxnInSlices(request: TxnRequest, sliceKeys = SLICE_KEYS): Slices<TxnResult | Refusal> {
    this.#checkIdle()
    const read = new SlicedRead(this.#state, new SliceBudget(sliceKeys))
    const oldest = read.oldestNeeded([...request.success, ...request.failure])
    const result = yield* this.#compactor.keeping(oldest, read.txn(request))
    if (result.ok) this.#counts.addTxn(result)
    return result
  }

  /** Makes everything before `revision` unreadable at once. Memory comes back by {@link compactStep}. */
  compact(revision: number): { readonly ok: true } | Refusal {
    this.#checkWritable()
    return this.#compactor.compact(revision)
  }

  /**
   * Adds `prefix` to the trimmed prefixes, and compacts all of them to `revision`, so that an idle
   * one gives its history back too. Returns false if there is no room for another prefix.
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
      if (followingBytes >= bytes) return slab.lastMain
      followingBytes += slab.usedWords * 4
    }
    return 0
  }

  /**
   * Leaves out revisions, so that no revision of this store after now is one that another store, which had the same changes
   * until now, has given to a change. Throws INVALID_ARGUMENT if that leaves the range of revisions.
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

  /** A part of the work compaction leaves behind, about `maxRecords` records. Returns whether more can be done now. */
  compactStep(maxRecords: number): boolean {
    this.#checkIdle()
    return !this.isWriting && this.#compactor.step(maxRecords)
  }

  /** The state hash at `revision`, 0 for the latest. Reads the whole state in one go unless remembered. */
  hash(revision: number): HashResult | Refusal {
    this.#checkIdle()
    return this.#compactor.hash(revision)
  }

  /** The same a part at a time, at a revision that stays the same. */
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
   * The changes from main revision `from` on, ending with the revision in which `maxCount` changes or `maxBytes` of keys and
   * values are reached. Refused if `from` is below the compact revision; empty if it is in the future.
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

  /** As `changes`, for a caller that asks after every change: what {@link compactStep} has not removed yet is there. */
  recentChanges(from: number, maxCount: number, revisionKeysMax: number): ChangesResult {
    this.#checkIdle()
    return readChanges(this.#state, { from, maxCount, maxBytes: Infinity, revisionKeysMax })
  }

  /** The changes of one revision, as `news` would give them. */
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

  /** The key as it was before revision `main`; undefined if it did not exist, or was removed after a compaction. */
  before(key: Uint8Array, main: number): KeyValue | undefined {
    this.#checkIdle()
    return this.#recordAt(this.#state.locateLive(key, main - 1))
  }

  /** Pins the state as it is now, without copying it. To be released when it has been read. */
  capture(): StoreSnapshot {
    this.#checkIdle()
    return new StoreSnapshot(this.#state, this.#compactor.remembered)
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
