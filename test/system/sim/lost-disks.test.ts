// One of three disks is lost, and its member starts with unchanged settings. It, a lagging member
// and an up-to-date member start in every possible order. Acknowledged writes are never missing,
// and are served again as soon as two intact disks are back.

import { expect, test } from 'vitest'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import { ELECTION_MS, Scenario } from './scenario.ts'

const BACK_MS = 5 * ELECTION_MS

type Name = 'whole' | 'blank' | 'behind'

const ORDERS: readonly (readonly Name[])[] = [
  ['whole', 'blank', 'behind'],
  ['whole', 'behind', 'blank'],
  ['blank', 'whole', 'behind'],
  ['blank', 'behind', 'whole'],
  ['behind', 'whole', 'blank'],
  ['behind', 'blank', 'whole'],
]

/**
 * Returns a stopped cluster in which one member has everything, one has a blank disk, and one has
 * missed the last writes.
 */
async function struck(seed: number): Promise<{ scenario: Scenario; all: Record<Name, SimMember> }> {
  const scenario = await Scenario.started({ seed, isAlone: true })
  const { leader: whole, followers } = scenario
  const [blank, behind] = followers as [SimMember, SimMember]
  behind.crash(undefined)
  expect(await scenario.serves(whole, 1000)).toBe(true)
  for (const member of [whole, blank]) member.crash(undefined)
  blank.wipe()
  return { scenario, all: { whole, blank, behind } }
}

test.for(ORDERS)('a lost disk loses no acknowledged write: %s, %s, %s (F60)', async (order) => {
  for (const pauseMs of [0, 10, 700, 5000]) {
    const { scenario, all } = await struck(pauseMs + 1)
    for (const name of order) {
      // The two members that lack the write must not elect a leader.
      expect(name === 'whole' ? scenario.cluster.leader : undefined).toBeUndefined()
      all[name].start()
      await scenario.pass(pauseMs)
    }
    const { whole, behind, blank } = all
    await scenario.agreed([whole, behind], BACK_MS)
    const read = scenario.get(behind)
    await scenario.until('the blank one has ended', () => !blank.isUp, BACK_MS)
    await scenario.until('an answer', () => read.outcome !== undefined, BACK_MS)
    expect(read.outcome).toMatchObject({ type: 'done' })
    await scenario.end()
  }
})
