// The one way in which tests wait on the real clock: for a condition, with a deadline that only a
// hang reaches. It works under fake timers too.

import { performance } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'

/**
 * A busy machine may be slow, so this deadline is not a latency limit (see nightly.ts for those).
 */
export const DEADLINE_MS = 60_000
/** The pause between two probes is a tenth of the time so far, within these bounds. */
const PAUSE_MS = { min: 1, max: 40 } as const

type NotYet = undefined | false
type Probe<T> = () => Promise<T | NotYet> | T | NotYet

export interface WaitOptions {
  readonly timeoutMs?: number
  /** A fixed pause, for a probe that is costly or a wait that is measured. */
  readonly everyMs?: number
  /** Returns diagnostics to add to the error, such as the members' logs. */
  readonly explain?: () => string
}

/**
 * Resolves with the first result of `probe` that is neither undefined nor false. Rejects when the
 * probe throws, and at the deadline. Without `what`, the error quotes the probe's source.
 */
export async function eventually<T>(
  ...args: [probe: Probe<T>] | [what: string, probe: Probe<T>, options?: WaitOptions]
): Promise<T> {
  const [what, probe, options] = args.length === 1 ? [String(args[0]), args[0]] : args
  const { timeoutMs = DEADLINE_MS, everyMs, explain } = options ?? {}
  const fromMs = performance.now()
  for (;;) {
    const waitedMs = performance.now() - fromMs
    const result = await probe()
    if (result !== undefined && result !== false) return result
    if (waitedMs > timeoutMs)
      throw new Error(`timed out after ${timeoutMs} ms waiting for: ${what}\n${explain?.() ?? ''}`)
    await sleep(everyMs ?? Math.min(PAUSE_MS.max, Math.max(PAUSE_MS.min, waitedMs / 10)))
  }
}
