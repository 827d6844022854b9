// The parts of a RaftCluster that are about its data as a whole: where it comes from when the cluster is made, and how it is
// taken up again after a majority is lost. Types only.

import type { PointInTimeSpec } from './archive.ts'
import type { BackupLocation } from './backup.ts'

/** Has exactly one of `backupRef`, `location` with `object`, and `url`. */
export interface RestoreSpec {
  readonly backupRef?: { readonly name: string }
  readonly location?: BackupLocation
  /** The name of the file below the prefix or the subPath of `location`. */
  readonly object?: string
  /** With it, `object` is the folder of an archive. */
  readonly pointInTime?: PointInTimeSpec
  readonly url?: string
  /** Of the whole file, hex. */
  readonly sha256?: string
}

/** Has exactly one of the two. */
export interface BootstrapSpec {
  readonly restore?: RestoreSpec
  /** The volumes that a deleted RaftCluster of this name has kept. */
  readonly adopt?: { readonly clusterId?: string }
}

export interface RecoverySpec {
  /** Each is judged once. */
  readonly requestId: string
  readonly acceptDataLoss: true
  /** The name of a member. Absent or `auto`: the one with most of the log. */
  readonly survivor?: string
}

export interface RestoreStatus {
  readonly phase: 'Checking' | 'Restoring' | 'Starting' | 'Growing' | 'Completed' | 'Failed'
  readonly message: string
  readonly startedAt: string
  readonly completedAt?: string
  /** This and the rest are there once the file has passed its check. */
  readonly source?: string
  readonly sha256?: string
  readonly sizeBytes?: number
  readonly revision?: number
}

/** A member that still has data of a cluster without a majority. */
export interface SurvivorStatus {
  readonly name: string
  /** Of the last entry of its log. */
  readonly term: number
  readonly index: number
  readonly applied?: number
  /** When it last knew a leader: its data is that old. */
  readonly lastServedAt?: string
}

/** The newest request for a recovery. It is an input of the next pass. */
export interface RecoveryStatus {
  readonly requestId: string
  readonly phase: 'Refused' | 'Cancelled' | 'Fencing' | 'Rewriting' | 'Growing' | 'Completed'
  readonly message: string
  readonly startedAt: string
  readonly completedAt?: string
  /** With its incarnation and the end of its log. From phase Rewriting on they do not change. */
  readonly survivor?: string
  readonly incarnation?: number
  readonly term?: number
  readonly index?: number
  readonly previousClusterId?: string
  /** Other requests that were judged, the newest last. */
  readonly earlierRequestIds?: readonly string[]
}
