// Counts and times the reads and writes of keys that this member has executed. Every front end
// reports here, so that the console has one figure for all of them.

import { Histogram } from '../../../lib/telemetry/metrics.ts'

/**
 * The bounds run from 0.125 ms to 11.6 s, each 1.41 times the previous one. They must never change,
 * because the counts of different members are added up.
 */
export const LATENCY_BOUNDS_MS = Array.from({ length: 34 }, (_, i) => 0.125 * 2 ** (i / 2))

/** The kind of each request, by its gRPC path or its REST operation ID. */
const KINDS: ReadonlyMap<string, 'reads' | 'writes'> = new Map([
  ['/etcdserverpb.KV/Range', 'reads'],
  ['/etcdserverpb.KV/RangeStream', 'reads'],
  ['getKey', 'reads'],
  ['getKeys', 'reads'],
  ['/etcdserverpb.KV/Put', 'writes'],
  ['/etcdserverpb.KV/DeleteRange', 'writes'],
  ['/etcdserverpb.KV/Txn', 'writes'],
  ['putKey', 'writes'],
  ['touchKey', 'writes'],
  ['incrementKey', 'writes'],
  ['deleteKey', 'writes'],
])

export class Traffic {
  readonly reads = new Histogram(LATENCY_BOUNDS_MS)
  readonly writes = new Histogram(LATENCY_BOUNDS_MS)

  /**
   * Returns the histogram for the milliseconds of such requests, or undefined if they are neither
   * reads nor writes.
   */
  of(request: string): Histogram | undefined {
    const kind = KINDS.get(request)
    return kind === undefined ? undefined : this[kind]
  }
}
