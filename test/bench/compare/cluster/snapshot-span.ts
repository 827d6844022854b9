// Extends a write load until the leader has saved two snapshots, so that their cost is part of the
// result. etcd's loads are not extended, because its periodic snapshots hold no keys.

import type { Cluster, Member } from './cluster.ts'

const SNAPSHOTS_MIN = 2
const POLL_MS = 500
/** A load lasts at most this many times as long as planned. */
const EXTENSION_MAX = 4

/** Returns the options that end a load which starts now and lasts at least `seconds`. */
export function spanSnapshots(
  cluster: Cluster,
  leader: Member,
  seconds: number,
): { readonly seconds: number; readonly until?: () => boolean } {
  if (cluster.system.name === 'etcd') return { seconds }
  const snapshotsBefore = cluster.snapshotCount(leader)
  let nextPollMs = performance.now() + seconds * 1000
  let isSpanned = false
  return {
    seconds: EXTENSION_MAX * seconds,
    until() {
      if (!isSpanned && performance.now() >= nextPollMs) {
        nextPollMs = performance.now() + POLL_MS
        isSpanned = cluster.snapshotCount(leader) - snapshotsBefore >= SNAPSHOTS_MIN
      }
      return isSpanned
    },
  }
}
