// A peer is lost in time also when its connections have closed and come back before (F23).

import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { addressOf, startMember } from './harness.ts'
import { startProxy } from './raw-peer.ts'

const PEER_LOST_MS = 30_000
const NEVER_MS = 1e9

test('a peer whose connections came back twice is lost when they do not come back', async () => {
  const timers = new ManualTimers()
  // Only `peerLostMs` can make the peer count as lost.
  const limits = {
    peerLostMs: PEER_LOST_MS,
    handshakeTimeoutMs: NEVER_MS,
    keepAliveMs: NEVER_MS,
    keepAliveTimeoutMs: 2 * NEVER_MS,
  }
  const a = await startMember({ number: 1, limits, timers })
  const b = await startMember({ number: 2, limits, timers })
  const toB = await startProxy(b.port)
  onTestFinished(() => toB.close())
  a.transport.setPeers([addressOf(b, toB.url)])
  b.transport.setPeers([addressOf(a)])
  await eventually('both up', () => a.handler.events.length + b.handler.events.length === 2)
  for (let round = 1; round <= 2; round++) {
    toB.reset()
    const isBack = (): boolean => {
      timers.advance(1)
      return a.handler.reconnected.length === round
    }
    await eventually('a new connection', isBack)
    timers.advance(PEER_LOST_MS)
    expect(a.handler.events).toEqual(['up 2'])
  }
  toB.freeze()
  toB.reset()
  const isLost = (): boolean => {
    timers.advance(PEER_LOST_MS)
    return a.handler.events.length > 1
  }
  await eventually('the loss', isLost)
  expect(a.handler.events).toEqual(['up 2', 'down 2'])
})
