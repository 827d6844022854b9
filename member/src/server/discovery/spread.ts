// Chooses voters that survive the loss of a zone, or else of a node. This module does no I/O.

import { quorumOf } from '../../../../lib/health.ts'
import { type Place, survivalOf, survivesMore } from '../../../../lib/placement/survival.ts'
import type { Report } from './report.ts'

/** Returns as many of `ranked` as `current` has, with the best first, if they survive more. */
export function spreadBetter(
  current: readonly Report[],
  ranked: readonly Report[],
): readonly Report[] | undefined {
  // A voter of 0.5.0 names no node, and may be placed well already.
  if (current.some(({ node }) => node === undefined)) return undefined
  return (['zone', 'node'] as const)
    .map((unit) => takeMinorities(ranked, unit, current.length))
    .filter((voters) => voters.length === current.length && disks(voters) >= disks(current))
    .find((voters) => survivesMore(survivalOf(voters), survivalOf(current)))
}

function disks(voters: readonly Report[]): number {
  return voters.filter(({ keepsDisk }) => keepsDisk).length
}

/** Takes up to `count` instances, and from each zone or node no more than that many voters can lose. */
function takeMinorities(ranked: readonly Report[], unit: keyof Place, count: number): Report[] {
  const taken: Report[] = []
  for (const next of ranked) {
    const share = taken.filter((one) => one[unit] === next[unit]).length
    if (next[unit] !== undefined && share < count - quorumOf(count)) taken.push(next)
  }
  return taken.slice(0, count)
}
