// The reads and writes of keys that this member has carried out, and how long they took. Every front end counts here, so that
// the console has one figure for all of them.

import { Histogram } from '../../../lib/telemetry/metrics.ts'

/** From 0.125 ms to 11.6 s, each 1.41 times the one before. Members add up each other's counts: the bounds never change. */
export const LATENCY_BOUNDS_MS = Array.from({ length: 34 }, (_, i) => 0.125 * 2 ** (i / 2))

/** By the path of a gRPC method, or the id of a REST endpoint. */
const KINDS: ReadonlyMap<string, 'reads' | 'writes'> = new Map([
  ['/etcdserverpb.KV/Range', 'reads'],
  ['/etcdserverpb.KV/RangeStream', 'reads'],
  ['getKey', 'reads'],
  ['getKeys', 'reads'],
  ['/etcdserverpb.KV/Put', 'writes'],
  ['/etcdserverpb.KV/DeleteRange', 'writes'],
  ['/etcdserverpb.KV/Txn', 'writes'],
  ['putKey', 'writes'],
  ['deleteKey', 'writes'],
])

export class Traffic {
  readonly reads = new Histogram(LATENCY_BOUNDS_MS)
  readonly writes = new Histogram(LATENCY_BOUNDS_MS)

  /** Takes the milliseconds of each such request that was carried out. Undefined for one that is neither read nor write. */
  of(request: string): Histogram | undefined {
    const kind = KINDS.get(request)
    return kind === undefined ? undefined : this[kind]
  }
}
