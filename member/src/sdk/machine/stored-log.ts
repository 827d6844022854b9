// Tracks the stored keys of a machine, without I/O. It turns them into ordered entries, first from
// one read of all keys and then from a watch. Any write or deletion that a machine would not have
// made throws MACHINE_DAMAGED before it can reach the state.

import type { KeyValue } from '../../wire/mvcc.gen.ts'
import {
  countOf,
  type EntryHeader,
  type Head,
  type KeyKind,
  kindOfKey,
  type Layout,
  type LogEntry,
  MARKER,
  type OldHead,
  textOf,
  unseal,
} from './layout.ts'

/** The quota counts this many bytes for a key in addition to its key and value. */
const KEY_OVERHEAD_BYTES = 256

export interface Loaded {
  readonly pieces: readonly Uint8Array[]
  /** The entries after the snapshot, in order. */
  readonly log: readonly KeyValue[]
}

export class StoredLog {
  readonly #layout: Layout
  /** The entries that no snapshot covers, by key and oldest first. */
  readonly #uncovered = new Map<string, { readonly revision: number; readonly bytes: number }>()
  /** An entry counts only once the counter has followed it in the same revision. */
  #uncounted: KeyValue | undefined
  /** The format is undefined while the machine has no keys. */
  format: 1 | 2 | undefined
  counter: KeyValue | undefined
  head: Head | undefined
  oldHead: OldHead | undefined
  /** The revision at which the head of the current format was written, or 0. */
  headRevision = 0
  /** The revision of the last entry in the snapshot. */
  coveredRevision = 0
  uncoveredBytes = 0
  /** True while the state still depends on keys of format 1. */
  needsOldKeys = false
  /** True if `load` found entries that the snapshot covers, whose writer has not deleted them. */
  hasLeftovers = false

  constructor(layout: Layout) {
    this.#layout = layout
  }

  /** Takes all keys as they were at one revision, in key order. */
  load(byKind: ReadonlyMap<KeyKind, readonly KeyValue[]>): Loaded {
    const all = (kind: KeyKind): readonly KeyValue[] => byKind.get(kind) ?? []
    const after = (kind: KeyKind): KeyValue[] =>
      all(kind)
        .filter((kv) => kv.modRevision > this.coveredRevision)
        .toSorted((a, b) => a.modRevision - b.modRevision)
    const [[marker], [counter], [head]] = [all('marker'), all('counter'), all('head')]
    let old: KeyValue[] = []
    if (head === undefined) {
      for (const kv of all('oldHead')) this.#takeOldHead(kv)
      old = after('oldEntry').filter((kv) => kv.modRevision < (marker?.modRevision ?? Infinity))
      for (const kv of old) this.#takeOldEntry(kv)
    }
    if ((marker ?? counter ?? head ?? all('entry')[0]) !== undefined) {
      if (marker === undefined || counter === undefined) throw this.#damaged('a key is missing')
      this.#takeMarker(marker)
      this.counter = counter
    }
    if (head !== undefined) {
      this.#takeHead(head, (key) => all('entry').find((kv) => textOf(kv.key) === key)?.modRevision)
    }
    const log = after('entry')
    for (const kv of log) this.#remember(kv)
    // The last entry of the snapshot always stays.
    this.hasLeftovers =
      head !== undefined && all('entry').length + all('oldEntry').length > log.length + 1
    if (counter !== undefined && countOf(counter) !== (this.head?.index ?? 0) + log.length) {
      throw this.#damaged('entries were added or deleted')
    }
    if (log.some((kv) => kv.modRevision > counter!.modRevision)) {
      throw this.#damaged('an entry was overwritten')
    }
    const pieces = [...all('piece'), ...all('oldPiece')].filter((kv) =>
      this.#isSnapshotPiece(textOf(kv.key)),
    )
    if (pieces.length !== ((this.head ?? this.oldHead)?.pieces ?? 0)) {
      throw this.#damaged('pieces of the snapshot were added or deleted')
    }
    return { pieces: pieces.map(({ value }) => value), log: [...old, ...log] }
  }

  /** Takes a put from the watch. Returns the entry that is to be applied now, if there is one. */
  put(kind: KeyKind, kv: KeyValue): KeyValue | undefined {
    this.mustHaveNoLease(kv)
    if (kind === 'counter') return this.#takeCounter(kv)
    if (this.#uncounted !== undefined) throw this.#damaged('an entry was added', this.#uncounted)
    const isReplaceable = kind === 'head' || kind === 'oldHead' || kind === 'oldPiece'
    if ((!isReplaceable && kv.version > 1) || this.#isSnapshotPiece(textOf(kv.key))) {
      throw this.#damaged('a key was overwritten', kv)
    }
    if (kind === 'entry') {
      this.#unseal(kv)
      this.#uncounted = kv
    }
    if (kind === 'marker') this.#takeMarker(kv)
    if (kind === 'head') this.#takeHead(kv, (key) => this.#uncovered.get(key)?.revision)
    if (kind === 'oldHead' && this.head === undefined) this.#takeOldHead(kv)
    // A 0.2.0 program may append after the marker. It stops there, and its entry is ignored.
    if (kind !== 'oldEntry' || this.format === 2) return undefined
    this.#takeOldEntry(kv)
    return kv
  }

  /** Takes a deletion from the watch. */
  deleted(kind: KeyKind, key: string, revision: number): void {
    const isNeeded =
      ['marker', 'counter', 'head'].includes(kind) ||
      (kind === 'oldHead' && this.head === undefined) ||
      key === this.head?.lastKey ||
      this.#uncovered.has(key) ||
      this.#isSnapshotPiece(key)
    if (isNeeded) throw this.#layout.damaged('a key was deleted', revision)
  }

  mustHaveNoLease(kv: KeyValue): void {
    if (kv.lease !== 0n) throw this.#damaged('a key was given a lease', kv)
  }

  /** Decodes an entry that `load` or `put` has returned. */
  entryOf(kv: KeyValue): LogEntry {
    const place = { key: textOf(kv.key), revision: kv.modRevision, bytes: bytesOf(kv) }
    if (kindOfKey(place.key) === 'oldEntry') {
      const isItem = Object.keys(this.#parse(kv)).every((name) => /^(command|version)$/.test(name))
      if (!isItem || kv.version > 1) throw this.#foreign(kv)
      return { ...place, header: undefined, lines: [textOf(kv.value)] }
    }
    const [header, ...lines] = this.#unseal(kv).split('\n')
    return { ...place, header: JSON.parse(header!) as EntryHeader, lines }
  }

  #takeCounter(kv: KeyValue): KeyValue | undefined {
    const entry = this.#uncounted
    const isNext =
      this.counter === undefined
        ? this.format === 2 && countOf(kv) === 0
        : entry?.modRevision === kv.modRevision && countOf(kv) === countOf(this.counter)! + 1
    if (!isNext) throw this.#damaged('the count of entries is wrong', kv)
    this.counter = kv
    this.#uncounted = undefined
    if (entry !== undefined) this.#remember(entry)
    return entry
  }

  #takeMarker(kv: KeyValue): void {
    if (textOf(kv.value) !== MARKER) throw this.#foreign(kv)
    this.format = 2
    this.headRevision = 0
  }

  #takeHead(kv: KeyValue, revisionOf: (key: string) => number | undefined): void {
    const head = JSON.parse(this.#unseal(kv)) as Head
    const revision = revisionOf(head.lastKey)
    if (revision === undefined) throw this.#damaged('the snapshot does not fit the log', kv)
    this.head = head
    this.headRevision = kv.modRevision
    this.needsOldKeys = false
    this.#cover(revision)
  }

  #takeOldHead(kv: KeyValue): void {
    const head = this.#parse(kv) as OldHead
    const isHead = [head.revision, head.version, head.pieces].every(Number.isSafeInteger)
    if (!isHead || head.revision < this.coveredRevision) throw this.#foreign(kv)
    this.oldHead = head
    this.format ??= 1
    this.needsOldKeys = true
    if (this.format === 1) this.headRevision = kv.modRevision
    this.#cover(head.revision)
  }

  #takeOldEntry(kv: KeyValue): void {
    this.format = 1
    this.needsOldKeys = true
    this.#remember(kv)
  }

  #remember(kv: KeyValue): void {
    this.#uncovered.set(textOf(kv.key), { revision: kv.modRevision, bytes: bytesOf(kv) })
    this.uncoveredBytes += bytesOf(kv)
  }

  #cover(coveredRevision: number): void {
    this.coveredRevision = coveredRevision
    for (const [key, { revision, bytes }] of this.#uncovered) {
      if (revision > coveredRevision) return
      this.#uncovered.delete(key)
      this.uncoveredBytes -= bytes
    }
  }

  #isSnapshotPiece(key: string): boolean {
    const head = this.head ?? this.oldHead
    return head !== undefined && key.startsWith(this.#layout.piecesOf(head))
  }

  #unseal(kv: KeyValue): string {
    const text = unseal(kv)
    if (text === undefined) throw this.#foreign(kv)
    return text
  }

  #parse(kv: KeyValue): object {
    const text = textOf(kv.value)
    if (!text.startsWith('{')) throw this.#foreign(kv)
    try {
      return JSON.parse(text) as object
    } catch {
      // The parser's message would quote the value.
      throw this.#foreign(kv)
    }
  }

  #foreign(kv: KeyValue): Error {
    return this.#damaged('a value was not written by the machine', kv)
  }

  #damaged(reason: string, kv?: KeyValue): Error {
    return this.#layout.damaged(reason, kv?.modRevision)
  }
}

function bytesOf({ key, value }: KeyValue): number {
  return KEY_OVERHEAD_BYTES + key.length + value.length
}
