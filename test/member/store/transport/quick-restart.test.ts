// A member that restarts during its peers' backoff does not have to wait for it.

import { expect, test } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, memberId, startMember } from './harness.ts'

test('a peer that restarts immediately is dialled when it connects, although its stop just caused a dial', async () => {
  const a = await startMember({ number: 1, limits: { redialMinMs: 600_000, redialMaxMs: 600_000 } })
  const gone = await startMember({ number: 2 })
  a.transport.setPeers([addressOf(gone)])
  gone.transport.setPeers([addressOf(a)])
  await eventually('up', () => a.handler.events.length === 1)
  await gone.transport.stop(0)
  await eventually(
    'a failed dial',
    () => a.transport.peerStatus(memberId(2))?.problem !== undefined,
  )
  const b = await startMember({ number: 2, port: gone.port })
  b.transport.setPeers([addressOf(a)])
  await eventually('up again', () => a.handler.events.length === 3)
  expect(a.handler.events).toEqual(['up 2', 'down 2', 'up 2'])
})
