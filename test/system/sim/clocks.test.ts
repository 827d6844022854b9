// One wrong clock among three moves neither the cluster time nor the times of revisions.

import { describe, expect, test } from 'vitest'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import { Scenario } from './scenario.ts'

const EPOCH_MS = Date.UTC(2030, 0, 1)
const HOUR_MS = 3_600_000
const YEAR_MS = 8760 * HOUR_MS
const OPTIONS = { seed: 1, settings: { clockIntervalMs: 2000 } }

/** Writes through each running member, and compares all times with the simulation's own. */
async function expectTime(scenario: Scenario, aheadMs = 0): Promise<void> {
  for (const one of [scenario.leader, ...scenario.followers]) {
    const asked = scenario.put(one)
    await scenario.until('an answer', () => asked.outcome?.type === 'done', 1000)
    const { revisions, store } = one.member!.stateMachine
    const nowMs = EPOCH_MS + scenario.nowMs + aheadMs
    expect(Math.abs(revisions.describe(store.revision)!.timeMs - nowMs)).toBeLessThan(30)
    expect(Math.abs(one.member!.clusterTimeMs() - nowMs)).toBeLessThan(5)
    expect(revisions.at(nowMs + 5, nowMs)).toEqual({ kind: 'found', revision: store.revision })
    await scenario.pass(10)
  }
}

async function started(): Promise<Scenario> {
  const scenario = await Scenario.started(OPTIONS)
  await scenario.pass(100)
  return scenario
}

async function makeLeader(scenario: Scenario, one: SimMember): Promise<void> {
  if (scenario.leader === one) return
  void scenario.leader.member!.transferLeader(one.id, { timeoutMs: 1000 })
  await scenario.until('it leads', () => scenario.cluster.leader === one, 1000)
}

describe.each([HOUR_MS, -HOUR_MS, 5 * YEAR_MS, -70 * YEAR_MS])('a clock off by %d ms', (byMs) => {
  test.each([0, 1, 2])('is outvoted from bootstrap on, at member %d', async (which) => {
    const scenario = new Scenario(OPTIONS)
    for (const one of scenario.members) one.start()
    scenario.members[which]!.process!.jumpWallClock(byMs)
    await scenario.agreed()
    await scenario.pass(100)
    const { timeMs, lineage } = scenario.leader.member!.stateMachine
    expect(Math.abs(timeMs - EPOCH_MS - scenario.nowMs)).toBeLessThan(150)
    expect(lineage).toMatch(/^[0-9a-f]{16}$/)
    await expectTime(scenario)
  })

  test('is outvoted and reported at a leader that steps while a member is dead', async () => {
    const scenario = await started()
    scenario.followers[0]!.crash(scenario.prng)
    scenario.leader.process!.jumpWallClock(byMs)
    await expectTime(scenario)
    await scenario.pass(4500)
    await expectTime(scenario)
    const warnings = scenario.cluster.trace.lines.filter((line) => line.includes('check NTP'))
    expect(warnings).toEqual([expect.stringContaining(scenario.leader.name)])
  })

  test.each([1, 2])('loses the tie after %d of the two survivors restarted', async (count) => {
    const scenario = await started()
    const { lineage } = scenario.leader.member!.stateMachine
    const [dead, ...survivors] = scenario.members
    // With one restart, the log is too old to refute a clock that is an hour behind.
    const idleMs = count === 1 ? 3 * HOUR_MS : 0
    for (const one of scenario.members) one.process!.jumpWallClock(idleMs)
    await scenario.pass(100)
    dead!.crash(scenario.prng)
    for (const one of survivors.slice(0, count)) one.crash(scenario.prng)
    for (const one of survivors) one.start()
    survivors[0]!.process!.jumpWallClock(idleMs + byMs)
    await scenario.agreed(survivors)
    await makeLeader(scenario, survivors[0]!)
    await expectTime(scenario, idleMs)
    expect(scenario.leader.member!.stateMachine.lineage).toBe(lineage)
  })
})

test('the time returns after all clocks were ahead, and waits out a small step back', async () => {
  const scenario = await started()
  const jump = async (byMs: number): Promise<void> => {
    for (const one of scenario.members) one.process!.jumpWallClock(byMs)
    await scenario.pass(100)
  }
  await jump(YEAR_MS)
  await expectTime(scenario, YEAR_MS)
  await jump(-YEAR_MS)
  await expectTime(scenario)
  const member = scenario.leader.member!
  const { lastIndex } = member.status()
  await jump(-800)
  for (let step = 0; step < 30; step++) {
    const beforeMs = member.clusterTimeMs()
    await scenario.pass(100)
    expect(member.clusterTimeMs()).toBeGreaterThanOrEqual(beforeMs)
  }
  expect(member.status().lastIndex).toBe(lastIndex)
  await expectTime(scenario, -800)
})

test('responses that were delayed by a pause do not move the cluster time', async () => {
  const scenario = await started()
  const { process, member } = scenario.followers[0]!
  for (const { id } of [scenario.leader, scenario.followers[1]!]) member!.driver.onPeerUp(id)
  process!.pause()
  await scenario.pass(900)
  process!.resume()
  await scenario.pass(1)
  expect(Math.abs(member!.clusterTimeMs() - EPOCH_MS - scenario.nowMs)).toBeLessThan(5)
})

test('the expiry of a lease in an idle cluster has its own time', async () => {
  const scenario = await started()
  const { requests, stateMachine } = scenario.leader.member!
  const [id, key, call] = ['1'.repeat(16), Buffer.from('k'), { timeoutMs: 1000 }]
  void requests.propose({ type: 'leaseGrant', id, ttlSeconds: 2 }, call, () => undefined)
  void requests.propose({ type: 'put', key, value: key, lease: id }, call, () => undefined)
  await scenario.until('the expiry', () => stateMachine.store.revision === 3, 5000)
  expect(EPOCH_MS + scenario.nowMs - stateMachine.revisions.describe(3)!.timeMs).toBeLessThan(30)
})
