// Runs random changes, compactions and snapshots while watchers are added, removed and paused. The
// changes that each watcher receives are compared with its request.

import { strict as assert } from 'node:assert'
import { compareBytes } from '../../../../lib/bytes.ts'
import { SeededPrng } from '../../../../lib/prng.ts'
import { intervalKind } from '../../../../member/src/store/mvcc/requests.ts'
import {
  Store,
  type WatchBatch,
  type Watcher,
  Watchers,
  type WatchOwner,
  type WatchRequest,
} from '../../../../member/src/store/mvcc/store.ts'
import { copyOf, edgeKeys, RequestSource } from './support.ts'

interface Change {
  readonly main: number
  readonly key: Uint8Array
  readonly isTombstone: boolean
}

function describeChange({ main, key, isTombstone }: Change): string {
  return `${main} ${isTombstone ? 'delete' : 'put'} ${Buffer.from(key).toString('hex')}`
}

/** Records the changes that it watches, until it is notified of a compaction. */
class Listener implements WatchOwner {
  readonly request: WatchRequest
  readonly start: number
  readonly heard: Change[] = []
  isReady = true
  compactedAt: number | undefined
  deliveredRevision = 0

  constructor(request: WatchRequest, revision: number) {
    this.request = request
    const { startRevision = 0 } = request
    this.start = startRevision === 0 ? revision + 1 : startRevision
  }

  deliver({ revision, records, rows }: WatchBatch): void {
    assert(this.isReady, 'a batch was delivered to a paused owner')
    assert(rows.length > 0)
    const before = this.heard.at(-1)?.main ?? 0
    for (const row of rows) {
      const main = records.modRevision(row)
      assert(main > before, 'a revision was split, or delivered again')
      const key = Uint8Array.from(records.key(row))
      this.heard.push({ main, key, isTombstone: records.isTombstone(row) })
    }
    assert(revision >= this.heard.at(-1)!.main)
    assert(revision >= this.deliveredRevision)
    this.deliveredRevision = revision
  }

  compacted(compactRevision: number): void {
    this.compactedAt = compactRevision
  }

  wants({ main, key, isTombstone }: Change): boolean {
    const { request } = this
    if (main < this.start) return false
    if (isTombstone ? request.isWithoutDeletes === true : request.isWithoutPuts === true)
      return false
    const kind = intervalKind(request)
    if (kind === 'point') return compareBytes(key, request.key) === 0
    if (compareBytes(key, request.key) < 0) return false
    return kind === 'from' || compareBytes(key, request.rangeEnd!) < 0
  }
}

export class WatchedStore {
  readonly #prng: SeededPrng
  readonly #source: RequestSource
  readonly #journal: Change[] = []
  readonly #watched = new Map<Listener, Watcher>()
  readonly #all: Listener[] = []
  #store = new Store()
  readonly #watchers: Watchers

  constructor(seed: number) {
    // With odd seeds, most revisions of several changes count as large.
    this.#watchers = new Watchers(this.#store, seed % 2 === 1 ? 2 : undefined)
    this.#prng = new SeededPrng(seed)
    this.#source = new RequestSource(this.#prng, edgeKeys(this.#prng, 20))
  }

  step(): void {
    const kind = this.#prng.next(100)
    if (kind < 45) this.#write()
    else if (kind < 60) this.#watchers.changed()
    else if (kind < 80) this.#catchUp()
    else if (kind < 87) this.#add()
    else if (kind < 89) this.#remove()
    else if (kind < 97) this.#turn()
    else if (kind < 98) this.#compact()
    else if (kind < 99) this.#install()
  }

  /** Lets all watchers catch up. Returns the total number of changes that they have received. */
  finish(): number {
    this.#watchers.changed()
    this.#forgetCompacted()
    for (const [listener, watcher] of this.#watched) {
      listener.isReady = true
      this.#watchers.resume(watcher)
    }
    for (let round = 0; this.#watchers.hasUnsynced; round++) {
      assert(round < 10_000, 'the watchers never become synced')
      this.#watchers.catchUp({ recordsMax: 10, bytesMax: 10_000 })
    }
    this.#forgetCompacted()
    assert.equal(this.#watchers.count, this.#watched.size)
    for (const [listener, watcher] of this.#watched) {
      assert.equal(this.#watchers.isSynced(watcher), listener.start <= this.#store.revision + 1)
    }
    for (const listener of this.#all) this.#check(listener)
    return this.#all.reduce((sum, { heard }) => sum + heard.length, 0)
  }

  #write(): void {
    const from = this.#store.revision + 1
    const kind = this.#prng.next(10)
    if (kind < 6) this.#store.put(this.#source.put())
    else if (kind < 8) this.#store.delete(this.#source.interval())
    else this.#store.txn(this.#source.txn(this.#store.revision))
    const changes = this.#store.changes(from, Infinity)
    if (!changes.ok) throw new Error('the newest changes are compacted')
    const { records } = changes
    for (let row = 0; row < records.length; row++) {
      const key = Uint8Array.from(records.key(row))
      const isTombstone = records.isTombstone(row)
      this.#journal.push({ main: records.modRevision(row), key, isTombstone })
    }
  }

  #catchUp(): void {
    this.#watchers.catchUp({ recordsMax: 1 + this.#prng.next(30), bytesMax: 5000 })
  }

  #add(): void {
    const { revision } = this.#store
    const interval = this.#source.interval()
    if (intervalKind(interval) === 'span' && compareBytes(interval.rangeEnd!, interval.key) <= 0)
      return
    const request: WatchRequest = {
      ...interval,
      ...(this.#source.chance(60) ? { startRevision: 1 + this.#prng.next(revision + 5) } : {}),
      isWithoutPuts: this.#source.chance(10),
      isWithoutDeletes: this.#source.chance(10),
    }
    const listener = new Listener(request, revision)
    this.#all.push(listener)
    this.#watched.set(listener, this.#watchers.add(request, listener))
    this.#forgetCompacted()
  }

  #remove(): void {
    const [listener] = [...this.#watched.keys()].slice(this.#prng.next(this.#watched.size + 1))
    if (listener === undefined) return
    this.#watchers.remove(this.#watched.get(listener)!)
    this.#watched.delete(listener)
    this.#all.splice(this.#all.indexOf(listener), 1)
  }

  /** Randomly pauses and resumes the listeners. */
  #turn(): void {
    for (const [listener, watcher] of this.#watched) {
      if (!this.#source.chance(listener.isReady ? 5 : 60)) continue
      listener.isReady = !listener.isReady
      if (listener.isReady) this.#watchers.resume(watcher)
    }
  }

  #compact(): void {
    const { revision } = this.#store
    this.#store.compact(revision - this.#prng.next(300))
    this.#watchers.changed()
    while (this.#source.chance(80) && this.#store.compactStep(50));
  }

  /** Installs a snapshot, as a member does that was away while the others wrote and compacted. */
  #install(): void {
    for (let count = this.#prng.next(40); count > 0; count--) this.#write()
    if (this.#source.chance(30)) this.#store.compact(this.#store.revision - this.#prng.next(30))
    this.#store = copyOf(this.#store)
    this.#watchers.install(this.#store)
  }

  #forgetCompacted(): void {
    for (const listener of this.#watched.keys()) {
      if (listener.compactedAt !== undefined) this.#watched.delete(listener)
    }
  }

  #check(listener: Listener): void {
    const wanted = this.#journal.filter((change) => listener.wants(change))
    const heard = listener.heard.map(describeChange)
    const { compactedAt } = listener
    if (compactedAt === undefined) {
      assert.deepEqual(heard, wanted.map(describeChange))
      return
    }
    assert.deepEqual(heard, wanted.slice(0, heard.length).map(describeChange))
    const next = wanted[heard.length]?.main ?? Infinity
    assert(Math.min(next, listener.start) < compactedAt)
  }
}
