// The journal's writes to one table, over the cache of that table. Writes wait as JSON until the
// table is read, so a program spends almost nothing on the jobs that other programs handle.

import { Buffer } from 'node:buffer'
import type { Write } from './draft.ts'
import { hasSingleRows, type Line } from './layout.ts'
import { Table } from './table.ts'

/** The newest value of a row that the checkpoint may lack. */
export interface DirtyRow {
  readonly write: Write
  readonly position: number
  /** The position of the entry that created the row, or 0 if that is not known. */
  readonly createdAt: number
}

export interface Totals {
  /** The number of dirty rows that are not deletions. */
  presentCount: number
  /** The bytes that have entered the cache since it was last emptied. */
  cachedBytes: number
  unreadBytes: number
}

export class Section {
  /** These are in the order of their positions, which are below those of the unread lines. */
  readonly dirty = new Map<string, DirtyRow>()
  readonly #tableName: string
  readonly #totals: Totals
  readonly #unread: { readonly line: Line; readonly position: number }[] = []
  #table: Table | undefined

  constructor(tableName: string, totals: Totals) {
    this.#tableName = tableName
    this.#totals = totals
  }

  get isCached(): boolean {
    return this.#table !== undefined
  }

  get isEmpty(): boolean {
    return !this.isCached && this.dirty.size + this.#unread.length === 0
  }

  add(line: Line, position: number): void {
    this.#unread.push({ line, position })
    this.#totals.unreadBytes += line.length
  }

  /** Returns the table with all of the journal's writes. */
  read(): Table {
    if (this.#table === undefined) {
      this.#table = new Table(this.#tableName)
      for (const [key, { write }] of this.dirty) this.#table.set(key, write[2])
    }
    while (this.#unread.length > 0) this.#readLine(this.#table)
    return this.#table
  }

  /** Forgets the writes that a checkpoint has covered. A cache that lacks any of them is stale. */
  truncate(through: number): void {
    while ((this.#unread[0]?.position ?? Infinity) <= through) {
      this.#totals.unreadBytes -= this.#unread.shift()!.line.length
      this.evict()
    }
    for (const row of this.dirty.values()) {
      if (row.position > through) return
      this.#drop(row)
    }
  }

  evict(): void {
    this.#table = undefined
  }

  #readLine(table: Table): void {
    const { line, position } = this.#unread.shift()!
    const { writes, length } = line
    this.#totals.unreadBytes -= length
    // The next line replaces this value, and the dirty row already says when the row was created.
    if (this.#unread.length > 0 && this.dirty.size > 0 && hasSingleRows(this.#tableName)) return
    this.#totals.cachedBytes += length
    for (const write of Buffer.isBuffer(writes)
      ? (JSON.parse(`[${writes.toString()}]`) as Write[])
      : writes) {
      const [, key, value, isNew] = write
      const old = this.dirty.get(key)
      if (old !== undefined) this.#drop(old)
      this.dirty.set(key, { write, position, createdAt: old?.createdAt ?? isNew * position })
      if (value !== null) this.#totals.presentCount++
      table.set(key, value)
    }
  }

  #drop({ write }: DirtyRow): void {
    this.dirty.delete(write[1])
    if (write[2] !== null) this.#totals.presentCount--
  }
}
