// The committed log as a member hands it to an archiver, one page at a time.

import { crc32 } from 'node:zlib'
import type { Entry, Index } from '../../wire/raft-types.ts'

export interface LogRequest {
  /** The page begins after this index. Without one, it begins at the head and has no entries. */
  readonly after: Index | undefined
  /** The page ends with the entry that reaches this size. With 0, it has no entries. */
  readonly bytesMax: number
  /** The archive has the log up to here. The member keeps what follows, within its own limits. */
  readonly keepAfter: Index | undefined
}

/** The cluster's position, as a majority has confirmed it after the request arrived. */
export interface LogHead {
  readonly clusterId: string
  /** See `StateMachine.lineage`. */
  readonly lineage: string
  readonly index: Index
  readonly revision: number
  /**
   * A cluster time. Every entry that was committed before it lies at or below `index`, and none of
   * those has a later timestamp, unless the cluster's time has stepped back.
   */
  readonly timeMs: number
}

export interface LogPage {
  readonly head: LogHead
  /** The member no longer has the entry that follows `after`. The page then has no entries. */
  readonly isGone: boolean
  /** The `checksumOf` the entry that precedes the page, if the member has that entry. */
  readonly previousChecksum: number | undefined
  /**
   * The entries are consecutive and end at the head or before it. There are none unless `after` is
   * below the head.
   */
  readonly entries: readonly Entry[]
}

/** Tells apart two entries that different histories have at the same index. */
export function checksumOf({ term, data, change }: Entry): number {
  const content = change?.context ?? data
  // zlib forgets the start value for an empty buffer.
  return content.length === 0 ? term >>> 0 : crc32(content, term >>> 0)
}
