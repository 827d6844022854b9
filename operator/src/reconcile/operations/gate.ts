// Whether a member may be disturbed or the membership changed now: the one place that says so, for every operation. It
// answers with the first thing that speaks against it, by name and for people to read: without figures that tick, because it is
// shown in the status. Pure.

import { quorumOf } from '../../../../member/src/console/page/health.ts'
import type { Gate } from '../../api/gates.ts'
import type { Facts } from '../facts/facts.ts'
import { corruptAlarmOf } from '../facts/freeze.ts'
import { CAUGHT_UP_ENTRIES, type MemberView } from '../facts/members.ts'

/** One that is closed now. */
export interface Blocker {
  readonly gate: Gate
  readonly message: string
}

interface Disruption {
  /** The member that it takes away, if any; what is wrong with this one does not count. */
  readonly subject?: string
  /** Names of the voters there are when it is done. */
  readonly voters: readonly string[]
  /** Not to heal something: then everything that stays has to be well, and to have been so for a while. */
  readonly isPlanned: boolean
  /** How long that is, where it is not `update.minHealthySeconds`. */
  readonly healthySeconds?: number
}

/** Undefined: nothing speaks against it. */
export function mayDisrupt(facts: Facts, disruption: Disruption): Blocker | undefined {
  const { electorate, freeze, isRosterCurrent, views } = facts
  const { subject, voters, isPlanned } = disruption
  if (freeze !== undefined) return blocker('Frozen', freeze.message)
  const leader = electorate.leader?.member
  if (leader === undefined) return blocker('NoLeader', 'no leader is confirmed by a majority')
  const alarm = corruptAlarmOf(leader)
  if (alarm !== undefined) return blocker('Frozen', alarm)
  if (!leader.isFresh || !leader.healthy || !isRosterCurrent) {
    const message = `the leader ${leader.name} has not confirmed a read in this reconcile`
    return blocker('LeaderNotConfirmed', message)
  }
  const others = views.filter(({ name, isVoter }) => isVoter && name !== subject)
  const ending = others.find(({ pod }) => pod?.isTerminating === true)
  if (ending !== undefined) return blocker('MemberEnding', `${ending.name} is terminating`)
  const staying = views.filter(({ name }) => voters.includes(name) && name !== subject)
  const healthy = staying.filter(isServing).length
  const quorum = quorumOf(voters.length)
  if (healthy < quorum) {
    const message = `${healthy} of ${voters.length} voters would be healthy, ${quorum} are needed`
    return blocker('Quorum', message)
  }
  const { minHealthySeconds } = facts.cluster.spec.update
  const seconds = disruption.healthySeconds ?? minHealthySeconds
  return isPlanned ? unwell(facts, staying, seconds) : undefined
}

export function blocker(gate: Gate, message: string): Blocker {
  return { gate, message }
}

function isServing({ healthy, isFresh }: MemberView): boolean {
  return healthy && isFresh
}

/** A planned disturbance waits until all that stay are well. */
function unwell(
  facts: Facts,
  staying: readonly MemberView[],
  healthySeconds: number,
): Blocker | undefined {
  const { cluster, observed, electorate } = facts
  const committed = electorate.leader?.member.report?.committed ?? 0
  for (const { name, healthy, reason, report, isFresh, pod } of staying) {
    if (!healthy || !isFresh) {
      return blocker('MemberUnhealthy', `${name} is not healthy (${reason ?? 'silent'})`)
    }
    const lag = committed - (report?.applied ?? 0)
    if (lag > CAUGHT_UP_ENTRIES) {
      return blocker('MemberBehind', `${name} is more than ${CAUGHT_UP_ENTRIES} entries behind`)
    }
    const before = cluster.status.members?.find((member) => member.name === name)
    if (before === undefined || !before.healthy) {
      return blocker('MinHealthySeconds', `${name} has just become healthy`)
    }
    // A restart that was over before anybody looked is in no status.
    const since = [before.lastTransitionTime, pod?.runningSince ?? ''].toSorted().at(-1)!
    const seconds = (Date.parse(observed.now) - Date.parse(since)) / 1000
    if (seconds < healthySeconds) {
      const message = `${name} has been healthy for less than ${healthySeconds} s`
      return blocker('MinHealthySeconds', message)
    }
  }
  return undefined
}
