// An initial member starts for the first time after some of its peers have been removed. It takes
// part if enough remain to confirm that it never voted, and otherwise ends with a remedy that works.

import { expect, test } from 'vitest'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import { Scenario } from './scenario.ts'
import { joinAs } from './stories.ts'

type Change = Parameters<NonNullable<SimMember['member']>['membership']['change']>[0]

async function change(scenario: Scenario, request: Change): Promise<void> {
  await scenario.pass(6000)
  const { membership } = scenario.leader.member!
  await Promise.all([membership.change(request, { timeoutMs: 2000 }), scenario.pass(3000)])
}

/** Starts all of five members but the last, and removes this many of them. */
async function afterRemovals(count: number, { isAlone }: { readonly isAlone: boolean }) {
  const scenario = new Scenario({ seed: 1, members: 5, isAlone })
  const early = scenario.members.slice(0, -1)
  for (const member of early) member.start()
  await scenario.agreed(early)
  for (const { id } of scenario.followers.slice(0, count)) {
    await change(scenario, { type: 'remove', id })
  }
  return { scenario, late: scenario.members.at(-1)! }
}

const STARTS = [
  { by: 'its settings', isAlone: true, state: 'down' },
  { by: 'a membership file', isAlone: false, state: 'parked' },
]

test.for(STARTS)('a member that starts too late by $by asks to be replaced', async (start) => {
  const { scenario, late } = await afterRemovals(2, start)
  late.start()
  expect(scenario.cluster.owedByLate(late)).toContain('have been removed')
  await scenario.pass(5000)
  expect(late).toMatchObject({ state: start.state, awaitsReplacement: true, hasTakenPart: false })
  expect(scenario.cluster.trace.lines.join()).toMatch(/have been removed.*add it again/)
  await change(scenario, { type: 'remove', id: late.id })
  scenario.cluster.restartDelayMs = () => 500
  await change(scenario, { type: 'promote', ids: [(await joinAs(scenario)).id] })
  await scenario.end()
})

test.for(STARTS)(
  'a late member that starts by $by waits for a peer that is down',
  async (start) => {
    const { scenario, late } = await afterRemovals(1, start)
    const down = scenario.followers[0]!
    down.crash(undefined)
    late.start()
    await scenario.pass(35_000)
    expect(late).toMatchObject({ awaitsReplacement: false, hasTakenPart: false })
    expect(late.hasToldRemedy).toBe(start.isAlone)
    down.start()
    await scenario.agreed([late, down], 10_000)
    await scenario.end()
  },
)
