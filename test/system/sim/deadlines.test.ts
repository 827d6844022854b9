// Deadlines and counters under load and random faults. `make sim` draws such runs by chance.

import { expect, test } from 'vitest'
import { planOf } from '../../../member/src/simulator/plan.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { runPlan } from './run.ts'
import { Scenario } from './scenario.ts'

test.for(IS_NIGHTLY ? [2, 3] : [3])(
  'keys expire on time and counts are exact, with seed %i',
  async (seed) => {
    const plan = planOf(seed, { leases: true, operates: false, deadlines: true })
    const { failure, counts } = await runPlan({ plan })
    expect(failure?.what).toBeUndefined()
    expect(Math.min(...Object.values(counts.deadlines))).toBeGreaterThan(5)
  },
)

test.for([3])('members evict alike and compact at their quota, with seed %i', async (seed) => {
  const forced = {
    leases: true,
    operates: false,
    compacts: false,
    overlaps: false,
    deadlines: true,
    evicts: true,
  }
  const { failure, counts } = await runPlan({ plan: planOf(seed, forced) })
  expect(failure?.what).toBeUndefined()
  expect(Math.min(counts.evictions, counts.compactRevision)).toBeGreaterThan(5)
})

test('a key expires while clients keep the queue of its leader full', async () => {
  const settings = { raisesNewCluster: true, proposalsMax: 4 }
  const scenario = await Scenario.started({ seed: 1, settings, changesMemory: true })
  await scenario.pass(500)
  const leader = scenario.leader.member!
  const [key, value, call] = [Buffer.from('session'), Buffer.from('v'), { timeoutMs: 1000 }]
  const isStored = () => leader.stateMachine.store.get(key) !== undefined
  const put = leader.put({ key, value, ttlMs: 200 }, call)
  await scenario.until('the put', isStored, 100)
  await put
  const write = async (): Promise<void> => {
    while (isStored()) await leader.put({ key: value, value }, call)
  }
  // The expiry takes a place in the queue, so it may displace a writer.
  const writers = Promise.allSettled(Array.from({ length: settings.proposalsMax }, write))
  await scenario.until('the expiry', () => !isStored(), 1200)
  await scenario.pass(100)
  const errors = (await writers).flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
  expect(errors).toMatchObject(errors.map(() => ({ code: 'OVERLOADED' })))
})
