// Stopping sends what is queued, closes every socket, and leaves nothing that keeps the process
// alive.

import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { queryMember, tcpNetwork } from '../../../../member/src/store/transport/peer-transport.ts'
import { DEADLINE_MS, eventually } from '../../../support/eventually.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { addressOf, heartbeat, introduce, memberId, startCluster, startMember } from './harness.ts'
import { closed, identityOf, rawConnect, rawHello, startAcceptor, welcome } from './raw-peer.ts'

const QUESTION = { network: tcpNetwork(), timeoutMs: 1000 }

test('frames accepted before stop are sent, and stop waits for every socket', async () => {
  const [a, b] = await startCluster(2)
  const messages = Array.from({ length: 500 }, (_, i) => heartbeat({ from: a!.id, to: b!.id }, i))
  a!.transport.send(messages)
  await a!.transport.stop(DEADLINE_MS)
  expect(a!.transport.addresses()).toEqual([])
  await eventually('all of them', () => b!.handler.messages.length === 500)
})

test('after stop nothing is delivered, sent or dialled', async () => {
  const [a, b] = await startCluster(2)
  await a!.transport.stop(500)
  const delivered = a!.handler.messages.length
  a!.transport.send([heartbeat({ from: a!.id, to: b!.id }, 1)])
  a!.transport.setPeers([addressOf(b!)])
  expect(a!.drops).toEqual(['notConnected'])
  await expect(rawConnect(a!.port)).rejects.toMatchObject({ code: 'ECONNREFUSED' })
  expect([a!.handler.messages.length, a!.handler.events]).toEqual([delivered, ['up 2']])
  await expect(
    a!.transport.sendSnapshot(b!.id, (async function* () {})(), new AbortController().signal),
  ).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' })
})

test('connections that do not close by themselves are cut when the grace ends', async () => {
  const a = await startMember({ number: 1 })
  const deaf = await startAcceptor({ answer: welcome(identityOf(2)), reads: false })
  a.transport.setPeers([{ id: memberId(2), name: 'n2', peerUrls: [deaf.url] }])
  const idle = await rawConnect(a.port)
  const link = await rawHello(a, identityOf(2))
  link.socket.pause()
  await eventually('the dial', () => deaf.sockets.length === 1)
  await a.transport.stop(100)
  expect(a.transport.addresses()).toEqual([])
  await closed(idle)
  await deaf.close()
  link.socket.destroy()
})

test('a caller that never ends its request, or its connection, does not hold up a stop', async () => {
  const a = await startMember({ number: 1, limits: { handshakeTimeoutMs: 600_000 } })
  const slow = await rawConnect(a.port)
  slow.write('GET /raftbase/peer HTTP/1.1\r\n')
  // This client is refused, but keeps its side open.
  const deaf = connect({ host: '127.0.0.1', port: a.port, allowHalfOpen: true })
  deaf.on('error', () => undefined)
  deaf.write('GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n')
  await once(deaf.resume(), 'end')
  await a.transport.stop(600_000)
  await closed(slow)
  deaf.destroy()
  expect(a.transport.addresses()).toEqual([])
})

test('a connection that has closed leaves no timer behind, whatever it was for', async () => {
  const timers = new ManualTimers()
  const a = await startMember({ number: 1, timers, hasTakenPart: () => true })
  const before = timers.count
  const b = await startMember({ number: 4 })
  introduce([a, b])
  await eventually('up', () => a.handler.events.length === 1)
  a.transport.setPeers([addressOf(b), { id: memberId(2), name: 'n2', peerUrls: [] }])
  const asked = queryMember({ ...QUESTION, url: a.url, about: memberId(2), timers })
  const idle = await rawConnect(a.port)
  idle.destroy()
  const refused = await rawHello(a, identityOf(3))
  const link = await rawHello(a, identityOf(2))
  link.socket.destroy()
  expect([(await asked)?.takenPart, refused.status, link.status]).toEqual([true, 403, 101])
  const body = { method: 'POST', body: 'no snapshot' }
  await (await fetch(`${a.url}/raftbase/snapshot`, body)).arrayBuffer()
  await eventually('as many timers as before', () => timers.count === before)
})

test('a stopped transport leaves no handle behind', async () => {
  const before = handles()
  const [a, b, c] = await startCluster(3)
  const lonely = await startMember({ number: 4 })
  lonely.transport.setPeers([{ id: memberId(5), name: 'n5', peerUrls: ['http://127.0.0.1:1'] }])
  await Promise.all([a!, b!, c!, lonely].map((member) => member.transport.stop(500)))
  await eventually('as many handles as before', () => handles() <= before)
  expect(handles()).toBeLessThanOrEqual(before)
})

test('a taken address is refused at start with its code, and nothing stays open', async () => {
  const [a, gone] = [await startMember({ number: 1 }), await startMember({ number: 2 })]
  await gone.transport.stop(0)
  await expect(startMember({ number: 2, ports: [gone.port, a.port] })).rejects.toMatchObject({
    code: 'ADDRESS_IN_USE',
    details: { host: '127.0.0.1', port: a.port },
  })
  const again = await startMember({ number: 2, port: gone.port })
  expect(again.port).toBe(gone.port)
})

test('a stopped member can be followed by another on the same port', async () => {
  const [a, b] = await startCluster(2)
  await b!.transport.stop(500)
  await eventually('down', () => a!.handler.events.length === 2)
  const again = await startMember({ number: 2, port: b!.port })
  introduce([a!, again])
  await eventually('up', () => again.handler.events.length === 1 && a!.handler.events.length === 3)
  expect(a!.handler.events).toEqual(['up 2', 'down 2', 'up 2'])
})

test('inconsistent limits are reported together', async () => {
  const limits = { redialMinMs: 900, maxGuests: 0, keepAliveTimeoutMs: 500 }
  const sizes = { maxPendingHandshakes: 256, sendQueueBytes: 1024 * 1024 }
  await expect(startMember({ number: 1, limits: { ...limits, ...sizes } })).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    details: {
      problems: [
        'maxGuests: not a positive integer',
        'redialMinMs: above redialMaxMs',
        'keepAliveTimeoutMs: below two keepAliveMs',
        'maxPendingHandshakes: not below maxConnections',
        'maxFrameBytes: above sendQueueBytes',
      ],
    },
  })
})

/** Sockets, servers and timers that are open. */
function handles(): number {
  const kinds = new Set(['TCPSocketWrap', 'TCPServerWrap', 'TCPConnectWrap', 'Timeout'])
  return process.getActiveResourcesInfo().filter((kind) => kinds.has(kind)).length
}
