// One disk of three is lost, and its member starts with the settings that it always had, in every order with one that is behind and
// the one that has everything: what was acknowledged is served again as soon as two whole disks are back, and never missing.

import { expect, test } from 'vitest'
import type { SimMember } from '../../member/src/simulator/member.ts'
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

/** All are down: one has everything, one a blank disk, and one has missed the last writes. */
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
      // Two that do not have it cannot answer for it.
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
