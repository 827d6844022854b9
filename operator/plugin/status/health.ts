// Summarizes the health that the operator has recorded in a cluster's conditions, adds what the
// members report now, and advises what to do.

import { faultToleranceOf } from '../../../lib/health.ts'
import { describeSurvival } from '../../../lib/placement/survival.ts'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import { conditionOf } from '../../src/api/conditions.ts'
import type { Condition } from '../../src/api/crd-types.gen.ts'
import { manualLinkIn, withoutManualLink } from '../../src/api/manual-links.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import type { Advice } from '../command.ts'
import { counted, spanOf } from '../output.ts'

/**
 * `Busy` means that an operation is making progress, and `Unknown` that no operator confirms the
 * status.
 */
export type OverallHealth =
  'Well' | 'Busy' | 'Hibernated' | 'NeedsAttention' | 'NotServing' | 'Unknown'

export interface Finding {
  readonly reason: string
  readonly message: string
  readonly advice?: string
  /** A link to the manual. */
  readonly see?: string
}

export interface Assessment {
  readonly verdict: OverallHealth
  readonly summary: string
  /** The most important finding comes first. */
  readonly findings: readonly Finding[]
}

interface Seen {
  readonly cluster: RaftCluster
  /** The statuses of the members that responded. */
  readonly answers: readonly Status[]
  readonly nowMs: number
  readonly advice: Advice
}

/** The operator renews `checkedAt` every minute. */
const CHECKED_AGE_MS_MAX = 120_000
const BAD_WHEN_TRUE: readonly string[] = ['Degraded', 'RecoveryRequired', 'Conflict']
/**
 * These conditions are False at times during normal operation. `status.problem` shows when that is
 * a problem.
 */
const IN_FLUX: readonly string[] = ['Ready', 'Progressing', 'UpToDate', 'Bootstrapped']
/** Reasons of other conditions that are False while the operator works on them. */
const IN_PROGRESS_REASONS: readonly string[] = [
  'Issuing',
  'NotInForce',
  'RotationInProgress',
  'Enabling',
  'ChangingPassword',
  'Disabling',
  'Applying',
  'UsersPending',
  'ApplicationStarting',
  'Updating',
  'Resizing',
  'FileSystemResizePending',
  'ExpansionUnsupported',
  'ClassChanging',
  'Hibernated',
  'Waking',
  'Recovering',
]
/** These reasons only point to other conditions. */
const POINTERS: readonly string[] = ['RedundancyReduced', 'RecoveryRequired', 'NotBootstrapped']
const QUORUM_CONDITIONS: readonly string[] = ['QuorumAvailable', 'MembersHealthy', 'Degraded']
const BACKUP_CONDITIONS: readonly string[] = ['BackupHealthy', 'ArchiveHealthy']
const OPERATOR_PODS = 'kubectl get pods -A -l app.kubernetes.io/name=raftbase-operator'

export function whyUnconfirmed({ status }: RaftCluster, nowMs: number): string | undefined {
  if (status.phase === undefined) return 'no operator has reconciled this RaftCluster yet'
  const ageMs = nowMs - Date.parse(status.checkedAt ?? '')
  return ageMs > CHECKED_AGE_MS_MAX
    ? `no operator has confirmed the status for ${spanOf(ageMs)}`
    : undefined
}

export function assessHealth(seen: Seen): Assessment {
  const { cluster, answers, nowMs } = seen
  const { conditions = [], problem, phase, operation, observedGeneration } = cluster.status
  const unconfirmed = whyUnconfirmed(cluster, nowMs)
  if (unconfirmed !== undefined) {
    const remedy = `Members serve without it, but nothing is healed or backed up. Look at \`${OPERATOR_PODS}\`, and whether it watches this namespace.`
    const ready = counted(answers.filter((one) => one.ready).length, 'member')
    const summary =
      answers.length === 0
        ? 'the status cannot be trusted'
        : `the status cannot be trusted; ${ready} ready just now`
    return {
      verdict: 'Unknown',
      summary,
      findings: [{ reason: 'NoOperator', message: unconfirmed, advice: remedy }],
    }
  }
  const isUnderWay =
    operation !== undefined ||
    ['Hibernated', 'Deleting', 'Pending', 'Bootstrapping'].includes(phase!)
  const isSound =
    problem === undefined ||
    problem === 'QuotaTooLarge' ||
    conditions.some(({ type, reason }) => BACKUP_CONDITIONS.includes(type) && reason === problem)
  const isExpected = isUnderWay && isSound && phase !== 'Failed' && phase !== 'NoQuorum'
  const problems = conditions
    .filter(
      (one) => isProblem(one, problem) && (!isExpected || BACKUP_CONDITIONS.includes(one.type)),
    )
    .toSorted((left, right) => Number(right.reason === problem) - Number(left.reason === problem))
    .filter((one, at, all) => all.findIndex(({ reason }) => reason === one.reason) === at)
  // The advice for a quorum that can come back is wrong for one that cannot.
  const isLost = conditionOf(conditions, 'RecoveryRequired')?.status === 'True'
  const reported = problems.filter(
    ({ type, reason }) =>
      !POINTERS.includes(reason) && !(isLost && QUORUM_CONDITIONS.includes(type)),
  )
  const findings = (reported.length > 0 ? reported : problems).map((one) => findingOf(one, seen))
  const isServing = conditionOf(conditions, 'QuorumAvailable')?.status !== 'False'
  if (findings.length > 0) {
    const isDown = !isServing && phase !== 'Hibernated'
    const summary = isDown ? 'it accepts no writes' : marginOf(cluster)
    return { verdict: isDown ? 'NotServing' : 'NeedsAttention', summary, findings }
  }
  if (phase === 'Hibernated') return { verdict: 'Hibernated', summary: marginOf(cluster), findings }
  const ready = conditionOf(conditions, 'Ready')
  if (ready?.status !== 'True' || cluster.spec.paused) return assessUnready(seen, isUnderWay)
  const late = answers.filter((one) => !one.ready || one.alarms.length > 0).map(lateFindingOf)
  if (late.length > 0)
    return {
      verdict: 'NeedsAttention',
      summary: 'the members report a problem that is not in the status yet',
      findings: late,
    }
  if (observedGeneration !== cluster.metadata.generation) {
    return { verdict: 'Busy', summary: 'the operator has not seen the newest spec yet', findings }
  }
  return { verdict: 'Well', summary: marginOf(cluster), findings }
}

/**
 * Handles a cluster that is not ready although nothing is broken. The operator is either working on
 * it or waiting for the user.
 */
function assessUnready(seen: Seen, isUnderWay: boolean): Assessment {
  const { cluster } = seen
  const { conditions, operation, phase } = cluster.status
  const [ready, progressing, upToDate] = (['Ready', 'Progressing', 'UpToDate'] as const).map(
    (type) => conditionOf(conditions, type),
  )
  const waitsForUser = ['WaitingForUser', 'RestampPending'].includes(upToDate?.reason ?? '')
  const cause = cluster.spec.paused
    ? progressing
    : waitsForUser
      ? upToDate
      : phase === 'Failed'
        ? ready
        : undefined
  if (cause !== undefined) {
    return {
      verdict: 'NeedsAttention',
      summary: 'the operator waits for you',
      findings: [findingOf(cause, seen)],
    }
  }
  const message = (isUnderWay ? operation?.message : undefined) ?? ready?.message ?? phase ?? ''
  const isDown = conditionOf(conditions, 'QuorumAvailable')?.status === 'False'
  const summary = `${withoutManualLink(message)}${isDown ? '; it accepts no writes meanwhile' : ''}`
  // A bootstrap only counts its members, and the condition says what each of them waits for.
  const formed = conditionOf(conditions, 'Bootstrapped')
  const waits = formed?.status === 'False' ? [findingOf(formed, seen)] : []
  // A rollout may be lowering the memory limit, and the user can still stop it.
  const quota = conditions?.find(({ reason }) => reason === 'QuotaTooLarge')
  if (quota !== undefined) waits.push(findingOf(quota, seen))
  const findings = waits.filter((one) => !summary.includes(one.message))
  return { verdict: 'Busy', summary, findings }
}

function isProblem({ type, status, reason }: Condition, problem: string | undefined): boolean {
  if (reason === problem) return true
  if (BAD_WHEN_TRUE.includes(type)) return status === 'True'
  return status === 'False' && !IN_FLUX.includes(type) && !IN_PROGRESS_REASONS.includes(reason)
}

function findingOf({ reason, message }: Condition, { advice, cluster }: Seen): Finding {
  const known = Object.hasOwn(advice, reason) ? advice[reason] : undefined
  const link = manualLinkIn(message)
  const { name, namespace } = cluster.metadata
  const filled = (text: string) =>
    text.replaceAll('NAMESPACE', namespace).replaceAll(/\bNAME\b/g, name)
  const more = known === undefined ? {} : { advice: filled(known.text), see: link ?? known.page }
  return { reason, message: withoutManualLink(message), ...more }
}

function lateFindingOf({ name, notReadyReason, alarms }: Status): Finding {
  const what =
    alarms.length > 0 ? `has the alarm ${alarms.join(', ')}` : `is not ready (${notReadyReason})`
  const advice = 'The operator has not reported this yet. Try again in a few seconds.'
  return { reason: 'MemberNotReady', message: `${name} says that it ${what}`, advice }
}

function marginOf({ status }: RaftCluster): string {
  if (status.phase === 'Hibernated') return 'no pods run, and the data is kept'
  if (conditionOf(status.conditions, 'QuorumAvailable')?.status !== 'True')
    return 'whether it serves is not known'
  const voters = status.votingMembers ?? 0
  const healthy = (status.members ?? []).filter(
    (one) => one.healthy && ['Leader', 'Follower'].includes(one.role),
  )
  const margin = faultToleranceOf({ voters, healthy: healthy.length })
  if (status.problem === 'NoSpace') return 'it serves reads, and may refuse writes'
  // An older operator does not report the placement.
  const survives = margin > 0 ? status.placement?.survives : undefined
  if (survives !== undefined) return `it serves, and ${describeSurvival(survives, margin)}`
  return margin > 0
    ? `it serves, and survives the loss of ${counted(margin, 'member')}`
    : 'it serves, and has no member to spare'
}
