// A program's view of the tables: the rows that the journal holds, over a bounded cache of the
// checkpoint. A loaded row may be newer than the program's position in the journal. An append from
// that position then fails, and the entries that the program lacks correct the cache.

import { invariant } from '../../../../../../lib/assert.ts'
import { RaftbaseError } from '../../../../../../lib/errors.ts'
import { Draft, type Miss, type Write } from './draft.ts'
import type { Host } from './host.ts'
import {
  COMPRESS_FROM_BYTES,
  type Encoded,
  KEY_BYTES,
  QUEUES,
  sectionOf,
  tableOf,
} from './layout.ts'
import { type DirtyRow, Section, type Totals } from './section.ts'
import type { Scan, Table } from './table.ts'

/** The cache is emptied once this much has passed through it. */
const CACHE_BYTES_MAX = 16 * 1024 * 1024
const CACHED_ROW_BYTES = 100
const PAGE_ROWS = { ahead: 256, max: 1000 }
const PARALLEL_READS_MAX = 256
const RUNS_MAX = 10_000
/** The event loop gets a turn after this much of the journal has been parsed. */
const SLICE_BYTES = 256 * 1024

interface AppliedEntry {
  readonly key: string
  readonly position: number
  readonly revision: number
  readonly bytes: number
  readonly writeCount: number
  readonly sections: readonly string[]
}

interface Evaluation<T> {
  readonly result: T
  readonly writes: Write[]
  /** The rows are current if the journal was synced after the load of this number. */
  readonly lastLoad: number
  /** Another evaluation would have to load all rows again. */
  readonly outgrewCache: boolean
}

export class View {
  /** The entries that the journal still holds, oldest first. */
  readonly entries: AppliedEntry[] = []
  entryBytes = 0
  writeCount = 0
  /** The most that the rows of all entries so far can count against the quota. */
  appliedCostBytes = 0
  loadCount = 0
  readonly #host: Host
  readonly #sections = new Map<string, Section>()
  readonly #totals: Totals = { presentCount: 0, cachedBytes: 0, unreadBytes: 0 }
  #loadingCount = 0
  #lastQueue: { readonly key: string | undefined; readonly section: string } | undefined

  constructor(host: Host) {
    this.#host = host
  }

  get dirtyRows(): readonly DirtyRow[] {
    const rows: DirtyRow[] = []
    for (const section of this.#sections.values()) {
      section.read()
      for (const row of section.dirty.values()) rows.push(row)
    }
    return rows
  }

  /** The most that the next checkpoint adds to the store, as of the last `readAll`. */
  get owedBytes(): number {
    return this.entryBytes + this.#totals.presentCount * KEY_BYTES
  }

  apply(
    { entry: { position }, lines, writeCount, bytes }: Encoded,
    key: string,
    revision: number,
  ): void {
    const previous = this.entries.at(-1)?.position ?? position - 1
    invariant(position === previous + 1, 'an entry is applied out of order', { position, previous })
    this.#maybeEvict()
    // In a quiet queue, a cache that stays current is worth more than the time to parse.
    const isCheap = bytes < COMPRESS_FROM_BYTES && this.#totals.unreadBytes === 0
    for (const line of lines) {
      const section = this.#sectionOf(line.section)
      section.add(line, position)
      if (isCheap || Array.isArray(line.writes)) section.read()
    }
    const sections = lines.map(({ section }) => section)
    this.entries.push({ key, position, revision, bytes, writeCount, sections })
    this.entryBytes += bytes
    this.writeCount += writeCount
    this.appliedCostBytes += bytes + writeCount * KEY_BYTES
  }

  /** Parses the whole journal, which a program needs before it writes. */
  async readAll(): Promise<void> {
    const totals = this.#totals
    let yieldAtBytes = totals.unreadBytes - SLICE_BYTES
    for (const section of this.#sections.values()) {
      if (totals.unreadBytes === 0) return
      section.read()
      if (totals.unreadBytes > yieldAtBytes) continue
      await this.#host.endOfTurn()
      yieldAtBytes = totals.unreadBytes - SLICE_BYTES
    }
  }

  /** Forgets the entries up to this key, which a checkpoint has covered. */
  truncate(key: string): void {
    while (this.entries[0] !== undefined && this.entries[0].key <= key) {
      const { bytes, writeCount, sections, position } = this.entries.shift()!
      this.entryBytes -= bytes
      this.writeCount -= writeCount
      for (const name of sections) {
        const section = this.#sectionOf(name)
        if (this.#loadingCount > 0 && section.isCached) section.read()
        section.truncate(position)
        if (section.isEmpty) this.#sections.delete(name)
      }
    }
    if (this.entries.length > 0) return
    const { presentCount, unreadBytes } = this.#totals
    invariant(presentCount === 0, 'dirty rows outlast their entries', { presentCount })
    invariant(unreadBytes === 0, 'unread lines outlast their entries', { unreadBytes })
  }

  clear(): void {
    this.truncate(this.entries.at(-1)?.key ?? '')
    this.#sections.clear()
    this.#totals.cachedBytes = 0
  }

  /** Runs `rules` until they miss no row. Their writes are returned, and not applied. */
  async evaluate<T>(rules: (draft: Draft) => T): Promise<Evaluation<T>> {
    this.#maybeEvict()
    let loadedBytes = 0
    for (let run = 0; run < RUNS_MAX; run++) {
      const draft = new Draft(this.#tableOf)
      try {
        const result = rules(draft)
        const outgrewCache = loadedBytes >= CACHE_BYTES_MAX
        if (draft.misses.size === 0)
          return { result, writes: draft.finish(), lastLoad: draft.lastLoad, outgrewCache }
      } finally {
        draft.rollBack(0)
      }
      loadedBytes += await this.#loadAll([...draft.misses.values()])
    }
    throw new RaftbaseError('TIMEOUT', 'the queue changed faster than this program could read it')
  }

  /** Rules read their queue's row many times, so the name of its section is built only once. */
  readonly #tableOf = (name: string, key?: string): Table => {
    if (name !== QUEUES) return this.#sectionOf(sectionOf(name, key)).read()
    if (this.#lastQueue === undefined || this.#lastQueue.key !== key)
      this.#lastQueue = { key, section: sectionOf(name, key) }
    return this.#sectionOf(this.#lastQueue.section).read()
  }

  #sectionOf(name: string): Section {
    let section = this.#sections.get(name)
    if (section === undefined)
      this.#sections.set(name, (section = new Section(tableOf(name), this.#totals)))
    return section
  }

  /** An evaluation that is loading keeps the cache, because it might otherwise never end. */
  #maybeEvict(): void {
    if (this.#totals.cachedBytes < CACHE_BYTES_MAX || this.#loadingCount > 0) return
    this.#totals.cachedBytes = 0
    for (const [name, section] of this.#sections) {
      section.evict()
      if (section.isEmpty) this.#sections.delete(name)
    }
  }

  /** Returns the bytes that have entered the cache, as do the methods below. */
  async #loadAll(misses: Miss[]): Promise<number> {
    const load = (miss: Miss): Promise<number> =>
      'key' in miss ? this.#loadRow(miss.table, miss.key) : this.#loadEnd(miss.table, miss)
    this.#loadingCount++
    try {
      let bytes = 0
      while (misses.length > 0) {
        const loads = misses.splice(-PARALLEL_READS_MAX).map(load)
        for (const loaded of await Promise.all(loads)) bytes += loaded
      }
      return bytes
    } finally {
      this.#loadingCount--
    }
  }

  async #loadRow(table: Table, key: string): Promise<number> {
    const { kv, layout, call } = this.#host
    const { value } = await kv.get(`${layout.rows}${table.name}/${key}`, call)
    table.lastLoad = ++this.loadCount
    return this.#fill(table, key, value)
  }

  /** Each page is a request of its own, so the event loop gets a turn between them. */
  async #loadEnd(table: Table, { limit: count, reverse }: Scan): Promise<number> {
    const { kv, layout, call } = this.#host
    const prefix = `${layout.rows}${table.name}/`
    const end = reverse === true ? 'tail' : 'head'
    let bytes = 0
    for (let left = count + PAGE_ROWS.ahead; left > 0 && !table.isComplete; left -= PAGE_ROWS.max) {
      const limit = Math.min(left, PAGE_ROWS.max)
      const after = table[end] === '' ? undefined : prefix + table[end]
      const page = await Array.fromAsync(
        kv.list({ prefix, after, reverse, limit, compacted: 'continue', ...call }),
      )
      for (const { key, value } of page) bytes += this.#fill(table, key.slice(prefix.length), value)
      table.extend(end, page[limit - 1]?.key.slice(prefix.length))
      table.lastLoad = ++this.loadCount
    }
    return bytes
  }

  #fill(table: Table, key: string, json = 'null'): number {
    table.fill(key, JSON.parse(json))
    this.#totals.cachedBytes += CACHED_ROW_BYTES + json.length
    return CACHED_ROW_BYTES + json.length
  }
}
