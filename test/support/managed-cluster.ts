// Gives a MemberCluster the membership file that the operator would publish for it.

import { onTestFinished } from 'vitest'
import { clusterIdOf, describeInitialCluster } from '../../lib/contracts/identity.ts'
import type { MembershipEntry } from '../../lib/contracts/membership-file.ts'
import { type DiskCluster, type DiskHost, MemberCluster } from './member-cluster.ts'

export interface ManagedCluster {
  readonly cluster: DiskCluster
  readonly clusterId: string
  readonly readFile: () => string
  /** Changes fields of the file, under the next epoch. */
  readonly publish: (changed: object) => void
}

/** Nothing runs yet. The file lists the first `initialCount` hosts, in phase Bootstrapping. */
export async function managedCluster(count: number, initialCount = count): Promise<ManagedCluster> {
  const cluster = await MemberCluster.onDisk({ count })
  onTestFinished(() => cluster.destroy())
  const initial = cluster.hosts.slice(0, initialCount)
  const initialCluster = describeInitialCluster(initial)
  const clusterId = clusterIdOf(cluster.token, initialCluster)
  let document = {
    schema: 1,
    cluster: 'test/cluster',
    token: cluster.token,
    phase: 'Bootstrapping',
    clusterId,
    epoch: 1,
    initialCluster,
    members: initial.map((host, ordinal) => entryOf(host, { ordinal })),
  }
  return {
    cluster,
    clusterId,
    readFile: () => JSON.stringify(document),
    publish: (changed) => {
      document = { ...document, epoch: document.epoch + 1, ...changed }
    },
  }
}

export function entryOf(
  { name, peerUrls }: DiskHost,
  changed: Partial<MembershipEntry> = {},
): MembershipEntry {
  return { name, ordinal: 0, incarnation: 1, state: 'Voter', peerUrl: peerUrls[0]!, ...changed }
}
