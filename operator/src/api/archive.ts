// Describes the continuous archive in the spec and status of a RaftCluster, and names its parts.

import type { ArchivePoint, ArchiveSpan } from '../../../lib/contracts/archive-report.ts'
import type { BackupLocation } from './backup.ts'

/** Members serve their log from this feature level on. */
export const ARCHIVE_LEVEL = 2
export const ARCHIVER_PORT = 8081
export const ARCHIVER_CONTAINER = 'archiver'
/** The archiver's pod carries the cluster's name under this label, and lacks the members' label. */
export const ARCHIVER_LABEL = 'raftbase.io/archiver'

export interface KeySecretRef {
  readonly name: string
  /** The entry of the Secret. The default is `key`. */
  readonly key?: string
}

export interface ArchiveSpec {
  readonly retention?: string
  readonly interval?: string
  readonly encryptionKeySecretRef?: KeySecretRef
  readonly resources?: Readonly<Record<string, unknown>>
}

export interface BackupSpec extends BackupLocation {
  readonly archive?: ArchiveSpec
}

export interface PointInTimeSpec {
  /** This is an RFC 3339 time, a revision or `latest`. */
  readonly to: string | number
  readonly timeline?: string
  readonly encryptionKeySecretRef?: KeySecretRef
}

export interface ArchiveStatus {
  readonly url: string
  /** With these flags, `raftbase undo` reads the archive in the archiver's pod. */
  readonly undoFlags: string
  /** The archiver reported the fields below at this time. */
  readonly observedAt?: string
  readonly timeline?: string
  readonly window?: ArchiveSpan
  readonly earliest?: ArchivePoint
  readonly gapCount?: number
  readonly lastGap?: ArchiveSpan
  /** The operator last learned of a new gap at this time, however old the lost span is. */
  readonly gapFoundAt?: string
  readonly lagSeconds?: number
  readonly clockSkewSeconds?: number
  readonly sizeBytes?: number
}

const UNIT_SECONDS: Readonly<Record<string, number>> = { ms: 0.001, s: 1, m: 60, h: 3600 }

/** The CRD admits only a whole number with one of these units. */
export function intervalSecondsOf({ interval = '1s' }: ArchiveSpec = {}): number {
  return Number.parseInt(interval, 10) * (UNIT_SECONDS[interval.replace(/^\d+/, '')] ?? 0)
}

export function archiverName(cluster: string): string {
  return `${cluster}-archive`
}

/** The folder lies below the location's prefix or subPath, beside the cluster's backups. */
export function archiveFolder(cluster: {
  readonly namespace: string
  readonly name: string
}): string {
  return `${cluster.namespace}/${cluster.name}/archive`
}

export function locationOf(backup: BackupSpec | undefined): BackupLocation | undefined {
  if (backup === undefined) return undefined
  const { archive: _, ...location } = backup
  return location
}
