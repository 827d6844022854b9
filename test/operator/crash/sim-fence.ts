// What a member with data does about the document it is told: it stays out of a cluster that is another one or is being
// recovered, and makes a new one of itself when it is ordered to.

import { recoveredClusterIdOf } from '../../../lib/contracts/identity.ts'
import type { MembershipDocument } from '../../../lib/contracts/membership-file.ts'
import type { Disk, SimRaft } from './sim-raft.ts'

/** Every entry of the simulated log has it. */
export const LOG_TERM = 1

export class SimFence {
  /** The ids of the clusters that survivors have made, the newest last. */
  readonly recovered: string[] = []

  /** Why it takes no part; undefined when it does. */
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

  /** Its data is not of a cluster that a recovery has left behind. */
  isCurrent({ clusterId }: Disk): boolean {
    return this.recovered.length === 0 || clusterId === this.recovered.at(-1)
  }
}
