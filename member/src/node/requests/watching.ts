// Lets watchers hear of changes: at once those in step, in slices between other work those that read history.

import type { Timers } from '../../../../lib/clock.ts'
import type { StateMachine } from '../../apply/state-machine.ts'
import {
  type HistorySlice,
  type KeyValue,
  type Watcher,
  Watchers,
  type WatchOwner,
  type WatchRequest,
} from '../../mvcc/store.ts'

/** So much history is looked at in one go: a few milliseconds, and bounded memory for readers that are slow. */
const SLICE: HistorySlice = { recordsMax: 500, bytesMax: 1024 * 1024 }

export class Watching {
  readonly #timers: Timers
  readonly #watchers: Watchers
  #isScheduled = false
  #isStopped = false

  constructor(timers: Timers, store: StateMachine['store']) {
    this.#timers = timers
    this.#watchers = new Watchers(store)
  }

  get count(): number {
    return this.#watchers.count
  }

  get counts(): Watchers['counts'] {
    return this.#watchers.counts
  }

  /** The interval is not empty. */
  watch(request: WatchRequest, owner: WatchOwner): Watcher {
    const watcher = this.#watchers.add(request, owner)
    this.#schedule()
    return watcher
  }

  cancel(watcher: Watcher): void {
    this.#watchers.remove(watcher)
  }

  /** Its owner takes more again. */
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

  /** Entries were applied. */
  applied(): void {
    this.#watchers.changed()
    this.#schedule()
  }

  /** A snapshot has replaced the state. */
  installed(store: StateMachine['store']): void {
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
