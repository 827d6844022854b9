// One synchronous run of rules against the tables in memory. A row that is not in memory reads as
// absent and is noted as a miss. Such a run is discarded, and repeated once all its misses have been
// loaded, so a batch needs few round trips. Rules must therefore end whichever rows are absent.

import type { Row, Scan, Table } from './table.ts'

/** A value of null deletes the row. The last field is 1 if the row did not exist before. */
export type Write = readonly [table: string, key: string, value: unknown, isNew: 0 | 1]

export type Miss = { readonly table: Table } & ({ readonly key: string } | Scan)

/** Loading a row takes as long as this many writes, and so much text takes as long as one. */
const WORK = { perMiss: 8, textLength: 250 }
const BACKLOG = { workMax: 400, countMin: 2 }

type TableOf = (name: string, key?: string) => Table

interface Undo {
  readonly table: Table
  readonly key: string
  readonly old: unknown
  readonly isNew: boolean
}

/** Values are JSON, and are never changed in place. */
export class Draft {
  readonly misses = new Map<string, Miss>()
  /** The number of the view's last load into any table that the run has read. */
  lastLoad = 0
  readonly #tableOf: TableOf
  readonly #undos: Undo[] = []
  #textLength = 0
  #backlogWork = 0

  constructor(tableOf: TableOf) {
    this.#tableOf = tableOf
  }

  get(name: string, key: string): unknown {
    const table = this.#tableOf(name, key)
    const value = table.get(key)
    this.lastLoad = Math.max(this.lastLoad, table.lastLoad)
    if (typeof value === 'string') this.#textLength += value.length
    if (value === undefined) this.misses.set(`${name}/${key}`, { table, key })
    return value ?? undefined
  }

  scan<T>(name: string, scan: Scan): Row<T>[] {
    const table = this.#tableOf(name)
    const { rows, missingCount } = table.scan(scan)
    this.lastLoad = Math.max(this.lastLoad, table.lastLoad)
    if (missingCount > 0) {
      const reverse = scan.reverse === true && scan.limit !== Infinity
      this.misses.set(`${name}\n${reverse}`, { table, reverse, limit: missingCount })
    }
    return rows as Row<T>[]
  }

  /** Returns all values of a table, in no order. */
  values(name: string): unknown[] {
    const table = this.#tableOf(name)
    this.lastLoad = Math.max(this.lastLoad, table.lastLoad)
    if (!table.isComplete) this.misses.set(`${name}\nall`, { table, limit: Infinity })
    return table.values()
  }

  set(name: string, key: string, value: unknown): void {
    this.#write(name, key, value, false)
  }

  /** Sets a row that the caller knows to be absent. If it is deleted soon, it never gets a key. */
  insert(name: string, key: string, value: unknown): void {
    this.#write(name, key, value, true)
  }

  delete(name: string, key: string): void {
    this.#write(name, key, null, false)
  }

  /** Estimates the time that the run has cost so far, in units of one small write. */
  get work(): number {
    return (
      this.#undos.length +
      WORK.perMiss * this.misses.size +
      this.#textLength / WORK.textLength -
      this.#backlogWork
    )
  }

  /**
   * Runs a side task that takes up to `countMax` items of a backlog. These tasks have a budget of their
   * own, after which each takes only a few items, so that they leave time for the other commands.
   */
  takeBacklog(countMax: number, task: (count: number) => void): void {
    if (this.#backlogWork >= BACKLOG.workMax) return task(Math.min(countMax, BACKLOG.countMin))
    const before = this.work
    task(countMax)
    this.#backlogWork += this.work - before
  }

  get savepoint(): number {
    return this.#undos.length
  }

  rollBack(savepoint: number): void {
    while (this.#undos.length > savepoint) {
      const { table, key, old } = this.#undos.pop()!
      table.set(key, old)
    }
  }

  /** Returns the net effect of the run, and leaves the tables as they were before it. */
  finish(): Write[] {
    const writes: Write[] = []
    const seen = new Map<Table, Set<string>>()
    for (const { table, key, old, isNew } of this.#undos.splice(0)) {
      const keys = seen.get(table) ?? new Set()
      if (keys.has(key)) continue
      seen.set(table, keys.add(key))
      const value = table.get(key)
      if (value !== (isNew ? null : old)) writes.push([table.name, key, value, isNew ? 1 : 0])
      table.set(key, old)
    }
    return writes
  }

  #write(name: string, key: string, value: unknown, isNew: boolean): void {
    const table = this.#tableOf(name, key)
    if (typeof value === 'string') this.#textLength += value.length
    const old = table.get(key)
    this.#undos.push({ table, key, old, isNew: isNew || old === null })
    table.set(key, value)
  }
}
