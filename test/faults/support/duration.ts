// How long a scenario goes on: a few seconds in CI, and its full length at night.

import { IS_NIGHTLY } from '../../support/nightly.ts'

/** Milliseconds. */
export function lasting(seconds: { readonly quick: number; readonly long: number }): number {
  return 1000 * (IS_NIGHTLY ? seconds.long : seconds.quick)
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
