// Computes the comparison's statistics: medians and ranges of a few runs, percentiles of many
// latencies, and the order of the runs.

export interface Spread {
  readonly median: number
  readonly min: number
  readonly max: number
}

export function spread(values: readonly number[]): Spread {
  if (values.length === 0) throw new Error('no values have no median')
  const sorted = values.toSorted((a, b) => a - b)
  const middle = (sorted.length - 1) / 2
  const median = (sorted[Math.floor(middle)]! + sorted[Math.ceil(middle)]!) / 2
  return { median, min: sorted[0]!, max: sorted.at(-1)! }
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

export function mean(values: readonly number[]): number {
  return sum(values) / values.length
}

/**
 * Orders the sides as A B, B A, A B, …, so that a drift in the machine's speed affects both alike.
 */
export function inTurn<T>(sides: readonly T[], pair: number): readonly T[] {
  return pair % 2 === 0 ? sides : sides.toReversed()
}

/** All values are in milliseconds. */
export interface Percentiles {
  readonly p50: number
  readonly p90: number
  readonly p99: number
  readonly p999: number
  readonly max: number
}

const SHORTEST_MS = 0.001
/** A bucket is half a percent wide, and the last one begins at several hours. */
const BUCKETS_PER_E = 200
const BUCKETS = 5000

/** Records any number of durations in fixed memory. */
export class Histogram {
  readonly #counts = new Float64Array(BUCKETS)
  #count = 0
  #maxMs = 0

  add(ms: number): void {
    const bucket = ms > SHORTEST_MS ? Math.floor(Math.log(ms / SHORTEST_MS) * BUCKETS_PER_E) : 0
    this.#counts[Math.min(bucket, BUCKETS - 1)]!++
    this.#count++
    if (ms > this.#maxMs) this.#maxMs = ms
  }

  /** Returns the percentiles, which are all zero if the histogram is empty. */
  percentiles(): Percentiles {
    const at = (part: number) => this.#quantile(part)
    return { p50: at(0.5), p90: at(0.9), p99: at(0.99), p999: at(0.999), max: this.#maxMs }
  }

  #quantile(part: number): number {
    let missing = Math.ceil(this.#count * part)
    const bucket = this.#counts.findIndex((count) => (missing -= count) <= 0)
    return Math.min(this.#maxMs, SHORTEST_MS * Math.exp((bucket + 0.5) / BUCKETS_PER_E))
  }
}
