// Logs slow requests of all front ends, without their keys or values. Each method gets at most one
// line a second, and that line counts the slow requests that were left out before it.

import type { Clock } from '../../../../../lib/clock.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'

const LINE_EVERY_MS = 1000

interface SlowRequest {
  /** This comes from the table of methods or routes, never from a client, which bounds memory. */
  readonly method: string
  readonly user: string | undefined
  readonly durationMs: number
  readonly result: string
}

interface SlowRequestsOptions {
  /** 0 turns the log off. */
  readonly thresholdMs: number
  readonly clock: Clock
  readonly log: Pick<Logger, 'warn'>
}

export class SlowRequests {
  readonly #options: SlowRequestsOptions
  readonly #lastLines = new Map<string, { readonly atMs: number; suppressed: number }>()

  constructor(options: SlowRequestsOptions) {
    this.#options = options
  }

  isSlow(durationMs: number): boolean {
    const { thresholdMs } = this.#options
    return durationMs > thresholdMs && thresholdMs > 0
  }

  report({ method, user, durationMs, result }: SlowRequest): void {
    const { clock, log } = this.#options
    const atMs = clock.monotonicMs()
    const last = this.#lastLines.get(method)
    if (last !== undefined && atMs - last.atMs < LINE_EVERY_MS) {
      last.suppressed++
      return
    }
    this.#lastLines.set(method, { atMs, suppressed: 0 })
    const fields = { method, user: user || undefined, durationMs: Math.round(durationMs), result }
    log.warn({ ...fields, suppressed: last?.suppressed ?? 0 }, 'slow request')
  }
}
