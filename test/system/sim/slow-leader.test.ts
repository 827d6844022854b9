// Tests that a slow leader hands over, and that leadership stays where a transfer would not help.

import { describe, expect, test } from 'vitest'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import { seeds } from '../../support/seeds.ts'
import { Scenario, type ScenarioOptions } from './scenario.ts'
import { delayLinks, medianWriteMs, slowNames, throttle } from './slow-members.ts'

/** Makes each member slow while `isSlow` returns true for it. */
type Fault = (run: Scenario, isSlow: (member: SimMember) => boolean) => void

function links(delayMs: number): Fault {
  return (run, isSlow) =>
    delayLinks(run, (ends) =>
      run.members.some((one) => ends.includes(one.id) && isSlow(one)) ? delayMs : 0,
    )
}

function stalls({ pausedMs, runningMs }: { pausedMs: number; runningMs: number }): Fault {
  return (run, isSlow) => {
    for (const one of run.members) {
      throttle(run, one, () => ({ pausedMs: isSlow(one) ? pausedMs : 0, runningMs }))
    }
  }
}

const FAULTS = {
  '3 ms on its links': links(3),
  '50 ms on its links': links(50),
  'a fifth of each second to run': stalls({ pausedMs: 800, runningMs: 200 }),
  'a CPU limit of 30 %': stalls({ pausedMs: 70, runningMs: 30 }),
}

async function settled(options: Partial<ScenarioOptions> = {}): Promise<Scenario> {
  const run = await Scenario.started({ seed: 1, isQuiet: true, ...options })
  await run.pass(10_000)
  return run
}

function slowDown(run: Scenario, ...victims: readonly SimMember[]): void {
  links(50)(run, (one) => victims.includes(one))
}

describe.each(Object.entries(FAULTS))('with %s', (_name, fault) => {
  test.each([0, 1, 2])('member %i is named, and delays no other after 15 s', async (index) => {
    const run = await settled()
    const { elections, leader } = run
    const victim = run.members[index]!
    const normalMs = await medianWriteMs(run, run.followers[0]!)
    fault(run, (one) => one === victim)
    await run.pass(15_000)
    expect(run.elections - elections).toBe(victim === leader ? 1 : 0)
    expect(slowNames(run)).toEqual([victim.name])
    for (const via of run.members.filter((one) => one !== victim)) {
      expect(await medianWriteMs(run, via)).toBeLessThan(2 * normalMs)
    }
  })
})

test('each leader that becomes slow hands over in turn under load, and recovers', async () => {
  const run = await settled({ clients: 2 })
  let victim: SimMember | undefined
  links(50)(run, (one) => one === victim)
  for (let turn = 0; turn < 3; turn++) {
    victim = run.leader
    await run.pass(30_000)
    expect(run.leader.name).not.toBe(victim.name)
  }
  victim = undefined
  await run.pass(10_000)
  expect(slowNames(run)).toEqual([])
  await run.end()
})

test('of five voters, one of the three fast ones takes over', async () => {
  const run = await settled({ members: 5 })
  const { elections } = run
  const victims = [run.leader, run.followers[0]!]
  slowDown(run, ...victims)
  await run.pass(40_000)
  expect(slowNames(run)).toEqual(victims.map(({ name }) => name).toSorted())
  expect(slowNames(run)).not.toContain(run.leader.name)
  expect(run.elections - elections).toBe(1)
})

test('with the setting off, a slow leader is named and stays', async () => {
  const run = await settled({ settings: { transfersWhenSlow: false } })
  slowDown(run, run.leader)
  await run.pass(40_000)
  expect(slowNames(run)).toEqual([run.leader.name])
})

test('a slow leader that every majority needs stays', async () => {
  const run = await settled()
  const { elections } = run
  run.cutOff(run.followers[0]!, 'both')
  // The cycle drifts against the follower's pings, so for a while they miss every pause.
  throttle(run, run.leader, () => ({ pausedMs: 60, runningMs: 40.1 }))
  await run.pass(120_000)
  expect(run.elections).toBe(elections)
})

test('a slow leader does not choose a member that is leaving', async () => {
  const run = await settled()
  const { leader, followers } = run
  const leaving = new Set(followers)
  for (const one of followers) one.member!.paceWatch.declineWhile(() => leaving.has(one))
  slowDown(run, leader)
  await run.pass(30_000)
  expect(run.leader.name).toBe(leader.name)
  leaving.delete(followers[1]!)
  await run.pass(3000)
  expect(run.leader.name).toBe(followers[1]!.name)
})

test('a slow member that was made leader on purpose leads for ten seconds', async () => {
  const run = await settled()
  const victim = run.followers[0]!
  slowDown(run, victim)
  await run.pass(20_000)
  run.leader.member!.driver.transferLeader(victim.id)
  await run.pass(9000)
  expect(run.leader.name).toBe(victim.name)
  await run.pass(4000)
  expect(run.leader.name).not.toBe(victim.name)
})

test.each(['50 ms on its links', 'a CPU limit of 30 %'] as const)(
  'if whoever leads has %s, the lead moves once, until the successor gets far slower',
  async (name) => {
    const run = await settled()
    const { elections } = run
    FAULTS[name](run, (one) => one === run.cluster.leader)
    await run.pass(700_000)
    expect(run.elections - elections).toBe(1)
    const { leader } = run
    links(200)(run, (one) => one === leader)
    await run.pass(30_000)
    expect(run.leader.name).not.toBe(leader.name)
  },
)

const EQUAL_CONDITIONS: Readonly<Record<string, (run: Scenario) => void>> = {
  jitter(run) {
    const [delayMsMax, percent] = [5 + run.prng.next(200), 10 + run.prng.next(91)]
    delayLinks(run, () => (run.prng.next(100) < percent ? run.prng.next(delayMsMax) : 0))
  },
  distances(run) {
    const delayMs = 1 + run.prng.next(150)
    delayLinks(run, () => delayMs)
  },
  overload(run) {
    const [pausedMsMax, runningMsMax] = [10 + run.prng.next(290), 20 << run.prng.next(8)]
    const next = () => ({
      pausedMs: run.prng.next(pausedMsMax),
      runningMs: 5 + run.prng.next(runningMsMax),
    })
    for (const member of run.members) throttle(run, member, next)
  },
}

describe.each(Object.entries(EQUAL_CONDITIONS))('with equal %s', (_name, begin) => {
  test.each(seeds(8))('the lead does not move in seed %i', async (seed) => {
    const run = await settled({ seed, members: seed % 4 === 0 ? 5 : 3 })
    const { elections } = run
    begin(run)
    await run.pass(60_000)
    expect(run.elections).toBe(elections)
  })
})
