// Derives from where the voters run what a cluster survives. The operator and discovery both use
// it, so that they judge alike and in the same words.

import { quorumOf } from '../health.ts'

/** Where a voter runs. A field is undefined if it is not known. */
export interface Place {
  readonly node?: string | undefined
  readonly zone?: string | undefined
}

/** The largest unit of which any one may fail, in rising order. */
export const SURVIVALS = ['None', 'Member', 'Node', 'Zone'] as const

export type Survival = (typeof SURVIVALS)[number]

/** `healthy` has the place of each voter that works, and `voterCount` counts the others too. */
export function survivalOf(healthy: readonly Place[], voterCount = healthy.length): Survival {
  const spare = healthy.length - quorumOf(voterCount)
  if (spare < 1) return 'None'
  if (largestShare(healthy, 'node') > spare) return 'Member'
  return largestShare(healthy, 'zone') > spare ? 'Node' : 'Zone'
}

export function survivesMore(survival: Survival, than: Survival): boolean {
  return SURVIVALS.indexOf(survival) > SURVIVALS.indexOf(than)
}

/** Returns words that follow "it serves, and". `spare` is the number of voters that may fail. */
export function describeSurvival(survival: Survival, spare: number): string {
  if (survival === 'None') return 'has no member to spare'
  const members = `survives the loss of ${spare} ${spare === 1 ? 'member' : 'members'}`
  if (survival === 'Member') return `${members}, but not of a node`
  return survival === 'Node' ? `${members} or a node` : `${members}, a node or a zone`
}

/** A voter whose place is not known may share it with any other. */
function largestShare(places: readonly Place[], unit: keyof Place): number {
  const shares = Map.groupBy(places, (place) => place[unit])
  const unknown = shares.get(undefined)?.length ?? 0
  shares.delete(undefined)
  return unknown + Math.max(0, ...[...shares.values()].map(({ length }) => length))
}
