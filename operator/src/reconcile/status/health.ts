// Derives the MembersHealthy condition: which members are unhealthy and why, and which are lagging.

import { CAUGHT_UP_ENTRIES } from '../../../../lib/health.ts'
import { conditionOf, type FindingOf } from '../../api/conditions.ts'
import { corruptAlarmOf } from '../facts/freeze.ts'
import { whyClaimStays } from '../facts/member-problem.ts'
import { STARTING_REASONS, describeMembers, type MemberView } from '../facts/members.ts'
import type { Model } from '../steps/model.ts'
import { applicationHealth, rollbackText } from './application.ts'
import { isBeingRestarted, isStartingFirst } from './restarts.ts'
import { outOfSpace } from './space.ts'

/** The lag, in entries, at which a voter is reported and at which the report clears. */
const LAG_ENTRIES = { begins: 10_000, ends: CAUGHT_UP_ENTRIES } as const

export function membersHealthy(model: Model): FindingOf<'MembersHealthy'> {
  const type = 'MembersHealthy'
  const { hasFormed, members, work } = model
  // An unhealthy learner does not affect the quorum.
  const unhealthy = members.filter(({ healthy, isVoter }) => !healthy && isVoter)
  const alarm = corruptAlarmOf(model.electorate.leader?.member)
  if (alarm !== undefined) {
    const message = unhealthy.length === 0 ? alarm : `${alarm}; ${describeMembers(unhealthy)}`
    return { type, status: 'False', reason: 'Corrupt', message }
  }
  const full = outOfSpace(model)
  if (unhealthy.length === 0 && full === undefined) {
    const absent = whyNotBack(model)
    if (absent !== undefined)
      return { type, status: 'False', reason: 'MemberDown', message: absent }
    const ofPrograms = applicationHealth(model)
    if (ofPrograms !== undefined) return ofPrograms
    const behind = laggards(model)
    if (behind !== undefined) {
      return { type, status: 'False', reason: 'MemberLagging', message: behind }
    }
    return { type, status: 'True', reason: 'AllHealthy', message: 'every member serves' }
  }
  if (!hasFormed || (full === undefined && unhealthy.every((one) => isStartingFirst(model, one)))) {
    return { type, status: 'False', reason: 'NotBootstrapped', message: describeMembers(unhealthy) }
  }
  if (unhealthy.length === 0 && full !== undefined) {
    return { type, status: 'False', reason: 'NoSpace', message: full }
  }
  const { deferred } = work
  const why =
    deferred === undefined ? '' : `; ${deferred.member} is not replaced yet: ${deferred.why}`
  const message = `${describeMembers(unhealthy)}${why}${rolloutText(model, unhealthy)}`
  const isPlanned = unhealthy.every((member) => isBeingRestarted(model, member))
  return {
    type,
    status: 'False',
    reason: isPlanned ? 'Updating' : worstReasonOf(unhealthy),
    message,
  }
}

/** A member that was removed to get a new volume is no voter, but the cluster still lacks it. */
function whyNotBack({ observed, work: { operation } }: Model): string | undefined {
  const claim = observed.claims.find(({ uid }) => uid === operation?.volume)
  const why = claim && whyClaimStays(observed, claim)
  return why && `${operation?.member} cannot join again until its old volume is gone: ${why}`
}

/**
 * Explains that the member is down for a rollout, and how to roll back a version that does not
 * start.
 */
function rolloutText(model: Model, unhealthy: readonly MemberView[]): string {
  const { operation } = model.work
  if (operation?.type !== 'Rollout' || operation.step !== 'WaitReady') return ''
  if (!unhealthy.some(({ name }) => name === operation.member)) return ''
  const rollbackHint = rollbackText(model)
  return `; the rollout waits for ${operation.member}${rollbackHint === undefined ? '' : `; ${rollbackHint}`}`
}

/**
 * Returns the most serious reason: one that needs a decision, then a member that is down, then one
 * that only has to catch up.
 */
function worstReasonOf(unhealthy: readonly MemberView[]): FindingOf<'MembersHealthy'>['reason'] {
  const reasons = new Set(unhealthy.map(({ reason }) => reason))
  for (const reason of ['Corrupt', 'ForeignCluster', 'AwaitingReplacement'] as const) {
    if (reasons.has(reason)) return reason
  }
  if (reasons.has('OOMKilled')) return 'OOMKilled'
  return [...reasons].every((reason) => STARTING_REASONS.has(reason))
    ? 'MemberNotReady'
    : 'MemberDown'
}

/**
 * Describes the serving voters that are far behind, or returns undefined if there are none. The lag
 * comes from the leader's report in this reconcile, so all figures are from the same moment. It is
 * rounded to a power of ten so that the message does not keep changing.
 */
export function laggards({ cluster, electorate, members }: Model): string | undefined {
  const leader = electorate.leader?.member
  const committed = leader?.report?.committed
  if (leader?.isFresh !== true || committed === undefined) return undefined
  const known = conditionOf(cluster.status.conditions, 'MembersHealthy')?.reason
  const limit = known === 'MemberLagging' ? LAG_ENTRIES.ends : LAG_ENTRIES.begins
  const behind = members.flatMap(({ name, isVoter, healthy, report }) => {
    const peer = leader.report?.peers.find(({ id }) => id === report?.memberId)
    // A new leader reports 0 until the peer has responded to it.
    const position = peer?.match === 0 ? report?.applied : peer?.match
    const lag = committed - (position ?? committed)
    if (!isVoter || !healthy || lag <= limit) return []
    return [`${name} is about ${10 ** Math.floor(Math.log10(lag))} entries behind its leader`]
  })
  return behind.length === 0 ? undefined : behind.join('; ')
}
