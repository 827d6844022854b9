// The delays between retries. They are randomized, so that callers that failed together do not
// retry together.

import { invariant } from './assert.ts'
import type { Prng } from './prng.ts'

export interface BackoffLimits {
  /** The longest delay after the first failure. It doubles with each further one. */
  readonly baseMs: number
  readonly maxMs: number
}

interface BackoffOptions extends BackoffLimits {
  readonly prng: Prng
}

/**
 * Returns the longest delay after this many failures in a row, which count from 1. A caller that
 * waits exactly this long says why it needs no jitter.
 */
export function backoffLimitMs(failures: number, { baseMs, maxMs }: BackoffLimits): number {
  invariant(failures >= 1, 'a backoff follows no failure', { failures })
  return Math.min(maxMs, baseMs * 2 ** Math.min(failures - 1, 30))
}

/** Returns half to all of that limit. */
export function backoffMs(failures: number, options: BackoffOptions): number {
  const limitMs = backoffLimitMs(failures, options)
  return limitMs / 2 + options.prng.next(Math.ceil(limitMs / 2))
}

/** Counts the failures of one retry loop. */
export class Backoff {
  readonly #options: BackoffOptions
  #failures = 0

  constructor(options: BackoffOptions) {
    this.#options = options
  }

  /** Counts a failure, and returns the delay before the next attempt. */
  nextMs(): number {
    return backoffMs(++this.#failures, this.#options)
  }

  reset(): void {
    this.#failures = 0
  }
}
