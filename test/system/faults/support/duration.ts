// A scenario runs for a few seconds in CI, and for its full length in the nightly run.

import { IS_NIGHTLY } from '../../../support/nightly.ts'

/** Returns the duration for the current tier in milliseconds. */
export function lasting(seconds: { readonly quick: number; readonly long: number }): number {
  return 1000 * (IS_NIGHTLY ? seconds.long : seconds.quick)
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
