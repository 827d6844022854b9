// A member that is back within the back-off of the others does not wait for it.

import { expect, test } from 'vitest'
import { addressOf, memberId, startMember, until } from './harness.ts'

test('a peer that restarts at once is dialled when it calls, although its end has just caused a dial', async () => {
  const a = await startMember({ number: 1, limits: { redialMinMs: 600_000, redialMaxMs: 600_000 } })
  const gone = await startMember({ number: 2 })
  a.transport.setPeers([addressOf(gone)])
  gone.transport.setPeers([addressOf(a)])
  await until(() => a.handler.events.length === 1, 'up')
  await gone.transport.stop(0)
  await until(() => a.transport.peerStatus(memberId(2))?.problem !== undefined, 'a failed dial')
  const b = await startMember({ number: 2, port: gone.port })
  b.transport.setPeers([addressOf(a)])
  await until(() => a.handler.events.length === 3, 'up again')
  expect(a.handler.events).toEqual(['up 2', 'down 2', 'up 2'])
})
