// Checks each multi-key response against the individual keys at the response's revision: the rows,
// count and limit of a range, the comparison and the atomic effect of a transaction, and the keys
// that a range delete removed. The keys are read from a member at the end of the run, revision by
// revision. No response may be older than one that was seen before its request.

import { unreachable } from '../../../lib/assert.ts'
import type { Store as WholeStore } from '../../../member/src/mvcc/store.ts'
import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'

type Store = Pick<WholeStore, 'get' | 'compactRevision'>

export type Ask =
  | {
      readonly type: 'range'
      /** The half-open key range `[from, to)`. */
      readonly from: string
      readonly to: string
      /** 0 means no limit. */
      readonly limit: number
      /** 0 means the latest revision. */
      readonly revision: number
      readonly isSerializable: boolean
    }
  /**
   * Writes both keys if the first was last changed at `modRevision`, or with 0 if it does not
   * exist.
   */
  | {
      readonly type: 'swap'
      readonly keys: readonly [string, string]
      readonly modRevision: number
      readonly value: string
    }
  | { readonly type: 'delete'; readonly from: string; readonly to: string }

export interface Row {
  readonly key: string
  readonly value: string
  readonly modRevision: number
}

export type Told =
  | {
      readonly type: 'range'
      readonly revision: number
      readonly rows: readonly Row[]
      readonly count: number
      readonly more: boolean
    }
  | { readonly type: 'swap'; readonly revision: number; readonly succeeded: boolean }
  | { readonly type: 'delete'; readonly revision: number; readonly deleted: number }

export interface Call {
  readonly via: string
  readonly ask: Ask
  /** The newest revision that any client had seen when the request was sent. */
  readonly seen: number
  readonly told: Told
}

const encoder = new TextEncoder()
const decoder = new TextDecoder()

/** `store` must belong to a member that has applied everything, and `keys` must be sorted. */
export function checkApplications(
  calls: readonly Call[],
  { store, keys }: { readonly store: Store; readonly keys: readonly string[] },
): void {
  for (const call of calls) {
    const problem = problemOf(call, (key, revision) => rowAt(store, key, revision), { store, keys })
    if (problem === undefined) continue
    throw new CheckFailure('applications', `${problem}: ${JSON.stringify(call)}`)
  }
}

type RowAt = (key: string, revision: number) => Row | undefined

function rowAt(store: Store, key: string, revision: number): Row | undefined {
  const found = store.get(encoder.encode(key), revision)
  if (found === undefined) return undefined
  return { key, value: decoder.decode(found.value), modRevision: found.modRevision }
}

function problemOf(
  { ask, told, seen }: Call,
  at: RowAt,
  { store, keys }: { readonly store: Store; readonly keys: readonly string[] },
): string | undefined {
  const { revision } = told
  const isSerializable = ask.type === 'range' && ask.isSerializable
  if (revision < seen && !isSerializable) return `an answer older than revision ${seen}`
  // The state before a write cannot be read if that write is the oldest revision left.
  if (revision - 1 < Math.max(1, store.compactRevision)) return undefined
  const within = (from: string, to: string, when: number): readonly Row[] =>
    keys
      .filter((key) => key >= from && key < to)
      .map((key) => at(key, when))
      .filter((row) => row !== undefined)
  switch (ask.type) {
    case 'range': {
      const when = ask.revision === 0 ? revision : ask.revision
      if (when < store.compactRevision || told.type !== 'range') return undefined
      const all = within(ask.from, ask.to, when)
      const rows = ask.limit === 0 ? all : all.slice(0, ask.limit)
      const expected = { rows, count: all.length, more: rows.length < all.length }
      const { count, more } = told
      const isSame = JSON.stringify({ rows: told.rows, count, more }) === JSON.stringify(expected)
      return isSame ? undefined : `a range that was ${JSON.stringify(expected)}`
    }
    case 'swap': {
      if (told.type !== 'swap') return undefined
      const before = at(ask.keys[0], told.succeeded ? revision - 1 : revision)?.modRevision ?? 0
      if ((before === ask.modRevision) !== told.succeeded) return `a guard of revision ${before}`
      if (!told.succeeded) return undefined
      const isThere = ask.keys.every((key) => at(key, revision)?.value === ask.value)
      return isThere ? undefined : 'half of a transaction'
    }
    case 'delete': {
      if (told.type !== 'delete') return undefined
      const before = within(ask.from, ask.to, told.deleted > 0 ? revision - 1 : revision).length
      if (before !== told.deleted) return `a delete of ${before} keys`
      return within(ask.from, ask.to, revision).length === 0 ? undefined : 'a delete that left keys'
    }
    default:
      return unreachable(ask)
  }
}
