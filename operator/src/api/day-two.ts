// The types for the parts of a RaftCluster that concern its data as a whole: where the data comes
// from at creation, and how the cluster recovers from a lost majority.

import type { PointInTimeSpec } from './archive.ts'
import type { BackupLocation } from './backup.ts'

/** Exactly one source is set: `backupRef`, `location` with `object`, or `url`. */
export interface RestoreSpec {
  readonly backupRef?: { readonly name: string }
  readonly location?: BackupLocation
  /** The name of the file below the prefix or the subPath of `location`. */
  readonly object?: string
  /** If this is set, `object` is the directory of an archive. */
  readonly pointInTime?: PointInTimeSpec
  readonly url?: string
  /** The checksum of the whole file, in hex. */
  readonly sha256?: string
}

/** Exactly one of the two fields is set. */
export interface BootstrapSpec {
  readonly restore?: RestoreSpec
  /** Adopts the retained volumes of a deleted RaftCluster with this name. */
  readonly adopt?: { readonly clusterId?: string }
}

export interface RecoverySpec {
  /** Each request ID is evaluated only once. */
  readonly requestId: string
  readonly acceptDataLoss: true
  /** The name of a member. The default, `auto`, picks the one with the most up-to-date log. */
  readonly survivor?: string
}

export interface RestoreStatus {
  readonly phase: 'Checking' | 'Restoring' | 'Starting' | 'Growing' | 'Completed' | 'Failed'
  readonly message: string
  readonly startedAt: string
  readonly completedAt?: string
  /** This field and the following ones are set once the backup has been validated. */
  readonly source?: string
  readonly timeline?: string
  readonly sha256?: string
  readonly sizeBytes?: number
  readonly revision?: number
}

/** A member that still has the data of a cluster that lost its majority. */
export interface SurvivorStatus {
  readonly name: string
  /** The term and index of the member's last log entry. */
  readonly term: number
  readonly index: number
  readonly applied?: number
  /** When the member last knew a leader, which is how old its data is. */
  readonly lastServedAt?: string
}

/** The state of the newest recovery request. The next reconcile reads it as input. */
export interface RecoveryStatus {
  readonly requestId: string
  readonly phase: 'Refused' | 'Cancelled' | 'Fencing' | 'Rewriting' | 'Growing' | 'Completed'
  readonly message: string
  readonly startedAt: string
  readonly completedAt?: string
  /**
   * The survivor, followed by its incarnation and last log entry. They are fixed from phase
   * Rewriting on.
   */
  readonly survivor?: string
  readonly incarnation?: number
  readonly term?: number
  readonly index?: number
  readonly previousClusterId?: string
  /** Other requests that have been evaluated, the newest last. */
  readonly earlierRequestIds?: readonly string[]
}
