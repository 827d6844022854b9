// Reads the versions of one key, newest first, including deletions and the versions before them.
// The result does not depend on how far compaction has swept, so all members give the same one.

import { pushAt } from './range.ts'
import { type KeyValue, Records } from './records.ts'
import { isRetained } from './slab.ts'
import type { State } from './state.ts'

export interface VersionsQuery {
  readonly key: Uint8Array
  /** Versions after this revision are left out. */
  readonly revision: number
  readonly limit: number
  /** The page ends before its keys and values exceed this, but it has at least one version. */
  readonly bytesMax: number
}

export interface VersionsResult {
  /** A deletion has the version 0. */
  readonly kvs: readonly KeyValue[]
  /** The revision at which the next page begins. It is undefined on the last page. */
  readonly next: number | undefined
  /** How far the history of this key is compacted or trimmed, or 0. */
  readonly compactRevision: number
}

export function readVersions(state: State, query: VersionsQuery): VersionsResult {
  const { log, trimmed } = state
  const { key, limit, bytesMax } = query
  const trimRevision = trimmed.hides({ key }, 0) ? trimmed.revision : 0
  const compactRevision = Math.max(state.compactRevision, trimRevision)
  const records = new Records()
  const kvs: KeyValue[] = []
  let bytes = 0
  let at = log.locateAt(state.locate(key), query.revision)
  while (at >= 0 && isRetained(log.slabOf(at), log.wordOf(at), compactRevision)) {
    pushAt(state, records, at)
    const kv = records.at(kvs.length)
    bytes += key.length + kv.value.length
    if (kvs.length === limit || (bytes > bytesMax && kvs.length > 0)) {
      return { kvs, next: kv.modRevision, compactRevision }
    }
    kvs.push(kv)
    at = log.locateAt(at, kv.modRevision - 1)
  }
  return { kvs, next: undefined, compactRevision }
}
