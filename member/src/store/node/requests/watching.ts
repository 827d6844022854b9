// Delivers changes to watchers. Synced watchers get them at once. Watchers that read history get
// them in slices, between other work.

import type { Timers } from '../../../../../lib/clock.ts'
import type { StateMachine } from '../../apply/state-machine.ts'
import {
  type HistorySlice,
  type KeyValue,
  type Watcher,
  Watchers,
  type WatchOwner,
  type WatchRequest,
} from '../../mvcc/store.ts'

/**
 * The amount of history that one slice reads. It takes a few milliseconds, and bounds the memory
 * for slow readers.
 */
const SLICE: HistorySlice = { recordsMax: 500, bytesMax: 1024 * 1024 }

export class Watching {
  readonly #timers: Timers
  readonly #watchers: Watchers
  readonly #compactionListeners = new Set<() => void>()
  #store: StateMachine['store']
  #compactRevision: number
  #isScheduled = false
  #isStopped = false

  constructor(timers: Timers, store: StateMachine['store']) {
    this.#timers = timers
    this.#watchers = new Watchers(store)
    this.#store = store
    this.#compactRevision = store.compactRevision
  }

  get count(): number {
    return this.#watchers.count
  }

  get counts(): Watchers['counts'] {
    return this.#watchers.counts
  }

  /** The key range must not be empty. */
  watch(request: WatchRequest, owner: WatchOwner): Watcher {
    const watcher = this.#watchers.add(request, owner)
    this.#schedule()
    return watcher
  }

  cancel(watcher: Watcher): void {
    this.#watchers.remove(watcher)
  }

  /** Called when the watcher's owner can take changes again. */
  resume(watcher: Watcher): void {
    this.#watchers.resume(watcher)
    this.#schedule()
  }

  isInStep(watcher: Watcher): boolean {
    return this.#watchers.isSynced(watcher)
  }

  before(key: Uint8Array, main: number): KeyValue | undefined {
    return this.#watchers.before(key, main)
  }

  /** Called after entries have been applied. */
  applied(): void {
    this.#watchers.changed()
    this.#schedule()
    if (this.#store.compactRevision === this.#compactRevision) return
    this.#compactRevision = this.#store.compactRevision
    for (const listener of this.#compactionListeners) listener()
  }

  /** Calls `listener` after each compaction. Returns a function that removes the listener. */
  onCompaction(listener: () => void): () => void {
    this.#compactionListeners.add(listener)
    return () => this.#compactionListeners.delete(listener)
  }

  /** Called when a snapshot has replaced the state. */
  installed(store: StateMachine['store']): void {
    this.#store = store
    this.#watchers.install(store)
    this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isStopped || !this.#watchers.hasUnsynced) return
    this.#isScheduled = true
    this.#timers.endOfTurn(() => {
      this.#isScheduled = false
      if (!this.#isStopped) this.#watchers.catchUp(SLICE)
      this.#schedule()
    })
  }
}
