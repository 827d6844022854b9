// IDs are stored in data directories and known to peers, so every release must derive the same
// ones.

import { expect, test } from 'vitest'
import { clusterIdOf, memberIdOf, restoredClusterIdOf } from '../../../lib/contracts/identity.ts'

test('ids are those that 0.1.0 made', () => {
  const initialCluster = 'n1=http://127.0.0.1:2380'
  const backup = { digest: 'ab', revision: 7, compactRevision: 3 }
  expect([
    memberIdOf('demo', 'n1', 1),
    memberIdOf('demo', 'n1', 2),
    clusterIdOf('demo', initialCluster),
    restoredClusterIdOf({ token: 'demo', initialCluster, ...backup }),
  ]).toEqual(['dea95f236a57efd1', '14b6f1399302f179', '747b1a61c13d366e', 'c4c87a6eb5f05a41'])
})
