// `eventually` for probes that go through kubectl or docker: they may fail while a pod restarts, and
// the error at the deadline says what they saw last.

import { eventually } from '../../support/eventually.ts'

export interface WaitOptions {
  /** Completes the sentence "timed out waiting for …". */
  readonly what: string
  readonly timeoutMs: number
  /** The pause between the end of one probe and the start of the next. */
  readonly periodMs?: number
}

/** An unsuccessful probe's result. It holds what the probe saw, for the failure message. */
export interface NotYet {
  readonly notYet: unknown
}

/**
 * Repeats `probe` until it returns something else than {@link NotYet}. A probe that throws counts
 * as not yet.
 */
export async function waitFor<R>(
  { what, timeoutMs, periodMs = 50 }: WaitOptions,
  probe: () => Promise<R>,
): Promise<Exclude<R, NotYet>> {
  let seen: unknown
  const attempt = async () => {
    try {
      const result = await probe()
      if (!isNotYet(result)) return { result: result as Exclude<R, NotYet> }
      seen = result.notYet
    } catch (error) {
      seen = error instanceof Error ? (error.cause ?? error) : error
    }
    return undefined
  }
  const explain = () => `last seen: ${seen instanceof Error ? String(seen) : JSON.stringify(seen)}`
  return (await eventually(what, attempt, { timeoutMs, everyMs: periodMs, explain })).result
}

function isNotYet(result: unknown): result is NotYet {
  return typeof result === 'object' && result !== null && 'notYet' in result
}
