// Counts and times the reads and writes of keys that this member has executed. Every front end
// reports here, so that the console and the dashboards have one figure for all of them.

import { Histogram, Registry } from '../../../../lib/telemetry/metrics.ts'
import { type AccessRule, METHOD_RULES, REST_RULES } from '../../store/auth/permission-table.ts'

/**
 * The bounds run from 0.125 ms to 11.6 s, each 1.41 times the previous one. They must never change,
 * because the counts of different members are added up.
 */
export const LATENCY_BOUNDS_MS = Array.from({ length: 34 }, (_, i) => 0.125 * 2 ** (i / 2))

/** A call's kind follows from the permission that it needs, so a new call is counted by default. */
const KINDS = {
  readKey: 'reads',
  readPrefix: 'reads',
  writeKey: 'writes',
  nothing: undefined,
  user: undefined,
  root: undefined,
  compact: undefined,
} as const satisfies Record<AccessRule['needs'], unknown>

/** These calls stay open or wait by design. A batch is counted through the calls in it. */
const UNCOUNTED = /^watchKeys$|\/(Watch|LeaseKeepAlive|Observe|Lock|Campaign|Batch)$/

/** Takes the milliseconds of each executed request. */
type TrafficMeter = Pick<Histogram, 'observe'>

export class Traffic {
  readonly reads = new Histogram(LATENCY_BOUNDS_MS)
  readonly writes = new Histogram(LATENCY_BOUNDS_MS)
  readonly #meters = new Map<string, TrafficMeter>()

  constructor(registry = new Registry()) {
    const durations = registry.histogramFamily({
      name: 'raftbase_keys_request_duration_seconds',
      help: 'Duration of the executed reads and writes of keys, through any API.',
      labelNames: ['kind'],
      bounds: LATENCY_BOUNDS_MS.filter((_, i) => i % 2 === 0).map((ms) => ms / 1000),
    })
    for (const [request, { needs }] of [...METHOD_RULES, ...Object.entries(REST_RULES)]) {
      const kind = KINDS[needs]
      if (kind === undefined || UNCOUNTED.test(request)) continue
      const [inMs, inSeconds] = [this[kind], durations.labelled(kind)]
      const observe = (durationMs: number): void => {
        inMs.observe(durationMs)
        inSeconds.observe(durationMs / 1000)
      }
      this.#meters.set(request, { observe })
    }
  }

  /** Takes a gRPC path or a REST operation ID. Returns undefined if such requests do not count. */
  of(request: string): TrafficMeter | undefined {
    return this.#meters.get(request)
  }
}
