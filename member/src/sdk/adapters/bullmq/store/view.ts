// A program's view of the tables: the rows that the journal holds, over a bounded cache of the
// checkpoint. A loaded row may be newer than the program's position in the journal. An append from
// that position then fails, and the entries that the program lacks correct the cache.

import { RaftbaseError } from '../../../../../../lib/errors.ts'
import { Draft, type Miss, type Write } from './draft.ts'
import type { Host } from './host.ts'
import type { Encoded } from './layout.ts'
import { Table } from './table.ts'

/** The cache is emptied once this much has passed through it. */
const CACHE_BYTES_MAX = 16 * 1024 * 1024
const CACHED_ROW_BYTES = 100
const PAGE_ROWS_MIN = 256
const PARALLEL_READS_MAX = 256
const RUNS_MAX = 10_000

/** The newest value of a row that the checkpoint may lack. */
export interface DirtyRow {
  readonly write: Write
  readonly position: number
  /** The position of the entry that created the row, or 0 if that is not known. */
  readonly createdAt: number
}

interface AppliedEntry {
  readonly key: string
  readonly position: number
  readonly revision: number
  readonly bytes: number
}

export class View {
  /** The entries that the journal still holds, oldest first. */
  readonly entries: AppliedEntry[] = []
  entryBytes = 0
  /** The number of dirty rows that are not deletions. */
  presentCount = 0
  loadCount = 0
  readonly #host: Host
  /** These are in the order of their positions. */
  readonly #dirty = new Map<string, DirtyRow>()
  readonly #tables = new Map<string, Table>()
  #cachedBytes = 0
  #loadingCount = 0

  constructor(host: Host) {
    this.#host = host
  }

  get dirtyRows(): readonly DirtyRow[] {
    return [...this.#dirty.values()]
  }

  apply({ entry: { position, writes }, bytes }: Encoded, key: string, revision: number): void {
    this.#maybeEvict()
    for (const write of writes) {
      const [table, rowKey, value, isNew] = write
      const name = `${table}/${rowKey}`
      const old = this.#dirty.get(name)
      if (old !== undefined) this.#drop(name, old)
      this.#dirty.set(name, { write, position, createdAt: old?.createdAt ?? isNew * position })
      if (value !== null) this.presentCount++
      this.#tableOf(table).set(rowKey, value)
    }
    this.entries.push({ key, position, revision, bytes })
    this.entryBytes += bytes
    this.#cachedBytes += bytes
  }

  /** Forgets the entries up to this key, which a checkpoint has covered. */
  truncate(key: string): void {
    while (this.entries[0] !== undefined && this.entries[0].key <= key) {
      this.entryBytes -= this.entries.shift()!.bytes
    }
    const first = this.entries[0]?.position ?? Infinity
    for (const [name, row] of this.#dirty) {
      if (row.position >= first) return
      this.#drop(name, row)
    }
  }

  clear(): void {
    this.truncate(this.entries.at(-1)?.key ?? '')
    this.#tables.clear()
    this.#cachedBytes = 0
  }

  /** Runs `rules` until they miss no row. Their writes are returned, and not applied. */
  async evaluate<T>(rules: (draft: Draft) => T): Promise<{ result: T; writes: Write[] }> {
    this.#maybeEvict()
    for (let run = 0; run < RUNS_MAX; run++) {
      const draft = new Draft(this.#tableOf)
      try {
        const result = rules(draft)
        if (draft.misses.size === 0) return { result, writes: draft.finish() }
      } finally {
        draft.rollBack(0)
      }
      await this.#loadAll([...draft.misses.values()])
    }
    throw new RaftbaseError('TIMEOUT', 'the queue changed faster than this program could read it')
  }

  readonly #tableOf = (name: string): Table => {
    let table = this.#tables.get(name)
    if (table === undefined) this.#tables.set(name, (table = new Table(name)))
    return table
  }

  #drop(name: string, { write }: DirtyRow): void {
    this.#dirty.delete(name)
    if (write[2] !== null) this.presentCount--
  }

  /** An evaluation that is loading keeps the cache, because it might otherwise never end. */
  #maybeEvict(): void {
    if (this.#cachedBytes < CACHE_BYTES_MAX || this.#loadingCount > 0) return
    this.#tables.clear()
    this.#cachedBytes = 0
    for (const { write } of this.#dirty.values()) this.#tableOf(write[0]).set(write[1], write[2])
  }

  async #loadAll(misses: Miss[]): Promise<void> {
    this.#loadingCount++
    try {
      while (misses.length > 0) {
        await Promise.all(misses.splice(-PARALLEL_READS_MAX).map((miss) => this.#load(miss)))
      }
    } finally {
      this.#loadingCount--
    }
  }

  async #load(miss: Miss): Promise<void> {
    const { kv, layout, call } = this.#host
    const { table } = miss
    const prefix = `${layout.rows}${table.name}/`
    if ('key' in miss)
      return this.#fill(table, miss.key, (await kv.get(prefix + miss.key, call)).value)
    const { reverse } = miss
    const end = reverse === true ? 'tail' : 'head'
    const limit = miss.limit + PAGE_ROWS_MIN
    const after = table[end] === '' ? undefined : prefix + table[end]
    const page = await Array.fromAsync(
      kv.list({ prefix, after, reverse, limit, compacted: 'continue', ...call }),
    )
    for (const { key, value } of page) this.#fill(table, key.slice(prefix.length), value)
    table.extend(end, page[limit - 1]?.key.slice(prefix.length))
    this.loadCount++
  }

  #fill(table: Table, key: string, json = 'null'): void {
    table.fill(key, JSON.parse(json))
    this.#cachedBytes += CACHED_ROW_BYTES + json.length
    this.loadCount++
  }
}
