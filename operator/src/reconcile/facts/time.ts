// Measures ages against the time of the observation, so that a plan needs no clock.

import type { Observed } from '../observed.ts'

/** A missing time counts as now. */
export function secondsSince({ now }: Pick<Observed, 'now'>, time = now): number {
  return (Date.parse(now) - Date.parse(time)) / 1000
}

/** Returns the end of a wait, rounded up to a whole second, in RFC 3339. */
export function timeAfter(time: string, seconds: number): string {
  const endMs = (Math.ceil(Date.parse(time) / 1000) + seconds) * 1000
  return `${new Date(endMs).toISOString().slice(0, 19)}Z`
}
