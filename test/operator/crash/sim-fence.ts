// Simulates how a member with data reacts to the membership file. It parks if the cluster is
// foreign or is being recovered, and forms a new cluster by itself if it is the chosen survivor.

import { recoveredClusterIdOf } from '../../../lib/contracts/identity.ts'
import type { MembershipDocument } from '../../../lib/contracts/membership-file.ts'
import type { Disk, SimRaft } from './sim-raft.ts'

/** The term of every entry in the simulated log. */
export const LOG_TERM = 1

export class SimFence {
  /** The ids of the clusters that survivors have made, the newest last. */
  readonly recovered: string[] = []

  /** Returns the reason for which the member parks, or undefined if it participates. */
  decide(
    disk: Disk,
    document: MembershipDocument,
    raft: SimRaft | undefined,
  ): 'Valid' | 'ForeignCluster' | undefined {
    const { phase, clusterId = disk.clusterId, recovery } = document
    if (phase !== 'Recovering') return clusterId === disk.clusterId ? undefined : 'ForeignCluster'
    if (recovery?.survivor !== disk.name)
      return clusterId === disk.clusterId ? 'Valid' : 'ForeignCluster'
    if (clusterId === disk.clusterId && recovery.lastIndex === disk.holds) {
      disk.clusterId = recoveredClusterIdOf(clusterId!, recovery)
      this.recovered.push(disk.clusterId)
      raft?.recover(disk)
    }
    return 'Valid'
  }

  /** True unless the disk belongs to a cluster that a recovery has superseded. */
  isCurrent({ clusterId }: Disk): boolean {
    return this.recovered.length === 0 || clusterId === this.recovered.at(-1)
  }
}
