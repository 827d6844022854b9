// One simulated member: its volume, its process, and how it takes an identity.

import { memberIdOf } from '../../../lib/contracts/identity.ts'
import type { MembershipDocument } from '../../../lib/contracts/membership-file.ts'
import type { Configuration, Disk } from './sim-raft.ts'

/** What lies on one volume, by the uid of its claim. */
export interface Volume extends Disk {
  /** The cluster it has committed entries of, by the order in which they formed. */
  cluster: number | undefined
  /** A restore has filled it, and no member has started on it before. */
  isRestored?: boolean
}

export interface Process {
  readonly podUid: string
  readonly name: string
  readonly volume: Volume
  /** As it is mounted. */
  membership: string | undefined
  /** Of its configuration file; undefined when its pod has none. */
  config: { epoch: number; text: string } | undefined
  /** What made the kubelet look last. */
  nudge: string | undefined
  nextLook: number
  /** Why it takes no part. */
  parked:
    | 'Fresh'
    | 'AwaitingReplacement'
    | 'Tombstoned'
    | 'Corrupt'
    | 'Valid'
    | 'ForeignCluster'
    | undefined
  domain?: string | undefined
  /** It hears nobody. */
  isDeaf: boolean
  /** As it has applied it. */
  known: Configuration | undefined
}

/** A founder stores its identity only after it has met its peers. */
export function isGated({ isDeaf, volume }: Process): boolean {
  return isDeaf && volume.id !== undefined && volume.cluster === undefined
}

export function begin(volume: Volume, told: MembershipDocument, incarnation: number): void {
  volume.id = memberIdOf(told.token, volume.name, incarnation)
  volume.incarnation = incarnation
  volume.clusterId ??= told.clusterId
}
