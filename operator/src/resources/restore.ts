// Builds the objects of a restore: a Job that validates the backup, the first member's volume
// claim, and a Job that writes the backup to it. Member pods know nothing about the restore, so
// none of them can ever repeat it.

import { defined } from '../../../lib/defined.ts'
import type { RevisionClock } from '../../../lib/revision-raise.ts'
import type { BackupLocation, PointInTimeSpec } from '../api/crd-types.gen.ts'
import { encryptionFlags } from '../api/backup.ts'
import type { KubeObject } from '../api/kube-object.ts'
import { ownerReference, RESTORE_JOB_LABEL, RESTORED_ANNOTATION } from '../api/labels.ts'
import {
  claimName,
  DATA_VOLUME,
  initialMembers,
  restoreCheckName,
  restoreJobName,
} from '../api/names.ts'
import {
  type LocationAccess,
  locationAccess,
  sharingClaim,
  withArchiveKey,
} from './backup-location.ts'
import { DATA_DIRECTORY, memberEnvironment } from './member-arguments.ts'
import { containerSecurityOf, jobPlatformOf, podSecurityOf, withAdditions } from './platform.ts'
import { imageOf, placeOf } from './pod-template.ts'
import { childMeta, type RenderContext, stamped } from './render.ts'
import { claimTemplate } from './stateful-set.ts'

export const RESTORE_CONTAINER = 'restore'
/** A Job that has ended is deleted after this time, and one that has failed is then tried again. */
export const RESTORE_RETRY_SECONDS = 600
/** A file of etcd needs random access, so the command keeps a copy of its download here. */
const SCRATCH = { name: 'scratch', mountPath: '/scratch' } as const
const TRIES = 3
/** The exit codes for a usage error and a refusal, where a retry would end the same way. */
const FINAL_EXIT_CODES = [2, 3]

type RestoreContext = Pick<RenderContext, 'cluster' | 'options' | 'token'>

/** This is a file with its checksum, or the folder of an archive with a point in it. */
export type RestoreSource = {
  readonly sha256?: string
  readonly pointInTime?: PointInTimeSpec
  /** True if no person has chosen the archive, so it may be missing or still in use. */
  readonly isImplied?: boolean
  /** True if the Job records in the archive that this cluster continues it. */
  readonly takesOver?: boolean
} & ({ readonly url: string } | { readonly location: BackupLocation; readonly object: string })

/** Writes to no volume of the cluster. A point in time is checked by restoring it to scratch space. */
export function buildRestoreCheck(context: RestoreContext, source: RestoreSource): KubeObject {
  const name = restoreCheckName(context.cluster.metadata.name)
  if (source.pointInTime === undefined)
    return job(context, source, { name, command: 'verify', args: [] })
  const args = initialMemberFlags(context, `${SCRATCH.mountPath}/check`)
  const guard = source.isImplied === true ? ['--if-abandoned'] : []
  return job(context, source, { name, command: 'restore', args: [...args, ...guard] })
}

/**
 * The Job does not touch a volume that has data. Without `bumpRevision`, the command's default
 * decides the revision.
 */
export function buildRestoreJob(
  context: RestoreContext,
  source: RestoreSource,
  bumpRevision?: number,
): KubeObject {
  const { name } = context.cluster.metadata
  const { backup = {} } = context.cluster.spec
  const succession = source.takesOver === true ? ['--take-over', ...encryptionFlags(backup)] : []
  return job(context, source, {
    name: restoreJobName(name),
    command: 'restore',
    args: [
      ...initialMemberFlags(context, DATA_DIRECTORY),
      '--if-blank',
      ...bumpFlags(bumpRevision),
      ...succession,
    ],
    claim: claimName(name, 0),
  })
}

export function revisionClockOf({ spec }: RestoreContext['cluster']): RevisionClock {
  return spec.bootstrap?.restore?.revisionClock === 'Microseconds' ? 'microseconds' : 'auto'
}

/** Versions 0.6.0 and 0.7.0 always count microseconds. They would refuse a flag, but not this. */
function revisionClockEnvironment(cluster: RestoreContext['cluster']) {
  const value = revisionClockOf(cluster)
  return value === 'auto' ? [] : [{ name: 'RAFTBASE_REVISION_CLOCK', value }]
}

/** Every version knows these flags, and takes an amount only together with a compaction. */
function bumpFlags(amount: number | undefined): readonly string[] {
  if (amount === undefined) return []
  return [`--bump-revision=${amount}`, ...(amount > 0 ? ['--mark-compacted'] : [])]
}

function initialMemberFlags(
  { cluster, token }: RestoreContext,
  directory: string,
): readonly string[] {
  const { name, peerUrl } = initialMembers(cluster, 1)[0]!
  return [
    `--data-dir=${directory}`,
    `--name=${name}`,
    `--initial-cluster=${name}=${peerUrl}`,
    `--initial-cluster-token=${token}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ]
}

function sourceFlags({ sha256, pointInTime }: RestoreSource): readonly string[] {
  if (pointInTime === undefined) return sha256 === undefined ? [] : [`--sha256=${sha256}`]
  const { to, timeline } = pointInTime
  return [
    `--to=${to}`,
    ...(timeline === undefined ? [] : [`--timeline=${timeline}`]),
    '--output=json',
  ]
}

/** Builds the claim that the StatefulSet would create for the first member. */
export function buildRestoreClaim(context: RestoreContext, sha256: string): KubeObject {
  const { name, namespace } = context.cluster.metadata
  const claim = claimTemplate(context)
  const annotations = { ...claim.metadata.annotations, [RESTORED_ANNOTATION]: sha256 }
  const metadata = { ...claim.metadata, name: claimName(name, 0), namespace, annotations }
  return { ...claim, metadata }
}

interface Task {
  readonly name: string
  readonly command: 'verify' | 'restore'
  readonly args: readonly string[]
  /** The claim to which the Job writes. */
  readonly claim?: string
}

function job(context: RestoreContext, source: RestoreSource, task: Task): KubeObject {
  const { cluster } = context
  const { name } = task
  const { labels, annotations } = cluster.spec.podMetadata
  const onExitCodes = { containerName: RESTORE_CONTAINER, operator: 'In', values: FINAL_EXIT_CODES }
  return stamped({
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: {
      ...childMeta(context, { name, component: 'restore' }),
      ownerReferences: [ownerReference(cluster)],
    },
    spec: {
      backoffLimit: TRIES - 1,
      podFailurePolicy: { rules: [{ action: 'FailJob', onExitCodes }] },
      ttlSecondsAfterFinished: RESTORE_RETRY_SECONDS,
      template: sharingClaim('url' in source ? {} : source.location, {
        metadata: { labels: { ...labels, [RESTORE_JOB_LABEL]: name }, ...defined({ annotations }) },
        spec: podOf(context, source, task),
      }),
    },
  })
}

/**
 * The pod gets a member's resources and scheduling, because it holds the state in memory like a
 * member, and the volume is bound where it runs.
 */
function podOf(context: RestoreContext, source: RestoreSource, { command, args, claim }: Task) {
  const { cluster } = context
  // The claim of an implied archive may be new, and a read-only mount cannot format its volume.
  const readOnly = source.isImplied !== true && source.takesOver !== true
  const storage: LocationAccess =
    'url' in source
      ? { args: [literal(source.url)], volumes: [], volumeMounts: [] }
      : locationAccess(source.location, source.object, { readOnly })
  const access = withArchiveKey(storage, source.pointInTime?.encryptionKeySecretRef)
  const tool = source.pointInTime === undefined ? 'backup' : 'archive'
  const claims = claim === undefined ? [] : [claim]
  const platform = jobPlatformOf(cluster, context.options.assignedIds)
  return withAdditions(platform.pod, {
    restartPolicy: 'Never',
    ...defined({ serviceAccountName: platform.serviceAccountName }),
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: podSecurityOf(platform),
    ...placeOf(cluster),
    containers: [
      {
        name: RESTORE_CONTAINER,
        ...imageOf(context),
        args: [tool, command, ...access.args, ...sourceFlags(source), ...args],
        env: [
          ...memberEnvironment(cluster),
          { name: 'TMPDIR', value: SCRATCH.mountPath },
          ...(claim === undefined ? [] : revisionClockEnvironment(cluster)),
          ...(access.env ?? []),
        ],
        resources: cluster.spec.resources,
        terminationMessagePolicy: 'FallbackToLogsOnError',
        securityContext: containerSecurityOf(platform.pod?.containerSecurityContext),
        volumeMounts: [
          ...access.volumeMounts,
          ...claims.map(() => ({ name: DATA_VOLUME, mountPath: '/data' })),
          SCRATCH,
        ],
      },
    ],
    volumes: [
      ...access.volumes,
      ...claims.map((one) => ({ name: DATA_VOLUME, persistentVolumeClaim: { claimName: one } })),
      { name: SCRATCH.name, emptyDir: {} },
    ],
  })
}

/** The kubelet expands `$(NAME)` in arguments, and turns `$$` into `$`. */
function literal(argument: string): string {
  return argument.split('$').join('$$')
}
