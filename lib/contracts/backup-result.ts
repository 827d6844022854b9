// The output of `raftbase backup …`: progress reports, and a final line of JSON. The command writes
// these types and the operator reads them. docs/reference/backup-commands.md describes them.

/** The exit code for a permanent failure. A transient failure is 1, and a usage error 2. */
export const EXIT_REFUSED = 3

/** Maps each failure code to whether a retry may succeed without intervention. */
export const BACKUP_FAILURES = {
  /**
   * A path, file, region, proxy or redirect is unusable, or the endpoints belong to different
   * clusters.
   */
  CONFIG_INVALID: false,
  /** The S3 library is not installed, or is too old. */
  LIBRARY_MISSING: false,
  /** An S3 key is missing, or the token file is unreadable. */
  CREDENTIALS_MISSING: false,
  /**
   * The keys are wrong, STS rejects the token, or permissions on the bucket, KMS key, URL or volume
   * are missing.
   */
  STORAGE_DENIED: false,
  /** The server's certificate is not trusted. */
  STORAGE_UNTRUSTED: false,
  /** The connection failed, broke or was silent for a minute (seconds for small archive files). */
  STORAGE_UNREACHABLE: true,
  /** The bucket or volume is full. */
  STORAGE_FULL: false,
  /** The storage returned another error. */
  STORAGE_FAILED: true,
  /** The bucket does not exist. */
  BUCKET_NOT_FOUND: false,
  /** The server rejects or ignores the requested encryption. */
  ENCRYPTION_UNAVAILABLE: false,
  /** A different file already has this name. */
  BACKUP_EXISTS: false,
  /** Nothing exists at the location. */
  BACKUP_NOT_FOUND: false,
  /** `delete` found no ID, a different ID or a different checksum. */
  BACKUP_FOREIGN: false,
  /** The file is corrupt, truncated or not a snapshot. */
  BACKUP_DAMAGED: false,
  /** A newer version wrote the file, or a snapshot of etcd has data that raftbase cannot import. */
  BACKUP_TOO_NEW: false,
  /** The backup is intact, but does not have the expected checksum. */
  CHECKSUM_MISMATCH: false,
  /** The stored backup does not restore to the state that was saved. */
  VERIFY_FAILED: false,
  /**
   * The key file is unreadable or malformed, lacks a required key, or does not allow an unencrypted
   * file.
   */
  KEY_MISSING: false,
  /** The archive does not cover the time or revision. */
  POINT_UNAVAILABLE: false,
  /** Several timelines contain the point, or the cluster's clock passed it more than once. */
  POINT_AMBIGUOUS: false,
  /** A cluster still writes to the archive, or it belongs to another cluster. */
  ARCHIVE_IN_USE: false,
  /** No member delivered a snapshot, or the cluster has no quorum. */
  CLUSTER_UNREACHABLE: true,
  /** The members reject the certificate or the user. */
  CLUSTER_DENIED: false,
  /** The cluster is below feature level 2, so it cannot be archived. */
  CLUSTER_TOO_OLD: false,
  /** The data directory is not empty or not writable. */
  DATA_DIR_UNUSABLE: false,
  /**
   * The data directory or `--verify-dir` cannot hold twice the backup, or `TMPDIR` cannot hold a
   * snapshot of etcd.
   */
  NO_SPACE: false,
  /** The command received SIGTERM or SIGINT. */
  INTERRUPTED: true,
  /** The command hit a bug in raftbase. */
  INTERNAL: true,
} as const

export type BackupFailureCode = keyof typeof BACKUP_FAILURES

/** The properties of a backup that are known once all its bytes have been read. */
export interface BackupFacts {
  /** The path or URL. A URL has no user, password or query. */
  readonly location: string
  readonly sizeBytes: number
  /** The hash of the whole file, as `sha256sum` prints it. */
  readonly sha256: string
  readonly clusterId: string
  readonly raftIndex: number
  readonly raftTerm: number
}

/** The properties of a backup that are known once its state has been loaded. */
export interface BackupState {
  readonly revision: number
  readonly keyCount: number
  /** The hash of keys, values and history. */
  readonly hash: string
  readonly featureLevel: number
  readonly authEnabled: boolean
  /** Both are set for a point of an archive. Its `sha256` then names the point, not a file. */
  readonly timeline?: string
  readonly time?: string
}

export interface BackupTaken extends BackupFacts {
  readonly result: 'taken'
  readonly revision: number
  /** As the storage reports it: `AES256`, `aws:kms`, or `none`. */
  readonly encryption: string
  readonly verified: boolean
  /** True if an earlier run with the same ID had already stored the backup. */
  readonly reused: boolean
  readonly durationMs: number
  /** The member that it was taken from. Both are absent when it is reused. */
  readonly member?: string
  readonly serverVersion?: string
  /** Both are present if the backup was verified. */
  readonly keyCount?: number
  readonly hash?: string
}

export interface BackupVerified extends BackupFacts, BackupState {
  readonly result: 'verified'
  /** A restore by this version raises the revision by default. Versions before 0.6.0 omit it. */
  readonly raisesRevision?: true
  readonly durationMs: number
}

export interface BackupDeleted {
  readonly result: 'deleted' | 'absent'
  readonly location: string
}

export interface BackupRestored {
  readonly result: 'restored'
  /** The ID of the new cluster. */
  readonly clusterId: string
  readonly memberId: string
  readonly revision: number
  readonly source: BackupFacts & BackupState
  readonly durationMs: number
}

export interface RestoreSkipped {
  readonly result: 'skipped'
  readonly reason: 'HasData'
  /** The cluster ID of the existing data. */
  readonly clusterId: string
}

export interface BackupFailed {
  readonly result: 'failed'
  readonly code: BackupFailureCode
  /** `detail` is the cause, and `cure` the remedy. */
  readonly detail: string
  readonly cure: string
  readonly retryable: boolean
  /** The backup was stored, and its verification failed. */
  readonly stored?: BackupTaken
}

export type BackupMessage =
  BackupTaken | BackupVerified | BackupDeleted | BackupRestored | RestoreSkipped | BackupFailed

export interface BackupProgress {
  readonly phase:
    | 'connecting'
    | 'uploading'
    | 'downloading'
    | 'replaying'
    | 'verifying'
    | 'restoring'
    | 'deleting'
  /** The bytes read or sent in this phase. */
  readonly bytes: number
  readonly totalBytes?: number
}

const FACTS = { location: 'string', sizeBytes: 'number', sha256: 'string', revision: 'number' }

/** The required fields of each message, with their types. */
const REQUIRED: Readonly<Record<BackupMessage['result'], Readonly<Record<string, string>>>> = {
  taken: { ...FACTS, verified: 'boolean' },
  verified: FACTS,
  deleted: { location: 'string' },
  absent: { location: 'string' },
  restored: { clusterId: 'string', revision: 'number', source: 'object' },
  skipped: { reason: 'string' },
  failed: { code: 'string', detail: 'string', cure: 'string' },
}

/** Returns undefined for any other text, such as the empty message of a killed container. */
export function parseBackupMessage(text: string | undefined): BackupMessage | undefined {
  let value: unknown
  try {
    value = JSON.parse(text ?? '')
  } catch {
    // The text is not from this command.
    return undefined
  }
  if (typeof value !== 'object' || value === null) return undefined
  const fields = value as Readonly<Record<string, unknown>>
  const required = Object.entries(REQUIRED).find(([result]) => result === fields['result'])?.[1]
  if (required === undefined) return undefined
  const isWhole = Object.entries(required).every(
    ([name, type]) => typeof fields[name] === type && fields[name] !== null,
  )
  return isWhole ? (value as BackupMessage) : undefined
}
