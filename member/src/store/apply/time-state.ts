// The time-related part of the replicated state, from feature level 2 on: the last timestamp of the
// log, the lineage and the revision table. Of these, only the timestamp affects the outcome of a
// request, through deadlines.

import type { DecodedRequest } from './request.ts'
import { type RevisionBlock, type RunWriter, SKIPPED } from './revision-block.ts'
import { RevisionTable } from './revision-table.ts'

export interface RestoredTime {
  readonly timeMs?: number
  readonly lineage?: string | undefined
  readonly revisionBlocks?: readonly RevisionBlock[]
}

export class TimeState {
  readonly revisions: RevisionTable
  timeMs: number
  lineage: string | undefined
  readonly #store: { readonly revision: number }

  constructor(store: { readonly revision: number }, restored: RestoredTime = {}) {
    this.#store = store
    this.revisions = new RevisionTable(store, restored.revisionBlocks)
    this.timeMs = restored.timeMs ?? 0
    this.lineage = restored.lineage
  }

  /** Returns the cluster time of the next entry. */
  timeOf({ timeMs }: DecodedRequest): number {
    return timeMs === 0 ? this.timeMs : timeMs
  }

  /** Records a request that was executed or refused. `before` is the store's previous revision. */
  applied(decoded: DecodedRequest, before: number, auth: { readonly isEnabled: boolean }): void {
    const { timeMs, caller, request } = decoded
    this.lineage ??= lineageOf(decoded)
    if (timeMs !== 0) {
      // An empty run marks where the time begins or steps back, even if nothing is written.
      const begins = this.timeMs === 0 || timeMs < this.timeMs
      if (begins) this.revisions.record(before + 1, timeMs, SKIPPED)
      this.timeMs = timeMs
    }
    const user = auth.isEnabled && caller?.isOwn !== true ? caller?.user : undefined
    this.#record(before, request?.type === 'raiseRevision' ? SKIPPED : user)
  }

  /** Returns what a new cluster inherits, whose revision may have been raised from `before`. */
  forNewCluster(before: number): RestoredTime {
    this.#record(before, SKIPPED)
    return { timeMs: this.timeMs, revisionBlocks: this.revisions.blocks }
  }

  #record(before: number, writer: RunWriter): void {
    if (this.#store.revision === before || this.timeMs === 0) return
    this.revisions.record(before + 1, this.timeMs, writer)
  }
}

/** The origin is 64 random bits, which a member draws again whenever it opens its data. */
function lineageOf({ origin, timeMs }: DecodedRequest): string {
  return (BigInt(`0x0${origin}`) ^ BigInt(timeMs)).toString(16).padStart(16, '0')
}
