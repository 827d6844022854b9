// Holds the end of the log while it is read at startup. Committed entries are applied at once, and
// only the newest of them are kept for lagging followers. A log may be many times longer than the
// kept part, so entries wait as bytes in reused memory and become objects only at the end. That way
// a start leaves no garbage in the heap for the process to hold on to.

import { requestIn } from '../../apply/request.ts'
import { isBulk, type LoginOutcome, type StateMachine } from '../../apply/state-machine.ts'
import { TOKENS_MAX } from '../../auth/auth-store.ts'
import type { Slices } from '../../mvcc/store.ts'
import type { InitialState } from '../../raft/raw-node.ts'
import type { HardState, SnapshotMeta } from '../../../wire/raft-types.ts'
import type { LogRecord } from '../../wal/wal.ts'
import { ENTRY_OVERHEAD_BYTES } from '../loop/applier.ts'
import { applyEntry, type EntryLog } from '../loop/apply-entry.ts'
import { PackedEntries } from './packed-entries.ts'

/**
 * The tail may exceed its limit by this share before old entries are dropped, because dropping
 * takes time.
 */
const EXCESS = 0.25
/** A longer tail would slow the start, and only helps if this member soon becomes the leader. */
const TAIL_BYTES_MAX = 64 * 1024 * 1024

interface ReplayedTailOptions {
  readonly stateMachine: StateMachine
  readonly log: EntryLog
  /** The snapshot that the state was built from. */
  readonly after: SnapshotMeta | undefined
  /** Returns the bytes of applied entries to keep, given the size of the state. */
  readonly tailBytesMax: (stateBytes: number) => number
}

export class ReplayedTail {
  /** The newest logins whose tokens the state does not keep, because they are below level 5. */
  readonly logins: LoginOutcome[] = []
  readonly #stateMachine: StateMachine
  readonly #tailBytesMax: (stateBytes: number) => number
  readonly #log: EntryLog
  readonly #entries: PackedEntries
  #appliedBytes = 0
  #commit: number

  constructor({ stateMachine, after, tailBytesMax, log }: ReplayedTailOptions) {
    this.#stateMachine = stateMachine
    this.#log = log
    this.#tailBytesMax = tailBytesMax
    const { index, term } = after ?? { index: 0, term: 0 }
    this.#entries = new PackedEntries({ index, term })
    this.#commit = index
  }

  /** The bytes of entry data that were applied. */
  get appliedBytes(): number {
    return this.#appliedBytes
  }

  /** Copies what it keeps of `batch`. It pauses only within an entry that changes many keys. */
  *add(batch: LogRecord): Slices<void> {
    const entries = this.#entries
    if (batch.snapshot !== undefined) entries.cutAfter(entries.start.index)
    const first = batch.entries[0]
    if (first !== undefined) entries.cutAfter(first.index - 1)
    for (const entry of batch.entries) entries.push(entry)
    if (batch.hardState !== undefined) this.#commit = Math.max(this.#commit, batch.hardState.commit)
    yield* this.#applyCommitted()
    const max = this.#max()
    if (this.#size() > max * (1 + EXCESS)) this.#forgetOld(max)
  }

  initialState(hardState: HardState | undefined): InitialState {
    this.#forgetOld(this.#max())
    const { appliedIndex, appliedTerm, confState } = this.#stateMachine
    const stored = hardState ?? { term: 0, vote: undefined, commit: 0 }
    const term = Math.max(stored.term, appliedTerm)
    return {
      // A vote belongs to its term. If the snapshot has a newer term, this member has sent no vote
      // in it.
      hardState: {
        term,
        vote: term === stored.term ? stored.vote : undefined,
        commit: Math.max(stored.commit, appliedIndex),
      },
      confState,
      applied: appliedIndex,
      logStart: this.#entries.start,
      entries: this.#entries.unpack(),
    }
  }

  *#applyCommitted(): Slices<void> {
    const machine = this.#stateMachine
    const upTo = Math.min(this.#commit, this.#entries.lastIndex)
    while (machine.appliedIndex < upTo) {
      const entry = this.#entries.at(machine.appliedIndex + 1)
      this.#appliedBytes += entry.data.length
      const decoded = requestIn(entry.data)
      if (isBulk(decoded, machine.store)) {
        yield* machine.applyInSlices(entry, decoded, { skipsRanges: true })
        continue
      }
      const outcome = applyEntry(machine, entry, this.#log, decoded)?.outcome
      if (outcome?.type !== 'login' || outcome.isReplicated) continue
      if (this.logins.push(outcome) > TOKENS_MAX) this.logins.splice(0, TOKENS_MAX / 2)
    }
  }

  #max(): number {
    return Math.min(TAIL_BYTES_MAX, this.#tailBytesMax(this.#stateMachine.store.bytes))
  }

  /** Counts the size as the applier does while the member runs. */
  #size(): number {
    return sizeOf(this.#entries.dataBytes, this.#entries.count)
  }

  /** Drops the oldest applied entries until no more than `max` bytes are left. */
  #forgetOld(max: number): void {
    const entries = this.#entries
    let { dataBytes, count } = entries
    let index = entries.start.index
    while (index < this.#stateMachine.appliedIndex && sizeOf(dataBytes, count) > max) {
      dataBytes -= entries.lengthAt(++index)
      count--
    }
    entries.dropThrough(index)
  }
}

function sizeOf(dataBytes: number, count: number): number {
  return dataBytes + count * ENTRY_OVERHEAD_BYTES
}
