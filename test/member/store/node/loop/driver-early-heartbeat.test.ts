// A follower that comes back learns who leads without waiting for the next heartbeat.

import { expect, test } from 'vitest'
import { HEARTBEAT_MS, MemberCluster } from '../../../../support/member-cluster.ts'

test.for([0, 0.3, 0.6])(
  'a restarted follower knows its leader at once, %d into a heartbeat interval',
  async (part) => {
    const cluster = await MemberCluster.started({ count: 3, beatsAtOnce: true })
    const { leader } = cluster
    const follower = cluster.followers[0]!
    cluster.kill(follower)
    await cluster.pass((5 + part) * HEARTBEAT_MS)
    const member = await cluster.start(follower)
    await cluster.pass(HEARTBEAT_MS / 5)
    expect(member.leader).toBe(leader.id)
  },
)
