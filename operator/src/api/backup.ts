// RaftBackup and RaftBackupSchedule as crds/raftbackups.yaml and crds/raftbackupschedules.yaml
// define them, and the location type that they share with a RaftCluster. The API server has
// validated them and filled in their defaults.

import type { Condition } from './conditions.ts'
import type { KubeObject, ObjectMeta } from './kube-object.ts'
import type { Platform } from './platform.ts'

/** On a scheduled RaftBackup: the name of its schedule. */
export const SCHEDULE_LABEL = 'raftbase.io/schedule'
/** On a scheduled RaftBackup: the time of its run, in RFC 3339. */
export const SCHEDULED_AT_ANNOTATION = 'raftbase.io/scheduled-at'
/**
 * If this holds the RaftBackup's own UID, its file is deleted, and then the RaftBackup. A copy of
 * the object has another UID and is unaffected.
 */
export const DISCARD_ANNOTATION = 'raftbase.io/discard'
/** On a RaftBackup's Jobs and their pods: the name of the RaftBackup. */
export const BACKUP_LABEL = 'raftbase.io/backup'

export interface S3Location {
  readonly bucket: string
  /** Precedes every object name, separated by a slash. */
  readonly prefix?: string
  /** The default is Amazon S3. */
  readonly endpoint?: string
  readonly region?: string
  readonly forcePathStyle?: boolean
  /** A Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if needed, AWS_SESSION_TOKEN. */
  readonly credentialsSecretRef?: { readonly name: string }
  /** In place of a Secret, Jobs use a token of the RaftCluster's ServiceAccount. */
  readonly workloadIdentity?: boolean
  /** A Secret with the endpoint's CAs, under `key` or else `ca.crt`. */
  readonly caSecretRef?: { readonly name: string; readonly key?: string }
  /** Server-side encryption. The default, `Auto`, uses AES256 if the server offers it. */
  readonly encryption?: 'Auto' | 'AES256' | 'KMS' | 'None'
  /** The key for `KMS` encryption. The default is the bucket's key. */
  readonly kmsKeyId?: string
}

export interface VolumeLocation {
  readonly claimName: string
  /** A directory on the volume. */
  readonly subPath?: string
}

/** Exactly one of the two fields is set. */
export interface BackupLocation {
  readonly s3?: S3Location
  readonly pvc?: VolumeLocation
}

/** The fields that a RaftBackup and a schedule have in common. */
export interface BackupTemplate {
  readonly clusterRef: { readonly name: string }
  /** The default is the RaftCluster's `spec.backup`. */
  readonly location?: BackupLocation
  /** If true, the Job reads the stored file back and restores it as a test. */
  readonly verify: boolean
  /**
   * An unfinished backup fails after this time. It applies once to the wait for the cluster, and
   * again to the Job.
   */
  readonly timeoutSeconds: number
  /**
   * The resources of the Job's container. The default is those of a member, because verification
   * loads the same data.
   */
  readonly resources?: Readonly<Record<string, unknown>>
}

export type BackupPhase = 'Pending' | 'Running' | 'Completed' | 'Failed' | 'Discarding'

export interface RaftBackupStatus {
  readonly phase?: BackupPhase
  /**
   * The result in one word, for display: the phase, `Verified`, `Unverified`, or the reason for a
   * wait or failure.
   */
  readonly verdict?: string
  readonly message?: string
  /**
   * Where the file is stored. Like `object` and `runner`, this is written before the Job is created
   * and never changes.
   */
  readonly location?: BackupLocation
  /** The name of the file below the prefix or the subPath of `location`. */
  readonly object?: string
  /** The file's address for display: `s3://bucket/key` or `pvc://claim/path`. */
  readonly url?: string
  /**
   * The pod settings of its Jobs, recorded so that the file can be deleted after the cluster is
   * gone.
   */
  readonly runner?: BackupRunner
  readonly clusterId?: string
  /** The member from which the backup was read. */
  readonly member?: string
  readonly sizeBytes?: number
  /** `sizeBytes`, formatted for display. */
  readonly size?: string
  /** The checksum of the whole file, in hex. */
  readonly sha256?: string
  readonly revision?: number
  readonly raftIndex?: number
  readonly serverVersion?: string
  /** The encryption that the storage reported: `AES256`, `aws:kms`, or `None`. */
  readonly encryption?: string
  readonly verified?: boolean
  readonly startTime?: string
  /** When the backup completed or failed. */
  readonly completionTime?: string
  /** The duration for display, such as `1m12s`. */
  readonly duration?: string
  /** The conditions `Complete` and `Failed`, like those of a Job. */
  readonly conditions?: readonly Condition[]
}

export interface BackupRunner {
  readonly image: string
  readonly pullPolicy?: string
  readonly pullSecrets?: readonly { readonly name: string }[]
  readonly nodeSelector?: Readonly<Record<string, string>>
  readonly tolerations?: readonly Readonly<Record<string, unknown>>[]
  readonly platform?: Platform
}

export interface Retention {
  /** This many of the newest usable backups are kept, whatever their age. */
  readonly keepLast?: number
  /** Usable backups are kept for this many days, whatever their number. */
  readonly keepDays?: number
}

export interface RaftBackupScheduleSpec extends BackupTemplate {
  /** A five-field cron expression, or a macro such as `@daily`. */
  readonly schedule: string
  /** An IANA time zone name. */
  readonly timeZone: string
  readonly paused: boolean
  /** How late a run may still start. If absent, the newest missed run is always made up for. */
  readonly startingDeadlineSeconds?: number
  /** If absent, every usable backup is kept. */
  readonly retention?: Retention
}

export interface RaftBackupScheduleStatus {
  readonly observedGeneration?: number
  /** The reason of the `Healthy` condition. */
  readonly verdict?: string
  /** The newest run that was started, missed or skipped. No run up to this time will be started. */
  readonly lastScheduleTime?: string
  readonly nextScheduleTime?: string
  /** The oldest run that no usable backup has satisfied. */
  readonly owedSince?: string
  /**
   * When the schedule was last changed or resumed, or its cluster woke. Lateness counts from this
   * time at the earliest.
   */
  readonly activeSince?: string
  readonly lastSuccessfulTime?: string
  readonly lastSuccessfulBackup?: string
  /** The number of the schedule's usable backups. */
  readonly backups?: number
  /** The only condition is `Healthy`. */
  readonly conditions?: readonly Condition[]
}

interface Stored<Spec, Status> {
  readonly apiVersion: string
  readonly kind: string
  readonly metadata: ObjectMeta & { readonly namespace: string; readonly uid: string }
  readonly spec: Spec
  readonly status: Status
}

export type RaftBackup = Stored<BackupTemplate, RaftBackupStatus>
export type RaftBackupSchedule = Stored<RaftBackupScheduleSpec, RaftBackupScheduleStatus>

/** `object` must have been stored, and thus validated, by the API server. */
export function readRaftBackup(object: KubeObject): RaftBackup {
  return { ...object, status: object['status'] ?? {} } as unknown as RaftBackup
}

/** `object` must have been stored, and thus validated, by the API server. */
export function readRaftBackupSchedule(object: KubeObject): RaftBackupSchedule {
  return { ...object, status: object['status'] ?? {} } as unknown as RaftBackupSchedule
}

/** True if the deletion of the backup's file has been requested. */
export function isDiscarded({ metadata }: RaftBackup): boolean {
  return metadata.annotations?.[DISCARD_ANNOTATION] === metadata.uid
}

/**
 * True if a cluster can be restored from the backup: it is complete, verified if that was
 * requested, and not being discarded.
 */
export function isGood(backup: RaftBackup): boolean {
  return backup.status.phase === 'Completed' && !isDiscarded(backup)
}

/**
 * Returns when the backup was requested. This uses the API server's clock, so that an operator
 * whose clock is ahead cannot make a backup the newest forever. An object that a tool restored
 * along with its status started before it was created.
 */
export function takenMs({ metadata, status }: RaftBackup): number {
  const createdMs = Date.parse(metadata.creationTimestamp ?? '')
  return Math.min(
    createdMs,
    status.startTime === undefined ? Infinity : Date.parse(status.startTime),
  )
}

export function newestFirst(backups: readonly RaftBackup[]): readonly RaftBackup[] {
  if (backups.length < 2) return backups
  return backups
    .map((backup) => ({ backup, ms: takenMs(backup), name: backup.metadata.name }))
    .toSorted((left, right) => right.ms - left.ms || (left.name < right.name ? 1 : -1))
    .map(({ backup }) => backup)
}

/** Returns `object` below the prefix or subPath of `location`. */
export function pathIn({ s3, pvc }: BackupLocation, object: string): string {
  const folder = (s3?.prefix ?? pvc?.subPath ?? '').split('/').filter((part) => part !== '')
  return [...folder, object].join('/')
}

/** Returns the file's address for display. */
export function urlIn(location: BackupLocation, object: string): string {
  const { s3, pvc } = location
  const root = s3 === undefined ? `pvc://${pvc?.claimName}` : `s3://${s3.bucket}`
  return `${root}/${pathIn(location, object)}`
}
