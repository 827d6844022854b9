// Scenarios that tests run, and that certain mutants must fail (mutants.ts).

import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import type { Scenario } from './scenario.ts'

/** F13: a member that was cut off for a minute does not depose the leader when it returns. */
export async function cutOffAndBack(scenario: Scenario): Promise<void> {
  const { leader, elections } = scenario
  const term = leader.member!.status().term
  scenario.cutOff(scenario.followers[0]!, 'both')
  await scenario.pass(60_000)
  scenario.healAll()
  await scenario.pass(5000)
  const now = scenario.cluster.leader
  const after = now?.member?.status().term
  if (now === leader && after === term && scenario.elections === elections) return
  const what = `${leader.name} led term ${term}, ${now?.name ?? 'nobody'} leads term ${String(after)}`
  throw new CheckFailure('undisturbed leader', what)
}

/**
 * §6: three voters become five. As soon as the leader has applied the joint configuration, a
 * partition separates it from the other two old voters, which have not applied it yet. Only one
 * side may continue, and the leader must serve no reads, because the others may have elected
 * another leader.
 */
export async function splitWhileJoint(scenario: Scenario): Promise<void> {
  const { leader, followers } = scenario
  const joined = [await joinAs(scenario), await joinAs(scenario)]
  const [a, b] = followers
  const ids = joined.map(({ id }) => id)
  const change = leader.member!.membership.change({ type: 'promote', ids }, { timeoutMs: 8000 })
  change.catch(() => undefined)
  const { lastIndex } = leader.member!.status()
  await scenario.until('the change is stored', () => isStored(a!, lastIndex), 1000)
  for (const from of [leader, ...joined]) for (const to of [a!, b!]) scenario.cut(from, to)
  const isJoint = (): boolean => leader.member!.stateMachine.confState.votersOutgoing.length > 0
  await scenario.until('it is in force', isJoint, 1000)
  for (const from of [a!, b!]) for (const to of [leader, ...joined]) scenario.cut(from, to)
  const writes = [leader, a!].map((via) => scenario.put(via, 3000))
  scenario.get(joined[0]!, 3000)
  await scenario.pass(6000)
  const done = writes.filter(({ outcome }) => outcome?.type === 'done').length
  if (done > 1) throw new CheckFailure('one cluster', 'both sides of a cut acknowledge writes')
}

/**
 * A follower's forwarded requests are reordered, and the leader must not drop any as a duplicate.
 */
export async function overtaking(scenario: Scenario): Promise<void> {
  const { network } = scenario.cluster
  network.profile = { ...network.profile, reorders: true, delayMaxMs: 20 }
  const via = scenario.followers[0]!
  const writes: ReturnType<Scenario['put']>[] = []
  for (let i = 0; i < 800; i++) {
    writes.push(scenario.put(via, 3000))
    await scenario.pass(2)
  }
  await scenario.pass(4000)
  const done = writes.filter(({ outcome }) => outcome?.type === 'done').length
  if (done === writes.length) return
  throw new CheckFailure('overtaking', `${writes.length - done} of ${writes.length} writes fail`)
}

export async function joinAs(scenario: Scenario): Promise<SimMember> {
  const learner = scenario.cluster.join()
  const { id, name } = learner
  const peerUrls = [learner.peerUrl]
  const { membership } = scenario.leader.member!
  const added = membership.change({ type: 'addLearner', id, name, peerUrls }, { timeoutMs: 3000 })
  let isAdded = false
  void added.then(() => (isAdded = true))
  const isCaughtUp = (): boolean => isAdded && learner.member?.status().revision === revision()
  const revision = (): number => scenario.leader.member!.status().revision
  await scenario.until('the learner has caught up', isCaughtUp, 5000)
  await scenario.pass(500)
  return learner
}

function isStored(member: SimMember, index: number): boolean {
  return member.member!.status().persistedIndex >= index
}

export const STORIES = { cutOffAndBack, overtaking, splitWhileJoint } as const
