// Tests the heartbeats that a leader sends early when a peer has just connected.

import { expect, test } from 'vitest'
import { lone } from './builders.ts'
import { receivers, settledLeader } from './leading.ts'

test('a leader sends heartbeats without a tick', () => {
  const leader = settledLeader()
  leader.node.sendHeartbeats()
  expect(receivers(leader.flush(), 'MsgHeartbeat')).toEqual([2, 3])
})

test('a follower sends nothing', () => {
  const follower = lone({})
  follower.node.sendHeartbeats()
  expect(follower.flush()).toEqual([])
})
