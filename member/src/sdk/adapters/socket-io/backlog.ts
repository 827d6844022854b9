// Keeps the latest envelopes of the topic in memory, without a gap, for connection state recovery.
// A server that has just started reads the earlier ones from the cluster's history when it needs them.

import { hasCode } from '../../../../../lib/errors.ts'
import type { Envelope } from './envelope.ts'

const BYTES_MAX = 16 * 1024 * 1024
/** The objects of a small entry take about this much memory. */
const OVERHEAD_BYTES = 512
/** Old entries are dropped in bulk, until this part of the space is used. */
const KEPT_PART = 0.9

/** The place of a message in the topic, which is the same for all servers. */
export interface Position {
  readonly revision: number
  readonly index: number
}

export interface Posted extends Position {
  readonly envelope: Envelope
  readonly bytes: number
}

/** Yields the envelopes of the revisions [low, high). The topic has a message at `high`. */
export type History = (low: number, high: number) => AsyncIterable<Posted>

export class Backlog<Item> {
  /** The position of the last message. Its revision is 0 before the first. */
  position: Position = { revision: 0, index: 0 }
  readonly #history: History
  readonly #itemOf: (envelope: Envelope) => Item | undefined
  #entries: (Position & { readonly bytes: number; readonly item: Item })[] = []
  #bytes = 0
  /** No entry from this revision on is missing. */
  #firstRevision = Infinity
  /** The history up to this revision is compacted or too long, so it is not read again. */
  #lostRevision = 0
  #reading: Promise<void> | undefined

  /** `itemOf` returns undefined for an envelope that need not be kept. */
  constructor(history: History, itemOf: (envelope: Envelope) => Item | undefined) {
    this.#history = history
    this.#itemOf = itemOf
  }

  add(posted: Posted): void {
    this.position = posted
    if (this.#firstRevision === Infinity) this.#firstRevision = posted.revision
    const entry = this.#entryOf(posted)
    if (entry === undefined) return
    this.#entries.push(entry)
    this.#bytes += entry.bytes
    if (this.#bytes <= BYTES_MAX) return
    let count = 0
    while (this.#bytes > KEPT_PART * BYTES_MAX) this.#bytes -= this.#entries[count++]!.bytes
    this.#lostRevision = this.#entries.splice(0, count).at(-1)!.revision
    this.#firstRevision = this.#lostRevision + 1
  }

  /** Returns no entries if any of them is missing. */
  after({ revision, index }: Position): readonly (Position & { readonly item: Item })[] {
    if (revision < this.#firstRevision) return []
    const last = this.#entries.findLastIndex(
      (entry) => entry.revision < revision || (entry.revision === revision && entry.index <= index),
    )
    return this.#entries.slice(last + 1)
  }

  /** Reads the history from `revision` on, if it is missing. Concurrent callers share that work. */
  async extendTo(revision: number, isLate: () => boolean): Promise<void> {
    while (revision > this.#lostRevision && revision < this.#firstRevision && !isLate()) {
      await (this.#reading ??= this.#read(revision).finally(() => (this.#reading = undefined)))
    }
  }

  async #read(low: number): Promise<void> {
    const entries = []
    let bytes = 0
    try {
      for await (const posted of this.#history(low, this.#firstRevision)) {
        const entry = this.#entryOf(posted)
        if (entry !== undefined) entries.push(entry)
        bytes += entry?.bytes ?? 0
        if (this.#bytes + bytes > BYTES_MAX) return this.#giveUp(low)
      }
    } catch (error) {
      this.#giveUp(low)
      if (!hasCode(error, 'REVISION_COMPACTED')) throw error
    }
    // Entries that were dropped during the read would leave a gap.
    if (low <= this.#lostRevision) return
    this.#entries = [...entries, ...this.#entries]
    this.#bytes += bytes
    this.#firstRevision = low
  }

  #giveUp(revision: number): void {
    this.#lostRevision = Math.max(this.#lostRevision, revision)
  }

  #entryOf({ revision, index, bytes, envelope }: Posted) {
    const item = this.#itemOf(envelope)
    return item === undefined ? undefined : { revision, index, bytes: bytes + OVERHEAD_BYTES, item }
  }
}
