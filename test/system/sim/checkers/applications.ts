// Checks each multi-key response against the individual keys at the response's revision: the rows,
// count and limit of a range, the comparison and the atomic effect of a transaction, and the keys
// that a range delete removed. The keys are read from a member at the end of the run, revision by
// revision. No response may be older than one that was seen before its request.

import { unreachable } from '../../../../lib/assert.ts'
import type { Store as WholeStore } from '../../../../member/src/store/mvcc/store.ts'
import { CheckFailure } from '../../../../member/src/simulator/checkers/checker.ts'

type Store = Pick<WholeStore, 'get' | 'compactRevision'>

export type Request =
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

export type Response =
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
  readonly request: Request
  /** The newest revision that any client had seen when the request was sent. */
  readonly seen: number
  readonly response: Response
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
  { request, response, seen }: Call,
  at: RowAt,
  { store, keys }: { readonly store: Store; readonly keys: readonly string[] },
): string | undefined {
  const { revision } = response
  const isSerializable = request.type === 'range' && request.isSerializable
  if (revision < seen && !isSerializable) return `an answer older than revision ${seen}`
  // The state before a write cannot be read if that write is the oldest revision left.
  if (revision - 1 < Math.max(1, store.compactRevision)) return undefined
  const within = (from: string, to: string, when: number): readonly Row[] =>
    keys
      .filter((key) => key >= from && key < to)
      .map((key) => at(key, when))
      .filter((row) => row !== undefined)
  switch (request.type) {
    case 'range': {
      const when = request.revision === 0 ? revision : request.revision
      if (when < store.compactRevision || response.type !== 'range') return undefined
      const all = within(request.from, request.to, when)
      const rows = request.limit === 0 ? all : all.slice(0, request.limit)
      const expected = { rows, count: all.length, more: rows.length < all.length }
      const { count, more } = response
      const isSame =
        JSON.stringify({ rows: response.rows, count, more }) === JSON.stringify(expected)
      return isSame ? undefined : `a range that was ${JSON.stringify(expected)}`
    }
    case 'swap': {
      if (response.type !== 'swap') return undefined
      const before =
        at(request.keys[0], response.succeeded ? revision - 1 : revision)?.modRevision ?? 0
      if ((before === request.modRevision) !== response.succeeded)
        return `a guard of revision ${before}`
      if (!response.succeeded) return undefined
      const isThere = request.keys.every((key) => at(key, revision)?.value === request.value)
      return isThere ? undefined : 'half of a transaction'
    }
    case 'delete': {
      if (response.type !== 'delete') return undefined
      const before = within(
        request.from,
        request.to,
        response.deleted > 0 ? revision - 1 : revision,
      ).length
      if (before !== response.deleted) return `a delete of ${before} keys`
      return within(request.from, request.to, revision).length === 0
        ? undefined
        : 'a delete that left keys'
    }
    default:
      return unreachable(request)
  }
}
