// A disk that dropped what it had flushed, or was put back to an earlier state (docs/testing.md, F29): the member says so as soon as
// it hears the leader that it had acknowledged more to, takes no further part, and is rebuilt from the others.

import { expect, test } from 'vitest'
import type { SimMember } from '../../member/src/simulator/member.ts'
import { joinAs } from './stories.ts'
import { ELECTION_MS, Scenario } from './scenario.ts'

const SEEDS = [1, 2, 3, 4, 5]

/** A follower, or whoever leads, whose disk is that of three seconds ago, with writes in between. */
async function rolledBack(scenario: Scenario, old = scenario.followers[0]!): Promise<SimMember> {
  await scenario.pass(1500)
  const copy = old.disk.fs.clone()
  await scenario.pass(3000)
  old.crash(undefined)
  old.rollBack(copy)
  return old
}

test('a member on an earlier copy of its disk is found out, and replaced under load (F29)', async () => {
  for (const seed of SEEDS) {
    const scenario = await Scenario.started({ seed, clients: 4 })
    const { leader } = scenario
    const old = await rolledBack(scenario)
    const { elections } = scenario
    old.start()
    await scenario.until('it says so', () => old.isLost, ELECTION_MS)
    expect(scenario.cluster.trace.lines.some((line) => line.includes('is lost'))).toBe(true)
    const learner = await joinAs(scenario)
    const change = { type: 'replace', removed: old.id, promoted: learner.id } as const
    const replaced = leader.member!.membership.change(change, { timeoutMs: 3000 })
    await scenario.pass(1000)
    expect((await replaced).confState.voters).toContain(learner.id)
    expect(scenario.elections).toBe(elections)
    await scenario.end()
  }
})

/** Another member than the one on the old copy leads from now on. */
async function handOver(scenario: Scenario, old: SimMember): Promise<SimMember> {
  const { leader } = scenario
  const next = scenario.followers.find((other) => other !== old)!
  void leader.member!.transferLeader(next.id, { timeoutMs: 2000 }).catch(() => undefined)
  const leads = (): boolean => next.member?.isReady() === true && scenario.leader === next
  await scenario.until('another leads', leads, 3000)
  return next
}

test('a peer that led before finds it out as well (F29)', async () => {
  for (const seed of SEEDS) {
    const scenario = await Scenario.started({ seed, clients: 4 })
    const old = await rolledBack(scenario)
    const next = await handOver(scenario, old)
    old.start()
    await scenario.until('it says so', () => old.isLost, ELECTION_MS)
    expect(scenario.leader).toBe(next)
    await scenario.end()
  }
})

async function startOthersAnew(scenario: Scenario, old: SimMember): Promise<void> {
  const others = scenario.members.filter((member) => member !== old)
  for (const member of others) member.crash('none')
  for (const member of others) member.start()
  await scenario.agreed(others)
}

test.each(['followed', 'led'])(
  'peers that were started anew since find it out as well, if it %s (F29)',
  async (part) => {
    for (const seed of SEEDS) {
      const scenario = await Scenario.started({ seed, clients: 4 })
      const { leader, followers } = scenario
      const old = await rolledBack(scenario, part === 'led' ? leader : followers[0]!)
      await startOthersAnew(scenario, old)
      old.start()
      const ms = await scenario.until('it says so', () => old.isLost, ELECTION_MS)
      expect(ms).toBeLessThan(ELECTION_MS)
      await scenario.end()
    }
  },
)

test('where nobody recalls that it had more, it is brought up to date (F29)', async () => {
  for (const seed of SEEDS) {
    const scenario = await Scenario.started({ seed })
    await scenario.pass(3000)
    const [old] = scenario.followers
    const copy = old!.disk.fs.clone()
    expect(await scenario.serves(old!, 100)).toBe(true)
    old!.crash(undefined)
    old!.rollBack(copy)
    await startOthersAnew(scenario, old!)
    old!.start()
    await scenario.agreed()
    expect(old!.isLost).toBe(false)
    await scenario.end()
  }
})
