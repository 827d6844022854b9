// Derives the status of a RaftCluster from the facts of one reconcile. It contains no running
// clock, so it stays the same, and is not rewritten, until something changes. Nothing in this
// directory does I/O.

import { compareVersions } from '../../../../lib/compare-versions.ts'
import { CAUGHT_UP_ENTRIES } from '../../../../lib/health.ts'
import { defined } from '../../../../lib/defined.ts'
import { type Finding, type ReasonOf, withHistory } from '../../api/conditions.ts'
import type {
  Condition,
  LeaderStatus,
  MemberStatus,
  OperationStatus,
  Phase,
  RaftClusterStatus,
} from '../../api/crd-types.gen.ts'
import { selectorText } from '../../api/labels.ts'
import { clientServiceName, memberUrl, PORTS, serviceUrl } from '../../api/names.ts'
import { isOpenAgainstSpec } from '../steps/auth.ts'
import { latchesOf } from '../steps/bootstrap.ts'
import { configEpochOf } from '../operations/configuration.ts'
import { deletionStep, isDeletionHeld, isRecreating } from '../steps/deletion.ts'
import { findUnprotectedSecret } from '../steps/owners.ts'
import { absenceOf } from './absence.ts'
import { archiveOf, isAwaitingFirstBase } from './archive.ts'
import { lastBackupOf } from './backups.ts'
import { whyUnserved } from './clients.ts'
import { RESIZE_REASONS } from './storage.ts'
import { volumeSizeOf } from '../facts/volumes.ts'
import { survivorsOf } from '../operations/recover.ts'
import { findingsOf } from './findings.ts'
import { describeMembers, type MemberView, namesOf } from '../facts/members.ts'
import type { Model } from '../steps/model.ts'
import { applicationProblem, START_SECONDS } from '../facts/application.ts'
import { secondsSince } from '../facts/time.ts'
import { applicationStatus, unreadyPrograms } from './application.ts'
import { recoveryRequired } from './recovery.ts'
import { isBeingRestarted } from './restarts.ts'
import { problemOf } from './problem.ts'
import { rendererStatus } from '../operations/renderer.ts'
import { updateRevision } from '../operations/revision.ts'
import { scaleNeeded } from '../operations/scale.ts'
import { certificateStatuses } from '../tls/tls-ready.ts'
import { lowSpaceOf, usageOf } from './space.ts'
import { isMove } from '../../api/move.ts'
import { improvementOf } from '../placement/improvement.ts'
import { noticesOf } from './notices.ts'
import { placementStatus } from './placement.ts'
import { userStatuses } from './users.ts'
import { findUnreadProblem, withUnreadParts } from './unobserved.ts'

/**
 * These are the limits of the CRD, which rejects a status that exceeds them. The texts come from
 * other components and have no bound.
 */
const MESSAGE_LENGTH_MAX = 1000
const WORD_LENGTH_MAX = 64

export function deriveStatus(model: Model): RaftClusterStatus {
  const { cluster, observed, electorate, members, initialCount, hasFormed, work } = model
  const { name, generation } = cluster.metadata
  const derived = findingsOf(model)
  const ready = readyOf(model, derived)
  const findings = withUnreadParts(observed, derived)
  const conditions = withHistory([ready, ...findings], cluster.status.conditions, {
    now: observed.now,
    generation,
    docsUrl: observed.options.docsUrl,
  })
  const certificates = certificateStatuses(model)
  const users = userStatuses(model)
  const revision = updateRevision(model)
  const updated =
    revision === undefined
      ? cluster.status.updatedReplicas
      : observed.pods.filter((pod) => pod.revision === revision).length
  const better = improvementOf(model)
  const phase = phaseOf(model, conditions)
  // kstatus waits while Ready is False, and scripts take True to mean that the cluster serves.
  const omitsReady =
    phase === 'Hibernated' && ready.reason === 'Hibernated' && cluster.spec.replicas === 0
  const unready = new Set(
    [...unreadyPrograms(model), ...awaitingProbe(model)].map((member) => member.name),
  )
  const mayNotAsk = (absenceOf(model) ?? observed.tls?.forbidden) !== undefined
  const readyReplicas = Math.max(0, electorate.healthy - unready.size)
  return defined({
    observedGeneration: generation,
    phase,
    problem: problemOf(findings) ?? findUnreadProblem(observed),
    failingPod: findings.find(({ reason }) => reason === 'ApplicationFailing')?.failingPod,
    lowSpace: lowSpaceOf(model, conditions),
    ready: `${readyReplicas}/${hasFormed || model.isHibernated || cluster.spec.bootstrap !== undefined ? cluster.spec.replicas : initialCount}`,
    replicas: observed.pods.length,
    readyReplicas,
    updatedReplicas: updated,
    votingMembers: votingMembersOf(model, findings),
    selector: selectorText(name),
    version: versionOf(members) ?? (mayNotAsk ? cluster.status.version : undefined),
    rollbackVersion: model.versions.rollback,
    failedVersion: model.versions.failed,
    application: applicationStatus(model),
    ...rendererStatus(model),
    ...latchesOf(model),
    assignedIds: observed.options.assignedIds,
    ...dataStatus(model),
    membershipEpoch: epochOf(model),
    placement: placementStatus(model, better),
    notices: noticesOf(model, better),
    leader: leaderOf(model),
    operation: operationOf(model),
    replacements: work.replacements.length === 0 ? undefined : work.replacements,
    members: members.map((member) => memberStatus(member, model)),
    endpoints: members.map((member) => memberUrl(cluster, member.name, PORTS.client)),
    connection: {
      client: serviceUrl(cluster, clientServiceName(name), PORTS.client),
      api: serviceUrl(cluster, clientServiceName(name), PORTS.api),
    },
    users: users.length === 0 ? undefined : users,
    certificates: certificates.length === 0 ? undefined : certificates,
    conditions: omitsReady ? conditions.filter(({ type }) => type !== 'Ready') : conditions,
  })
}

/** Returns the status fields about the data as a whole. */
function dataStatus(model: Model): RaftClusterStatus {
  const { record } = model.recovery
  return defined({
    hibernatedReplicas: model.hibernatedReplicas,
    // A moving member temporarily has no volume.
    volumeSize:
      model.work.operation?.type === 'ResizeStorage'
        ? model.cluster.status.volumeSize
        : volumeSizeOf(model),
    usage: usageOf(model),
    restore: model.restore.record,
    survivors:
      model.hibernatedReplicas === undefined || recoveryRequired(model).status === 'True'
        ? survivorsOf(model)
        : undefined,
    recovery: record && { ...record, message: record.message.slice(0, MESSAGE_LENGTH_MAX) },
    lastBackup: lastBackupOf(model),
    archive: archiveOf(model).record,
  })
}

/** Reports the most important cause that keeps the cluster from its desired state. */
function readyOf(model: Model, findings: readonly Finding[]): Finding {
  const type = 'Ready'
  const status = 'False'
  const find = (wanted: Finding['type']): Finding => findings.find((one) => one.type === wanted)!
  if (model.isDeleting) return blocked('Deleting', find('Progressing'))
  if (model.conflicts.length > 0) return blocked('NameConflict', find('Conflict'))
  if (model.freeze !== undefined) return blocked('Frozen', find('Degraded'))
  const recovery = find('RecoveryRequired')
  if (recovery.status === 'True') return blocked('RecoveryRequired', recovery)
  const progress = find('Progressing')
  if (progress.reason === 'Rejected') return blocked('Rejected', progress)
  const bootstrap = find('Bootstrapped')
  const start = START_REASONS.find((reason) => reason === bootstrap.reason)
  if (start !== undefined) return blocked(start, bootstrap)
  const absence = absenceOf(model)
  if (absence !== undefined) return { type, status, ...absence }
  if (bootstrap.status !== 'True') return blocked('Bootstrapping', bootstrap)
  const quorum = find('QuorumAvailable')
  if (quorum.type === 'QuorumAvailable' && quorum.status !== 'True') {
    const reason = quorum.reason
    if (reason !== 'Available' && reason !== 'Electing' && reason !== 'NotBootstrapped') {
      return blocked(reason, quorum)
    }
  }
  const archive = findings.find(({ reason }) => reason === 'StoreReplaced')
  if (archive !== undefined) return blocked('StoreReplaced', archive)
  const health = find('MembersHealthy')
  if (health.type === 'MembersHealthy' && health.status !== 'True') {
    const reason = health.reason
    if (reason === 'NotBootstrapped') return blocked('Bootstrapping', health)
    if (reason !== 'AllHealthy') return blocked(reason, health)
  }
  return readyWithQuorum(model, find)
}

/** Derives `Ready` for a cluster whose voters are healthy. */
function readyWithQuorum(model: Model, find: (type: Finding['type']) => Finding): Finding {
  const type = 'Ready'
  const status = 'False'
  const { replicas } = model.cluster.spec
  const { operation } = model.work
  if (operation === undefined && (replicas === 0 || scaleNeeded(model, replicas) !== undefined)) {
    const message = `${model.electorate.voters} members vote, and spec.replicas is ${replicas}`
    return { type, status, reason: 'Scaling', message }
  }
  const underWay = isMove(operation) ? 'Moving' : UNDER_WAY[operation?.type ?? '']
  if (underWay !== undefined) return blocked(underWay, find('Progressing'))
  const update = find('UpToDate')
  if (update.status === 'False') return blocked('RolloutPending', update)
  // A rollout goes on after its last pod while a program has not proved itself.
  if (operation !== undefined) return blocked('Updating', find('Progressing'))
  const storage = find('StorageReady')
  if (RESIZE_REASONS.has(storage.reason)) return blocked('Resizing', storage)
  const waiting = model.members.filter(({ healthy }) => !healthy)
  if (waiting.length > 0) {
    return { type, status, reason: 'MemberNotReady', message: describeMembers(waiting) }
  }
  const unready = model.observed.pods.find(({ sidecarProblem }) => sidecarProblem !== undefined)
  if (unready !== undefined) {
    const message = `${unready.name}: ${unready.sidecarProblem}`
    return { type, status, reason: 'MemberNotReady', message }
  }
  const unprobed = namesOf(awaitingProbe(model))
  if (unprobed !== '') {
    const message = `${unprobed}: it serves, but its pod has not passed the readiness probe yet`
    return { type, status, reason: 'MemberNotReady', message }
  }
  const unprotected = findUnprotectedSecret(model)
  if (unprotected !== undefined) {
    const message = `spec.deletionProtection does not cover Secret ${unprotected} yet, because a read fails: see the other conditions`
    return { type, status, reason: 'Unobserved', message }
  }
  if (isOpenAgainstSpec(model)) return blocked('AuthPending', find('AuthReady'))
  const unserved = whyUnserved(model)
  if (unserved !== undefined)
    return { type, status, reason: 'ApplicationStarting', message: unserved }
  if (isAwaitingFirstBase(model)) return blocked('ArchivePending', find('ArchiveHealthy'))
  const leader = model.electorate.leader?.member.name
  const message = `every member serves, ${leader === undefined ? 'and they are electing a leader' : `${leader} leads`}`
  return { type, status: 'True', reason: 'Healthy', message }
}

/** The Services and the disruption budget count these voters only after the kubelet's next probe. */
function awaitingProbe({ members }: Model): readonly MemberView[] {
  return members.filter(({ isVoter, healthy, pod }) => isVoter && healthy && pod?.isUnready)
}

function blocked(reason: ReasonOf<'Ready'>, by: Finding): Finding {
  return { type: 'Ready', status: 'False', reason, message: by.message }
}

const START_REASONS = ['ForeignCluster', 'NothingToAdopt', 'RestoreFailed', 'Restoring'] as const

const UNDER_WAY: Readonly<Record<string, Extract<Finding, { type: 'Ready' }>['reason']>> = {
  ScaleUp: 'Scaling',
  ScaleDown: 'Scaling',
  Replace: 'Replacing',
  ResizeStorage: 'Resizing',
}

const OPERATION_PHASES: Readonly<Record<string, Phase>> = {
  ScaleUp: 'Scaling',
  ScaleDown: 'Scaling',
  Replace: 'Healing',
  Rollout: 'Updating',
  ResizeStorage: 'Updating',
}

function phaseOf(model: Model, conditions: readonly Condition[]): Phase {
  const { isDeleting, conflicts, freeze, hasFormed, history, cluster } = model
  const is = (type: string, status: string): boolean =>
    conditions.some((condition) => condition.type === type && condition.status === status)
  const reasonOf = (type: string): string | undefined =>
    conditions.find((condition) => condition.type === type)?.reason
  if (isDeleting) return 'Deleting'
  if (conflicts.length > 0 || freeze !== undefined) return 'Failed'
  const start = reasonOf('Bootstrapped')
  if (start === 'ForeignCluster' || start === 'NothingToAdopt' || start === 'RestoreFailed')
    return 'Failed'
  if (is('RecoveryRequired', 'True')) return 'NoQuorum'
  const absence = absenceOf(model)?.reason
  if (absence === 'Recovering') return absence
  if (absence === 'Hibernated' && cluster.spec.paused && cluster.spec.replicas > 0) return 'Paused'
  if (absence !== undefined) return model.work.operation === undefined ? 'Hibernated' : 'Scaling'
  if (hasFormed && !is('QuorumAvailable', 'True')) return 'NoQuorum'
  if (reasonOf('Ready') === 'StoreReplaced') return 'Failed'
  const underWay = OPERATION_PHASES[model.work.operation?.type ?? '']
  if (underWay === 'Healing' && !cluster.spec.paused) return underWay
  if (hasFormed && is('Degraded', 'True')) return 'Degraded'
  if (reasonOf('MembersHealthy') === 'ApplicationFailing') return 'Degraded'
  if (reasonOf('Progressing') === 'Rejected') return hasFormed ? 'Degraded' : 'Failed'
  if (cluster.spec.paused) return 'Paused'
  if (!hasFormed && model.restore.record !== undefined) return 'Restoring'
  if (!hasFormed) return history === 'none' ? 'Pending' : 'Bootstrapping'
  return underWay ?? idlePhaseOf(model, reasonOf)
}

/**
 * The phase for each reason of `Ready` when no operation is running. Any other reason means
 * Degraded.
 */
const IDLE_PHASES: Readonly<Record<string, Phase>> = {
  Healthy: 'Healthy',
  Bootstrapping: 'Bootstrapping',
  Scaling: 'Scaling',
  RolloutPending: 'Updating',
  Resizing: 'Updating',
  AuthPending: 'Updating',
}

/** These start pods, and last until the programs in them have started too. */
const STARTING_PHASES: readonly Phase[] = [
  'Bootstrapping',
  'Restoring',
  'Scaling',
  'Healing',
  'Updating',
]

function idlePhaseOf(model: Model, reasonOf: (type: string) => string | undefined): Phase {
  const { cluster, clients, observed } = model
  const { phase: before, application, bootstrap } = cluster.status
  const reason = reasonOf('Ready') ?? ''
  if (reason === 'ApplicationStarting') {
    if (before !== undefined && STARTING_PHASES.includes(before)) return before
    const isFromZero = application?.clients?.replicas === 0 && whyUnserved(model) !== undefined
    if (isFromZero) return 'Scaling'
  }
  const isProbeDue = awaitingProbe(model).some(
    ({ pod }) => secondsSince(observed, pod?.runningSince) < START_SECONDS,
  )
  if (reason === 'MemberNotReady' && isProbeDue && STARTING_PHASES.includes(before!)) return before!
  if (reason === 'ArchivePending' && reasonOf('ArchiveHealthy') === 'ArchiveStarting') {
    return before === 'Bootstrapping' || before === 'Restoring' ? before : 'Updating'
  }
  // A first start includes the sidecars, the client Deployment and authentication.
  const isFirstStep =
    (reason === 'MemberNotReady' &&
      secondsSince(observed, bootstrap?.completedAt) < START_SECONDS) ||
    (reason === 'RolloutPending' && clients?.isBehind && !observed.clients?.deployment) ||
    (reason === 'AuthPending' && reasonOf('AuthReady') === 'Enabling')
  if (before === 'Bootstrapping' && isFirstStep) return before
  return IDLE_PHASES[reason] ?? 'Degraded'
}

function leaderOf({ electorate, cluster, observed }: Model): LeaderStatus | undefined {
  const { leader } = electorate
  if (leader === undefined) return undefined
  const before = cluster.status.leader
  const isSame = before?.name === leader.member.name && before.term === leader.term
  return {
    name: leader.member.name,
    raftId: leader.member.report?.memberId ?? leader.member.entry?.raftId ?? '',
    term: leader.term,
    since: isSame ? before.since : observed.now,
  }
}

function memberStatus(member: MemberView, model: Model): MemberStatus {
  const { report, pod, healthy, name } = member
  const before = model.cluster.status.members?.find((other) => other.name === name)
  const leader = model.electorate.leader?.member
  const absence = model.isHibernated && !healthy ? absenceOf(model) : undefined
  const problem = healthy ? applicationProblem(member) : member
  const isUnconfirmed = member.role === 'Leader' && leader?.name !== name
  return defined({
    name,
    raftId: report?.memberId ?? before?.raftId,
    incarnation: report?.incarnation ?? member.entry?.incarnation ?? before?.incarnation,
    // The member may still believe that it leads, but no majority confirms that.
    role: absence !== undefined ? 'Stopped' : isUnconfirmed ? 'Unknown' : member.role,
    healthy,
    version: report?.version.slice(0, WORD_LENGTH_MAX),
    lagEntries: lagOf(member, leader),
    configEpoch: configEpochOf(member, model.cluster),
    node: pod?.node,
    reason: absence?.reason ?? problem?.reason?.slice(0, WORD_LENGTH_MAX),
    message: absence?.message ?? problem?.message?.slice(0, MESSAGE_LENGTH_MAX),
    lastTransitionTime:
      before?.healthy === healthy ? before.lastTransitionTime : model.observed.now,
  })
}

/**
 * The lag is rounded down to a power of ten, so that the status does not keep changing while a
 * member catches up.
 */
function lagOf(member: MemberView, leader: MemberView | undefined): number | undefined {
  const applied = member.report?.applied
  const committed = leader?.report?.committed
  if (applied === undefined || committed === undefined) return undefined
  const lag = committed - applied
  return lag < CAUGHT_UP_ENTRIES ? 0 : 10 ** Math.floor(Math.log10(lag))
}

function operationOf(model: Model): OperationStatus | undefined {
  const { cluster, hasFormed, observed, initialCount, history, work } = model
  const deletion = deletionStep(model)
  if (deletion !== undefined) {
    const startedAt = cluster.metadata.deletionTimestamp
    return defined({
      type: 'Delete' as const,
      step: deletion.step,
      version: isRecreating(model) ? cluster.status.operation?.version : undefined,
      startedAt,
      stepStartedAt: deletion.since,
      message: deletion.message.slice(0, MESSAGE_LENGTH_MAX),
    })
  }
  if (work.operation !== undefined) return work.operation
  const { record } = model.restore
  if (!hasFormed && record !== undefined && record.phase !== 'Failed') {
    return {
      type: 'Restore',
      step: record.phase,
      startedAt: record.startedAt,
      message: record.message,
    }
  }
  if (hasFormed || history !== 'bootstrapping' || latchesOf(model).bootstrap === undefined) {
    return undefined
  }
  const respondingCount = model.electorate.responding
  return {
    type: 'Bootstrap',
    step: respondingCount < model.electorate.quorum ? 'WaitForPods' : 'WaitForQuorum',
    toReplicas: initialCount,
    startedAt: cluster.status.bootstrap?.startedAt ?? observed.now,
    message: `${respondingCount} of ${initialCount} members have joined`,
  }
}

/**
 * The count is omitted while members stop or start for hibernation, because alerts compare it with
 * the healthy members. For the same reason, the roster supplies it when a majority is known to be
 * lost and no member can.
 */
function votingMembersOf(model: Model, findings: readonly Finding[]): number | undefined {
  const { electorate, members, hibernatedReplicas } = model
  if (hibernatedReplicas !== undefined && !electorate.serves) return undefined
  // A member on a blank volume reports an empty configuration.
  const configuration = [electorate.leader?.member, ...members]
    .map((member) => member?.report?.configuration ?? [])
    .find(({ length }) => length > 0)
  if (configuration !== undefined)
    return configuration.filter(({ role }) => role === 'voter').length
  const isPlanned =
    (model.isDeleting && !isDeletionHeld(model)) ||
    (electorate.voters === 1 && members.some((member) => isBeingRestarted(model, member)))
  const isLost = !isPlanned && findings.some(({ reason }) => reason === 'QuorumLost')
  return isLost ? electorate.voters : undefined
}

function epochOf({ members, cluster }: Model): number | undefined {
  const reported = members.flatMap(({ report }) => report?.membershipEpoch ?? [])
  return reported.length === 0 ? cluster.status.membershipEpoch : Math.max(...reported)
}

/** Returns the members' version, or all versions while they differ. */
function versionOf(members: readonly MemberView[]): string | undefined {
  const versions = [...new Set(members.flatMap(({ report }) => report?.version ?? []))]
  if (versions.length === 0) return undefined
  return versions.toSorted(compareVersions).join(', ').slice(0, WORD_LENGTH_MAX)
}
