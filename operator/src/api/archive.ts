// Reads the settings of a RaftCluster's continuous archive, and names its parts.

import type { ArchiveSpec, BackupLocation, BackupSpec, RaftClusterSpec } from './crd-types.gen.ts'
import type { RaftCluster } from './raft-cluster.ts'

/** Members serve their log from this feature level on. */
export const ARCHIVE_LEVEL = 2
export const ARCHIVER_PORT = 8081
export const ARCHIVER_CONTAINER = 'archiver'
/** The archiver's pod carries the cluster's name under this label, and lacks the members' label. */
export const ARCHIVER_LABEL = 'raftbase.io/archiver'

const UNIT_SECONDS: Readonly<Record<string, number>> = { ms: 0.001, s: 1, m: 60, h: 3600 }

/** The CRD admits only a whole number with one of these units. */
export function intervalSecondsOf({ interval = '1s' }: ArchiveSpec = {}): number {
  return Number.parseInt(interval, 10) * (UNIT_SECONDS[interval.replace(/^\d+/, '')] ?? 0)
}

/** `spec.bootstrap` is a person's choice, so it takes precedence. */
export function restoresOnCreate({ backup, bootstrap }: RaftClusterSpec): boolean {
  return backup?.archive?.restoreOnCreate === true && bootstrap === undefined
}

/** Any other cluster is expected to have the timeline of a predecessor in its archive. */
export function hasStartedEmpty({ spec, status }: RaftCluster): boolean {
  return (spec.bootstrap ?? status.restore ?? status.recovery) === undefined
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
