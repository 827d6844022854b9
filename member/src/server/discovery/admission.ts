// Decides whether an instance may start a member from the data that it found at its start. The data
// may come from an image, a restore or a run without discovery, and must neither replace the cluster
// of this name nor become several clusters. This module does no I/O.

import {
  inCluster,
  isRefused,
  isServing,
  type Report,
  reportsOf,
  type Surroundings,
} from './report.ts'

/** Instances that start together with copies of one directory find each other within this time. */
const MEETING_MS = 1000
/** A single instance that grows into a cluster starts before the others, which may be listed. */
const ABSENT_MS = 4000
/** Name servers cache an answer for up to 30 seconds. */
const UNLISTED_MS = 35_000

export interface FoundData extends Surroundings {
  readonly self: Report
  /** True if no member has yet run from this data under discovery. */
  readonly isImported: boolean
  readonly mayCreate: boolean
  /** The time since the instance started. */
  readonly ageMs: number
}

export type Hold =
  /** `rival` is an instance of the cluster that has this name. */
  | { readonly type: 'foreign'; readonly rival: Report }
  /** `rival` has run a member from the same data, so this copy is outdated for good. */
  | { readonly type: 'copy'; readonly rival: Report }
  /** Such a cluster, or another copy of the data, may yet appear. */
  | { readonly type: 'searching' }

/** Returns undefined if the member may start. */
export function holdOf(found: FoundData): Hold | undefined {
  const { self, contacts, isImported } = found
  const others = reportsOf(contacts).filter(({ id }) => id !== self.id)
  const ours = inCluster(others, self.cluster)
  const twin = ours.find(({ name, isHeldBack }) => name === self.name && !isHeldBack)
  if (isImported && twin !== undefined) return { type: 'copy', rival: twin }
  if (ours.some(({ name }) => name !== self.name)) return undefined
  const listed = reportsOf(contacts.filter(({ isListed }) => isListed))
  const rival = others
    .filter(({ cluster }) => cluster !== self.cluster && !self.predecessors.includes(cluster!))
    .filter(({ cluster, isHeldBack }) => !isHeldBack && inCluster(listed, cluster).length > 0)
    .find((one) => (isImported ? (one.memberId ?? one.founding) : isServing(one) || one.awaitsBase))
  if (rival !== undefined) return { type: 'foreign', rival }
  if (!isImported) return undefined
  const isSecond = others.some(({ id, isHeldBack }) => isHeldBack && id < self.id)
  const isSearching = !found.isSurveyed || found.ageMs < searchMs(found)
  return isSecond || isSearching ? { type: 'searching' } : undefined
}

function searchMs({ self, contacts, unresolved, mayCreate }: FoundData): number {
  const silent = contacts.filter(({ isListed, report }) => isListed && report === undefined)
  if (self.isListed && silent.length + unresolved.length === 0) return MEETING_MS
  // Data on a temporary disk usually came with the container, so the others have it too.
  const areOthersDown = self.isListed && silent.every(isRefused)
  if (!self.keepsDisk && !(mayCreate && areOthersDown)) return Infinity
  return self.isListed ? ABSENT_MS : UNLISTED_MS
}
