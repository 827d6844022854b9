// Users and their permissions under random faults. sim.test.ts draws such runs by chance.

import { expect, test } from 'vitest'
import { planOf } from '../../../member/src/simulator/plan.ts'
import { runPlan } from './run.ts'

test('no user writes, reads or watches without permission, whatever fails (X10, X11)', async () => {
  const forced = { leases: true, hasUsers: true, isOdd: false, operates: false, overlaps: false }
  const { failure, counts } = await runPlan({ plan: planOf(2, forced) })
  expect(failure?.what).toBeUndefined()
  expect(counts.allowed).toBeGreaterThan(10)
  expect(counts.denied).toBeGreaterThan(10)
})
