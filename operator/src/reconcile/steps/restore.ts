// Restores a new cluster from a backup. One Job validates the backup before anything else exists.
// Then the first member's volume is created, and a second Job fills it. The rest is a bootstrap of
// one member followed by a scale-up. A cluster with a history is never restored, and the second Job
// does not touch a volume that has data.

import { defined } from '../../../../lib/defined.ts'
import { revisionRaiseOf } from '../../../../lib/revision-raise.ts'
import { archiveFolder } from '../../api/archive.ts'
import { isGood, urlIn } from '../../api/backup.ts'
import type { RestoreSpec, RestoreStatus } from '../../api/crd-types.gen.ts'
import type { KubeObject } from '../../api/kube-object.ts'
import { APPLIED_ANNOTATION } from '../../api/labels.ts'
import { bytesOf, bytesText } from '../../api/quantity.ts'
import { JOBS, VOLUME_CLAIMS } from '../../api/resource-types.ts'
import {
  buildRestoreCheck,
  buildRestoreClaim,
  buildRestoreJob,
  RESTORE_RETRY_SECONDS,
  type RestoreSource,
  revisionClockOf,
} from '../../resources/restore.ts'
import { act, type Action, isHeld, type StepResult, stop } from '../actions.ts'
import type { Facts } from '../facts/facts.ts'
import { isObsoletePendingClaim } from '../facts/volumes.ts'
import type { JobFacts, JobResult } from '../observed.ts'
import { scaleNeeded } from '../operations/scale.ts'

const MESSAGE_LENGTH_MAX = 1000
const SOURCE_LENGTH_MAX = 1000
/** No rebuild leaves a new cluster waiting for the old one for this long. */
const REBUILD_MS_MAX = 900_000
const GAVE_UP =
  'another cluster keeps writing to the archive (ARCHIVE_IN_USE), so this one never restores it: delete this RaftCluster, and create it again with its own location, or after the other cluster has stopped'
const FILLED_PHASES: ReadonlySet<string> = new Set(['Starting', 'Growing', 'Completed'])

export interface Restore {
  /** The restore record for the status. */
  readonly record: RestoreStatus | undefined
  /** True while no other object of the cluster may be created. */
  readonly isPending: boolean
  /** True if the check of an implied restore has found nothing to restore. */
  readonly isArchiveEmpty?: boolean
  readonly actions: readonly Action[]
}

/** The state of the restore that a reconcile has found, and its actions. */
interface Progress extends Omit<RestoreStatus, 'startedAt'>, Pick<Restore, 'isArchiveEmpty'> {
  readonly actions?: readonly Action[]
}

type Checked = Required<Pick<RestoreStatus, 'source' | 'sha256' | 'sizeBytes' | 'revision'>> &
  Pick<RestoreStatus, 'timeline' | 'time' | 'bumpRevision'>

export function restoreOf(facts: Facts): Restore {
  const { cluster, observed, history, statefulSet } = facts
  const spec = cluster.spec.bootstrap?.restore
  const before = cluster.status.restore
  const isBlank = (history === 'none' || history === 'bootstrapping') && statefulSet === undefined
  if (spec === undefined || !isBlank || before?.phase === 'Starting') {
    const isGivenUp = spec === undefined && isBlank
    // A finished Job would keep its volume from ever being deleted. Without a record, the Jobs may
    // not be observed again, so they go before the StatefulSet comes.
    const actions = statefulSet !== undefined || isGivenUp ? jobDeletions(facts) : []
    return {
      record: isGivenUp ? undefined : before && afterStart(facts, before),
      isPending: false,
      actions,
    }
  }
  // Volumes of another cluster keep the restore from beginning.
  if (history === 'none' && (cluster.spec.replicas === 0 || facts.foreignClaims.length > 0))
    return { record: undefined, isPending: true, actions: [] }
  const { actions = [], isArchiveEmpty = false, message, ...progress } = seed(facts, spec)
  const startedAt = before?.startedAt ?? observed.now
  const record = { ...progress, message: message.slice(0, MESSAGE_LENGTH_MAX), startedAt }
  return { record, isPending: true, isArchiveEmpty, actions }
}

export function planRestore({
  restore,
  observed,
}: Facts & { readonly restore: Restore }): StepResult {
  if (!restore.isPending) return act(...(isHeld(observed, JOBS.kind) ? [] : restore.actions))
  return restore.record?.phase === 'Failed'
    ? stop(10, 'RestoreFailed')
    : stop(1, 'Restoring', restore.actions)
}

export function jobDeletions({ observed }: Facts): readonly Action[] {
  const jobs = observed.restore?.jobs ?? []
  return jobs.filter(({ isOurs, state }) => isOurs && state !== 'Terminating').map(deleteJob)
}

function deleteJob({ name, uid }: JobFacts): Action {
  return {
    type: 'deleteChild',
    title: JOBS.kind,
    resource: JOBS,
    name,
    uid,
    propagation: 'Foreground',
  }
}

function afterStart(facts: Facts, before: RestoreStatus): RestoreStatus | undefined {
  const { cluster, observed, hasFormed, isRosterCurrent } = facts
  // This restore filled no volume, so the cluster has its data from elsewhere, such as an adoption.
  if (!FILLED_PHASES.has(before.phase) || before.revision === undefined) return undefined
  if (before.phase === 'Completed' || !hasFormed || !isRosterCurrent) return before
  const lost = before.time === undefined ? '' : `, and lacks any write after ${before.time}`
  const made =
    `the cluster was restored from revision ${before.revision} of ${before.source}${lost}`.slice(
      0,
      MESSAGE_LENGTH_MAX,
    )
  const isGrown =
    scaleNeeded(facts, cluster.spec.replicas) === undefined && jobDeletions(facts).length === 0
  if (isGrown) return { ...before, phase: 'Completed', message: made, completedAt: observed.now }
  return {
    ...before,
    phase: 'Growing',
    message: 'the first member serves the restored data, and the others join it',
  }
}

/** A validation counts only once it is latched. Until then the spec may name another file. */
function seed(facts: Facts, spec: RestoreSpec): Progress {
  const { bootstrap, restore } = facts.cluster.status
  const {
    source = '',
    sha256,
    sizeBytes = 0,
    revision = 0,
    timeline,
    time,
    bumpRevision,
  } = restore ?? {}
  const checked =
    bootstrap === undefined || sha256 === undefined
      ? undefined
      : { source, sha256, sizeBytes, revision, ...defined({ timeline, time, bumpRevision }) }
  const file = sourceOf(facts, spec)
  if ('phase' in file) return { ...file, ...checked }
  return checked === undefined ? check(facts, file) : { ...checked, ...fill(facts, file, checked) }
}

/** Returns the backup's source, or the progress to report while it is unknown. */
function sourceOf({ cluster, observed }: Facts, spec: RestoreSpec): RestoreSource | Progress {
  const { backupRef, location = {}, object = '', url, pointInTime } = spec
  const checksum = defined({ sha256: spec.sha256?.toLowerCase() })
  if (url !== undefined) return { url, ...checksum }
  if (backupRef === undefined)
    return {
      location,
      object,
      ...checksum,
      ...defined({ pointInTime, isImplied: observed.isRestoreImplied }),
    }
  const backup = observed.restore?.backup
  const named = `RaftBackup ${backupRef.name} of spec.bootstrap.restore.backupRef`
  if (backup === undefined)
    return failed(
      `${named} does not exist in this namespace: name one that \`kubectl get raftbackups -n ${cluster.metadata.namespace}\` shows`,
    )
  const { phase = 'Pending', ...status } = backup.status
  if (phase === 'Pending' || phase === 'Running')
    return { phase: 'Checking', message: `waiting for ${named} to complete` }
  if (!isGood(backup))
    return failed(`${named} has failed or is being discarded: name one that has completed`)
  return {
    location: status.location ?? {},
    object: status.object ?? '',
    ...defined({ sha256: status.sha256 }),
    ...checksum,
  }
}

function failed(message: string): Progress {
  return { phase: 'Failed', message }
}

function check(facts: Facts, file: RestoreSource): Progress {
  const job = buildRestoreCheck(contextOf(facts), file)
  const completedAt = file.isImplied === true ? givenUpAt(facts, job) : undefined
  if (completedAt !== undefined) return { ...failed(GAVE_UP), completedAt }
  const what = file.pointInTime === undefined ? 'file' : 'archive'
  const doing =
    file.isImplied === true
      ? 'looks for the archive of an earlier cluster, and checks it once nothing writes to it'
      : `reads the ${what} and checks it`
  const outcome = run(facts, job, { phase: 'Checking', doing })
  if ('phase' in outcome) return outcome
  if (outcome.result === 'absent') {
    const message = `the restore had begun, but ${outcome.location} has no archive now: correct spec.backup, or delete this cluster and its volume, which has never served`
    return { ...failed(message), isArchiveEmpty: true }
  }
  if (outcome.result !== 'verified' && outcome.result !== 'restored')
    return failed(`Job ${job.metadata.name} says ${outcome.result}`)
  const found = outcome.result === 'restored' ? outcome.source : outcome
  const unfitReason = whyUnfit(facts, found)
  if (unfitReason !== undefined) return failed(unfitReason)
  const { location, sha256, sizeBytes, revision, timeline, time } = found
  const raisesItself =
    outcome.result === 'restored' ? outcome.revision > revision : outcome.raisesRevision === true
  const nowMs = Date.parse(facts.observed.now)
  const revisionClock = revisionClockOf(facts.cluster)
  const amount = isExact(facts) ? 0 : revisionRaiseOf({ revision, nowMs, revisionClock })
  const bumpRevision = raisesItself ? undefined : amount
  const source = location.slice(0, SOURCE_LENGTH_MAX)
  return {
    phase: 'Restoring',
    message: `the ${what} is valid`,
    source,
    sha256,
    sizeBytes,
    revision,
    ...defined({ timeline, time, bumpRevision }),
  }
}

/** A check that was repeated forever would take the archive at the other cluster's first outage. */
function givenUpAt({ cluster, observed }: Facts, job: KubeObject): string | undefined {
  const { phase, completedAt, startedAt = observed.now } = cluster.status.restore ?? {}
  if (phase === 'Failed' && completedAt !== undefined) return completedAt
  const { result } = observed.restore?.jobs.find(({ name }) => name === job.metadata.name) ?? {}
  const isInUse = result?.result === 'failed' && result.code === 'ARCHIVE_IN_USE'
  const waitedMs = Date.parse(observed.now) - Date.parse(startedAt)
  return isInUse && waitedMs >= REBUILD_MS_MAX ? observed.now : undefined
}

function isExact({ cluster }: Facts): boolean {
  return cluster.spec.bootstrap?.restore?.exactRevision === true
}

/** Returns why a valid backup cannot become the cluster that the spec describes. */
function whyUnfit(
  { cluster }: Facts,
  { sizeBytes, authEnabled }: { readonly sizeBytes: number; readonly authEnabled: boolean },
): string | undefined {
  const { storage, auth } = cluster.spec
  // A member writes its next snapshot beside the last one.
  if (2 * sizeBytes > (bytesOf(storage.size) ?? 0)) {
    return `the file has ${bytesText(sizeBytes)}, and a member needs twice that much space: raise spec.storage.size`
  }
  if (!authEnabled || auth?.enabled === true) return undefined
  return 'the file comes from a cluster with users, which would not let the operator add members: set spec.auth, with the password that root had then'
}

function fill(facts: Facts, file: RestoreSource, checked: Checked): Progress {
  const { sha256, timeline, bumpRevision } = checked
  const context = contextOf(facts)
  const claim = facts.observed.claims.find(({ ordinal }) => ordinal === 0)
  if (claim === undefined) {
    const object = buildRestoreClaim(context, sha256)
    const actions = [
      { type: 'create', title: 'volume claim', resource: VOLUME_CLAIMS, object } as const,
    ]
    return {
      phase: 'Restoring',
      message: 'the next step is to create the first volume',
      actions: [...jobDeletions(facts), ...actions],
    }
  }
  if (isObsoletePendingClaim(facts, claim) && claim.restoredFrom !== undefined) {
    const { name, uid, isTerminating } = claim
    const actions = [
      ...jobDeletions(facts),
      ...(isTerminating ? [] : [{ type: 'deleteClaim', name, uid } as const]),
    ]
    return {
      phase: 'Restoring',
      message: `${name} has no volume, and is recreated for spec.storage`,
      actions,
    }
  }
  if (claim.restoredFrom !== sha256 || claim.isTerminating) {
    return failed(
      `${claim.name} was created for another file, or is being deleted: the restore continues when it is gone`,
    )
  }
  // A timeline that has appeared since the check must not make the point ambiguous.
  const pointInTime = file.pointInTime && { ...defined({ timeline }), ...file.pointInTime }
  // An older operator has latched no time, and an older image needs a bump and knows no successors.
  const takesOver =
    checked.time !== undefined && bumpRevision === undefined && isOwnArchive(facts, file)
  const pinned = { ...file, sha256, takesOver, ...defined({ pointInTime }) }
  const job = buildRestoreJob(context, pinned, isExact(facts) ? 0 : bumpRevision)
  const outcome = run(facts, job, { phase: 'Restoring', doing: `writes the data to ${claim.name}` })
  if ('phase' in outcome) return outcome
  // The latest point of an archive that is still being written has moved since the check.
  const hasMoved = file.pointInTime !== undefined && outcome.result === 'restored'
  const message = 'the first member starts on the restored data'
  const { revision, time } = hasMoved ? outcome.source : {}
  return { phase: 'Starting', message, ...defined({ revision, time }) }
}

/** True if the cluster will write to the archive that it restores, with the same credentials. */
function isOwnArchive({ cluster: { spec, metadata } }: Facts, file: RestoreSource): boolean {
  const { backup } = spec
  if (backup?.archive === undefined || 'url' in file) return false
  const { s3 } = file.location
  return (
    urlIn(file.location, file.object) === urlIn(backup, archiveFolder(metadata)) &&
    s3?.endpoint === backup.s3?.endpoint &&
    s3?.credentialsSecretRef?.name === backup.s3?.credentialsSecretRef?.name
  )
}

function contextOf({ cluster, observed, token }: Facts) {
  return { cluster, options: observed.options, token }
}

/**
 * Returns the Job's result if it succeeded, and otherwise its progress. A Job created from another
 * spec is recreated.
 */
function run(
  facts: Facts,
  object: KubeObject,
  { phase, doing }: { readonly phase: RestoreStatus['phase']; readonly doing: string },
): JobResult | Progress {
  const { cluster, observed } = facts
  const { name, annotations } = object.metadata
  const job = observed.restore?.jobs.find((one) => one.name === name)
  const inProgress = { phase, message: `Job ${name} ${doing}` }
  if (job === undefined) {
    const actions = [{ type: 'create', title: JOBS.kind, resource: JOBS, object } as const]
    return { phase, message: `the next step is a Job that ${doing}`, actions }
  }
  if (!job.isOurs)
    return failed(
      `Job ${name} does not belong to this RaftCluster, which needs the name: delete it`,
    )
  const { state, result, problem } = job
  if (state === 'Terminating') return inProgress
  if (job.mark !== annotations?.[APPLIED_ANNOTATION])
    return { ...inProgress, actions: [deleteJob(job)] }
  if (result !== undefined && result.result !== 'failed') return result
  if (job.lingering !== undefined)
    return { ...inProgress, actions: [{ type: 'stopPod', ...job.lingering }] }
  // The Job's pod was cleaned up along with its result.
  if (state === 'Complete') return { ...inProgress, actions: [deleteJob(job)] }
  if (job.refusal !== undefined) {
    return { phase, message: `Kubernetes refused the pod of Job ${name}: ${job.refusal}` }
  }
  const why =
    result === undefined ? problem : `${result.detail} (${result.code}): ${remedyOf(facts, result)}`
  if (state === 'Active')
    return why === undefined ? inProgress : { phase, message: `${inProgress.message}: ${why}` }
  const isArchive = cluster.spec.bootstrap?.restore?.pointInTime !== undefined
  const version = isArchive ? 'a spec.version with feature level 2' : 'spec.version 0.2.0 or later'
  const hint = `it needs ${version}, and a member's memory in spec.resources`
  const cause = result === undefined ? `${why ?? 'its pods are gone'}; ${hint}` : why
  return failed(
    `Job ${name} failed: ${cause}. It is tried again after ${RESTORE_RETRY_SECONDS} s, or when you delete the Job`,
  )
}

/** The command's remedies name its flags, which the user of a RaftCluster cannot give. */
function remedyOf(
  { cluster, observed }: Facts,
  { code, cure }: Extract<JobResult, { result: 'failed' }>,
): string {
  if (code === 'KEY_MISSING') {
    const parent = observed.isRestoreImplied ? 'backup.archive' : 'bootstrap.restore.pointInTime'
    return `put the archive's key into the Secret of spec.${parent}.encryptionKeySecretRef`
  }
  if (observed.isRestoreImplied !== true) {
    return cure.replace(/(?<= )--?timeline\b/, 'spec.bootstrap.restore.pointInTime.timeline')
  }
  if (code === 'CONFIG_INVALID') {
    return `spec.backup.archive.restoreOnCreate needs spec.version 0.6.0 or later; otherwise ${cure}`
  }
  const { object } = cluster.spec.bootstrap?.restore ?? {}
  const choose = `choose in spec.bootstrap.restore, with the location of spec.backup, the object ${object}, pointInTime.to and pointInTime.timeline`
  if (code === 'POINT_AMBIGUOUS') return choose
  return code === 'POINT_UNAVAILABLE' ? `${cure}; if an earlier point is intact, ${choose}` : cure
}
