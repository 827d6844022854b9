// Measures ages against the time of the observation, so that a plan needs no clock.

import type { Observed } from '../observed.ts'

/** A missing time counts as now. */
export function secondsSince({ now }: Pick<Observed, 'now'>, time = now): number {
  return (Date.parse(now) - Date.parse(time)) / 1000
}
