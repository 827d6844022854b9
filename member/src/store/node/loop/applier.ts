// Applies committed entries in order, in time-bounded slices, so that heartbeats and ticks never
// wait for a long queue. It completes the requests of this process, and decides how much of the
// log's tail stays in memory.

import { invariant } from '../../../../../lib/assert.ts'
import type { Clock } from '../../../../../lib/clock.ts'
import { requestIn } from '../../apply/request.ts'
import {
  type ApplyOutcome,
  type ApplyResult,
  type BulkRequest,
  isBulk,
  type StateMachine,
} from '../../apply/state-machine.ts'
import type { Slices } from '../../mvcc/store.ts'
import type { Entry, Index, SnapshotMeta } from '../../../wire/raft-types.ts'
import type { Proposals } from '../requests/proposals.ts'
import type { Reads } from '../requests/reads.ts'
import type { NodeObserver } from '../types.ts'
import { applyEntry, type EntryLog } from './apply-entry.ts'

/** How long one slice of applying may hold the event loop. */
const SLICE_MS = 5
/** etcd counts an apply as slow from this duration on. */
const SLOW_MS = 100
/** The clock is checked after this many entries. */
const SLICE_ENTRIES = 4
/** A slice also ends after this many pauses within entries, in case the clock stands still. */
const SLICE_PAUSES = 256
/** The tail is dropped from memory in steps of this size. */
const CHECKPOINT_BYTES = 128 * 1024
/**
 * This much of the tail stays even if every member has it, because a member whose last record was
 * torn needs it again.
 */
const SPARE_TAIL_BYTES = 512 * 1024
/** The tail may grow by a quarter of the state for a peer that catches up, within these bounds. */
const CATCH_UP_BYTES_MIN = 16 * 1024 * 1024
const CATCH_UP_BYTES_MAX = 4 * 1024 * 1024 * 1024
/** Entries are objects on the heap, whose limit does not grow with the state. */
const TAIL_ENTRIES_MAX = 250_000
const CATCH_UP_ENTRIES_MAX = 1_250_000
/** The memory that an entry takes in addition to its data. */
export const ENTRY_OVERHEAD_BYTES = 200

interface ApplierOptions {
  readonly proposals: Proposals<ApplyResult>
  readonly reads: Reads
  readonly clock: Clock
  readonly log: EntryLog
  readonly metrics?: Pick<NodeObserver, 'count'> | undefined
  /** The ID of this process. An entry with this origin completes a local request. */
  readonly origin: string
  /** How many bytes of applied entries stay in memory for followers that lag, given the size of the state. */
  readonly tailBytesMax: (stateBytes: number) => number
  /** Reports the number and the data bytes of the applied entries, for the metrics. */
  readonly onApplied?: (entries: number, bytes: number) => void
  /** Reports the outcome of a request that is not a put, a delete, a transaction or a batch. */
  readonly onOutcome?: (outcome: ApplyOutcome) => void
  /** A snapshot is about to replace the state. */
  readonly onPaused?: () => void
  /** A snapshot has replaced the state. */
  readonly onInstalled?: () => void
}

/**
 * The state at startup. The applier must keep no reference to this object, because a snapshot
 * replaces the state and the log drops its entries.
 */
interface AppliedSoFar {
  readonly stateMachine: StateMachine
  /** The entries that the log holds in memory. The applied ones are part of the tail. */
  readonly entries: readonly Entry[]
}

export class Applier {
  readonly #options: ApplierOptions
  #stateMachine: StateMachine
  #queue: Entry[] = []
  #next = 0
  #queuedBytes = 0
  #paused = false
  /** The remaining work for the next entry, if that entry is applied in slices. */
  #costly: Slices<void> | undefined
  /**
   * The applied entries that are still in memory, in runs of at least CHECKPOINT_BYTES, oldest
   * first. Each run has its last index and its size.
   */
  #checkpoints: { readonly index: Index; readonly bytes: number }[] = []
  #checkpointedBytes = 0
  #sinceCheckpointBytes = 0
  #appliedBytes = 0
  #awaited: { readonly index: Index; readonly callback: () => void } | undefined

  constructor(options: ApplierOptions, { stateMachine, entries }: AppliedSoFar) {
    this.#options = options
    this.#stateMachine = stateMachine
    const { appliedIndex } = stateMachine
    for (const entry of entries) if (entry.index <= appliedIndex) this.#retain(entry)
  }

  get stateMachine(): StateMachine {
    return this.#stateMachine
  }

  /** True if a snapshot is about to replace the state. */
  get isPaused(): boolean {
    return this.#paused
  }

  get hasWork(): boolean {
    return !this.#paused && this.#next < this.#queue.length
  }

  /** Bytes of entry data applied since the start. */
  get appliedBytes(): number {
    return this.#appliedBytes
  }

  /** The memory of the committed entries that wait to be applied. */
  get queuedBytes(): number {
    return this.#queuedBytes
  }

  /**
   * Calls back while the state is exactly that after `index`, which may be now. It never does if
   * the index has passed or a snapshot skips it. A later call takes the place of this one.
   */
  whenAt(index: Index, callback: () => void): void {
    this.#awaited = { index, callback }
    if (!this.#paused && this.#stateMachine.appliedIndex === index) callback()
  }

  enqueue(entries: readonly Entry[]): void {
    for (const { data } of entries) this.#queuedBytes += data.length + ENTRY_OVERHEAD_BYTES
    if (this.#next === this.#queue.length) {
      this.#queue = entries as Entry[]
      this.#next = 0
    } else {
      this.#queue = this.#queue.slice(this.#next).concat(entries)
      this.#next = 0
    }
  }

  /** Applies one slice. Returns the new applied index, or undefined if there was nothing to do. */
  applySlice(): Index | undefined {
    if (!this.hasWork) return undefined
    const { clock, reads } = this.#options
    const startMs = clock.monotonicMs()
    let bytes = 0
    let pauses = 0
    const from = this.#next
    do {
      const end = Math.min(this.#next + SLICE_ENTRIES, this.#queue.length)
      while (this.#next < end) {
        const entry = this.#queue[this.#next]!
        if (!this.#step(entry)) {
          pauses++
          break
        }
        this.#next++
        bytes += entry.data.length
      }
    } while (
      this.#next < this.#queue.length &&
      pauses < SLICE_PAUSES &&
      clock.monotonicMs() - startMs < SLICE_MS
    )
    if (clock.monotonicMs() - startMs >= SLOW_MS) this.#options.metrics?.count('slowApply')
    const count = this.#next - from
    if (this.#next === this.#queue.length) {
      this.#queue = []
      this.#next = 0
    }
    this.#appliedBytes += bytes
    this.#queuedBytes -= bytes + count * ENTRY_OVERHEAD_BYTES
    this.#options.onApplied?.(count, bytes)
    const applied = this.#stateMachine.appliedIndex
    reads.applied(applied)
    return applied
  }

  /**
   * Returns the index up to which the log's tail may be dropped now, or undefined if the tail is
   * small enough. Entries after `neededAfter` stay longer.
   */
  compactable(neededAfter = Infinity): Index | undefined {
    const stateBytes = this.#stateMachine.store.bytes
    const max = this.#options.tailBytesMax(stateBytes)
    const extra = Math.min(CATCH_UP_BYTES_MAX, Math.max(CATCH_UP_BYTES_MIN, stateBytes / 4))
    let index: Index | undefined
    while (this.#checkpoints.length > 0) {
      const oldest = this.#checkpoints[0]!.index
      const count = this.#stateMachine.appliedIndex - oldest
      const fits =
        oldest > neededAfter
          ? this.#checkpointedBytes <= max + extra && count <= CATCH_UP_ENTRIES_MAX
          : this.#checkpointedBytes <= max && count <= TAIL_ENTRIES_MAX
      if (fits) break
      index = this.#forgetOldest()
    }
    return index
  }

  /**
   * Works like `compactable`, but drops from a tail of any size, given that every member has the
   * entries up to `heldByAll`.
   */
  unneeded(heldByAll: Index): Index | undefined {
    let index: Index | undefined
    while (this.#checkpointedBytes > SPARE_TAIL_BYTES && this.#checkpoints[0]!.index <= heldByAll) {
      index = this.#forgetOldest()
    }
    return index
  }

  /**
   * Stops applying until `install`, while a snapshot is read into a new state. The queued entries
   * are dropped, because the snapshot covers them.
   */
  pause(): void {
    this.#options.onPaused?.()
    this.#paused = true
    this.#queuedBytes = 0
    // Readers of the old state go on seeing it without the unfinished entry.
    this.#costly = undefined
    this.#queue = []
    this.#next = 0
  }

  install(stateMachine: StateMachine, meta: SnapshotMeta): void {
    invariant(stateMachine.appliedIndex === meta.index, 'snapshot holds another index', {
      expected: meta.index,
      actual: stateMachine.appliedIndex,
    })
    this.#stateMachine = stateMachine
    this.#paused = false
    this.#checkpoints = []
    this.#checkpointedBytes = 0
    this.#sinceCheckpointBytes = 0
    this.#options.proposals.snapshotInstalled(meta.term)
    // This must precede the waiting reads, because the snapshot may have turned authentication on.
    this.#options.onInstalled?.()
    this.#options.reads.applied(meta.index)
  }

  /** Returns true if the entry has been applied completely. */
  #step(entry: Entry): boolean {
    if (this.#costly === undefined) {
      const decoded = requestIn(entry.data)
      this.#beforeApply(entry)
      if (!isBulk(decoded, this.#stateMachine.store)) {
        this.#afterApply(entry, applyEntry(this.#stateMachine, entry, this.#options.log, decoded))
        return true
      }
      this.#costly = this.#applyInSlices(entry, decoded)
    }
    if (this.#costly.next().done !== true) return false
    this.#costly = undefined
    return true
  }

  *#applyInSlices(entry: Entry, decoded: BulkRequest): Slices<void> {
    const isOwn = decoded.origin === this.#options.origin
    const work = this.#stateMachine.applyInSlices(entry, decoded, { skipsRanges: !isOwn })
    let step = work.next()
    for (; step.done !== true; step = work.next()) {
      if (isOwn) this.#options.proposals.applying(decoded.sequence)
      yield
    }
    this.#afterApply(entry, step.value)
  }

  #beforeApply(entry: Entry): void {
    // failpoint: beforeApply if entry.data.length > 0
    // failpoint: beforeMembership if entry.change !== undefined
    if (entry.term > this.#stateMachine.appliedTerm) this.#options.proposals.termApplied(entry.term)
  }

  #afterApply(entry: Entry, result: ApplyResult | undefined): void {
    const { proposals, origin } = this.#options
    // failpoint: afterApply if entry.data.length > 0
    // failpoint: afterMembership if entry.change !== undefined
    if (result !== undefined && !isOfKeys(result.outcome)) this.#options.onOutcome?.(result.outcome)
    this.#retain(entry)
    if (this.#awaited?.index === entry.index) this.#awaited.callback()
    if (result !== undefined && result.origin === origin) proposals.applied(result.sequence, result)
  }

  #forgetOldest(): Index {
    const { index, bytes } = this.#checkpoints.shift()!
    this.#checkpointedBytes -= bytes
    return index
  }

  /** Counts an applied entry as part of the tail. */
  #retain(entry: Entry): void {
    this.#sinceCheckpointBytes += entry.data.length + ENTRY_OVERHEAD_BYTES
    if (this.#sinceCheckpointBytes >= CHECKPOINT_BYTES) {
      this.#checkpoints.push({ index: entry.index, bytes: this.#sinceCheckpointBytes })
      this.#checkpointedBytes += this.#sinceCheckpointBytes
      this.#sinceCheckpointBytes = 0
    }
  }
}

function isOfKeys({ type }: ApplyOutcome): boolean {
  return type === 'put' || type === 'txn' || type === 'deleteRange' || type === 'batch'
}
