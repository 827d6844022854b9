// One seed of the mix of stalled clients. The nightly tier runs more, on both HTTP/2 servers.

import { test } from 'vitest'
import { expectMixWithinBudget } from './mixed-clients.ts'

test('clients that never read stay within the budget, and the others are served', async () => {
  await expectMixWithinBudget({ seed: 1, http2: 'own', extraCount: 4 })
})
