// One seed of the mix of stalled clients. The nightly tier runs more, on both HTTP/2 servers.

import { test } from 'vitest'
import { expectMixWithinBudget, startSmallMember } from './mixed-clients.ts'

test('clients that never read stay within the budget, and the others are served', async () => {
  await expectMixWithinBudget(await startSmallMember('own'), { seed: 1, extraCount: 4 })
})
