// Finds the revisions that a raise has skipped. A restore that loses the last writes leaves their
// revisions in such a gap, so a client that asks for one has seen a history that no longer exists.
// It gets "compacted" and starts over, while the history before the gap stays readable:
//
//     revision   7  8 | 9  10  11 | 12  13     restored at 8, raised to 12, and written once
//     read       +  + | -   -   - |  +   +
//     watch      +  + | +   -   - |  +   +     a watcher from 9 has seen nothing after 8
//
// Gaps are not stored, because every revision that was written has a record until it is compacted
// or trimmed. Older members know no gaps, so they must never decide the outcome of a log entry.

import type { State } from './state.ts'

/** Tells the skipped revisions from those whose records were trimmed. */
export interface SkipRecord {
  isSkipped(revision: number): boolean
  /** Returns true where a raise has ended, which no write shows if another raise follows it. */
  endsRun(revision: number): boolean
}

export class RevisionGaps {
  skipRecord: SkipRecord | undefined
  readonly #state: State

  constructor(state: State) {
    this.#state = state
  }

  /** Returns the revision at which the gap ends, if a read at `revision` lies in one. */
  endForRead(revision: number): number | undefined {
    const state = this.#state
    if (revision >= state.revision || revision < state.compactRevision) return undefined
    return this.#isPassedOver(revision) ? this.#nextWritten(revision) - 1 : undefined
  }

  /** Returns the revision at which the gap ends, if a watcher has received a revision of one. */
  endForWatch(startRevision: number): number | undefined {
    const end = this.endForRead(startRevision)
    return end !== undefined && this.#isPassedOver(startRevision - 1) ? end : undefined
  }

  /** The last revision of a raise has no record either, but the store has been at it. */
  #isPassedOver(revision: number): boolean {
    if (!this.#isSkipped(revision) || !this.#isSkipped(revision + 1)) return false
    return this.skipRecord?.endsRun(revision) !== true
  }

  #isSkipped(revision: number): boolean {
    // An empty store has revision 1, without a record.
    if (revision <= 1 || this.#nextWritten(revision) === revision) return false
    return revision >= this.#state.trimmed.revision || this.skipRecord?.isSkipped(revision) === true
  }

  /** Returns the first revision from `revision` on that has a record, or else the next to come. */
  #nextWritten(revision: number): number {
    const { log, revision: latest } = this.#state
    const slab = log.slabs[log.slabPositionOfMain(revision)]
    return slab?.main(slab.offsetAt(slab.positionOfMain(revision))) ?? latest + 1
  }
}
