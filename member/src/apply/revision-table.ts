// Records the time and the writer of each revision, as part of the replicated state. The table is
// independent of compaction: it drops its oldest block when it outgrows a fixed bound.

import { RevisionBlock, RunCursor, type RunWriter, SKIPPED } from './revision-block.ts'

/** All members must drop the same blocks, so another bound needs a new feature level. */
const TABLE_BYTES_MAX = 8 * 1024 * 1024
/** A timestamp that lies this far beyond the newest one came from wrong clocks. */
const IMPLAUSIBLE_MS = 24 * 3_600_000

export interface RevisionInfo {
  readonly timeMs: number
  /** This is undefined while authentication is off, and for the expiry of a lease. */
  readonly user: string | undefined
}

export type RevisionAtTime =
  | { readonly kind: 'found'; readonly revision: number }
  | { readonly kind: 'unknown'; readonly earliestMs: number | undefined }
  /** The cluster's time stepped back, so it has passed this time more than once. */
  | { readonly kind: 'ambiguous'; readonly revisions: readonly number[] }

export class RevisionTable {
  readonly #store: { readonly revision: number }
  readonly #blocks: RevisionBlock[]
  #last: RevisionBlock | undefined

  /** The last run reaches up to the revision of `store`. */
  constructor(store: { readonly revision: number }, blocks: readonly RevisionBlock[] = []) {
    this.#store = store
    this.#blocks = [...blocks]
    this.#last = blocks.at(-1)
  }

  get blocks(): readonly RevisionBlock[] {
    return this.#blocks
  }

  /** Returns views of the blocks, which later writes do not change. */
  capture(): readonly Uint8Array[] {
    return this.#blocks.map((block) => block.bytes)
  }

  /** The revisions from `revision` on have this time and writer. */
  record(revision: number, timeMs: number, writer: RunWriter): void {
    const last = this.#last
    if (last?.lastMs === timeMs && last.lastWriter === writer) return
    const run = { revision, timeMs, writer }
    if (last?.maybeAppend(run) === true) return
    last?.seal()
    this.#last = new RevisionBlock()
    this.#last.maybeAppend(run)
    const blocks = this.#blocks
    blocks.push(this.#last)
    let bytes = blocks.reduce((sum, block) => sum + block.chargedBytes, 0)
    while (bytes > TABLE_BYTES_MAX && blocks.length > 1) bytes -= blocks.shift()!.chargedBytes
  }

  /** Returns undefined for a revision that is too old, was skipped or does not exist yet. */
  describe(revision: number): RevisionInfo | undefined {
    const block = this.#blocks.findLast(({ firstRevision }) => firstRevision <= revision)
    if (block === undefined || revision > this.#store.revision) return undefined
    let timeMs = 0
    let writer: RunWriter
    for (const run = new RunCursor(block.bytes); run.next() && run.revision <= revision; ) {
      timeMs = run.timeMs
      writer = run.writer
    }
    return writer === SKIPPED ? undefined : { timeMs, user: writer }
  }

  /** Finds the revision that the store had at a time. Any time after the last write finds that. */
  at(timeMs: number): RevisionAtTime {
    const last = this.#last
    if (last === undefined) return { kind: 'unknown', earliestMs: undefined }
    const crossings = this.#crossings(timeMs)
    if (last.lastMs <= timeMs) crossings.push({ revision: this.#store.revision, untilMs: 0 })
    // Otherwise one jump into the next year would make every time until then ambiguous.
    const plausible = crossings.filter(({ untilMs }) => untilMs < last.lastMs + IMPLAUSIBLE_MS)
    const candidates = plausible.length > 0 ? plausible : crossings
    const revisions = [...new Set(candidates.map(({ revision }) => revision))]
    if (revisions.length > 1) return { kind: 'ambiguous', revisions }
    if (revisions[0] !== undefined) return { kind: 'found', revision: revisions[0] }
    return { kind: 'unknown', earliestMs: Math.min(...this.#blocks.map((one) => one.lowestMs)) }
  }

  /** Lists each revision behind which the timestamps rise above `timeMs`. */
  #crossings(timeMs: number): { revision: number; untilMs: number }[] {
    const crossings = []
    let previousMs = Infinity
    for (const block of this.#blocks) {
      if (Math.min(previousMs, block.lowestMs) <= timeMs && timeMs < block.highestMs) {
        for (const run = new RunCursor(block.bytes); run.next(); previousMs = run.timeMs) {
          if (previousMs > timeMs || run.timeMs <= timeMs) continue
          crossings.push({ revision: run.revision - 1, untilMs: run.timeMs })
        }
      }
      previousMs = block.lastMs
    }
    return crossings
  }
}
