// Tests ordering, batching and limits between real transports on loopback.

import { createHash } from 'node:crypto'
import type { Socket } from 'node:net'
import { expect, test } from 'vitest'
import type { Entry } from '../../../../member/src/wire/raft-types.ts'
import { tcpNetwork } from '../../../../member/src/store/transport/socket.ts'
import { eventually } from '../../../support/eventually.ts'
import { addressOf, heartbeat, memberId, startCluster, startMember } from './harness.ts'
import { identityOf, startAcceptor, welcome } from './raw-peer.ts'

function entriesOf(count: number, bytes: number): Entry[] {
  return Array.from({ length: count }, (_, i) => ({
    index: i + 1,
    term: 1,
    type: 'normal',
    data: new Uint8Array(bytes).fill(i + 1),
    change: undefined,
  }))
}

test('messages arrive once each, in the order sent, with the identity of the connection', async () => {
  const [a, b] = await startCluster(2)
  const count = 2000
  for (let i = 0; i < count; i++) {
    // The transport ignores the claimed sender.
    a!.transport.send([heartbeat({ from: memberId(9), to: b!.id }, i)])
    if (i % 100 === 0) await new Promise((resolve) => setImmediate(resolve))
  }
  await eventually('all messages', () => b!.handler.messages.length >= count)
  expect(b!.handler.messages.map((m) => (m.type === 'MsgHeartbeat' ? m.commit : -1))).toEqual(
    Array.from({ length: count }, (_, i) => i),
  )
  expect(new Set(b!.handler.messages.map((m) => `${m.from} ${m.to}`))).toEqual(
    new Set([`${a!.id} ${b!.id}`]),
  )
  expect(a!.drops).toEqual([])
})

test('the sender of a large message sees its backlog, and the receiver hears of its parts', async () => {
  const [a, b] = await startCluster(2)
  const addressed = { from: a!.id, to: b!.id, term: 1 }
  const entries = entriesOf(1, 1_000_000)
  a!.transport.send([
    { type: 'MsgApp', ...addressed, prevIndex: 0, prevTerm: 0, entries, commit: 0 },
  ])
  expect(a!.transport.peerStatus(b!.id).backlogBytes).toBeGreaterThan(1_000_000)
  await eventually('the message', () => b!.handler.messages.length === 1)
  expect([...b!.handler.senders]).toEqual([a!.id])
  await expect.poll(() => a!.transport.peerStatus(b!.id).backlogBytes).toBe(0)
})

test('everything queued for a peer in one turn leaves in one write', async () => {
  const inner = tcpNetwork()
  let writes = 0
  const [a, b] = await startCluster(2, {
    limits: { keepAliveMs: 5000, keepAliveTimeoutMs: 10_000 },
    network: {
      ...inner,
      connect(url): Socket {
        const socket = inner.connect(url)
        const write: (chunk: Uint8Array | string) => boolean = socket.write.bind(socket)
        socket.write = (chunk: Uint8Array | string): boolean => {
          writes++
          return write(chunk)
        }
        return socket
      },
    },
  })
  writes = 0
  for (let i = 0; i < 50; i++) a!.transport.send([heartbeat({ from: a!.id, to: b!.id }, i)])
  const forward = { type: 'Forward', term: 1, origin: '00000000000000aa', requests: [] } as const
  expect(a!.transport.sendToNode(b!.id, forward)).toBe(true)
  await eventually('the last message', () => b!.handler.nodeMessages.length === 1)
  expect(b!.handler.messages.length).toBe(50)
  expect(writes).toBe(1)
})

test('a peer without a hash scheme, like 0.2.0, is not sent clock readings', async () => {
  const [a, b] = await startCluster(2)
  const reading = { type: 'ClockReading', question: 1, echo: 0, wallMs: 1, agreedMs: 0 } as const
  expect(a!.transport.sendToNode(b!.id, reading)).toBe(false)
})

test('pings are timed, and tell the peer the pace of their sender', async () => {
  const [a, b] = await startCluster(2, { limits: { keepAliveMs: 20 } })
  const pace = { majorityMs: 12.5, isSlow: true, mayLead: false }
  a!.transport.sharePace(() => pace)
  await eventually('the pace', () => b!.transport.peerStatus(a!.id).pace !== undefined)
  await eventually('round trips', () => a!.transport.peerStatus(b!.id).roundTripsMs?.length === 16)
  expect(b!.transport.peerStatus(a!.id).pace).toEqual(pace)
  expect(a!.transport.peerStatus(b!.id).pace).toBeUndefined()
})

test('an append of a megabyte reaches two peers byte for byte', async () => {
  const [a, b, c] = await startCluster(3)
  const entries = entriesOf(4, 256 * 1024)
  const append = {
    type: 'MsgApp',
    from: a!.id,
    term: 1,
    prevIndex: 0,
    prevTerm: 0,
    commit: 0,
  } as const
  a!.transport.send([
    { ...append, to: b!.id, entries },
    { ...append, to: c!.id, entries: [...entries] },
    { ...append, to: b!.id, entries: entries.slice(0, 1), commit: 1 },
  ])
  await eventually(
    'appends',
    () => b!.handler.messages.length === 2 && c!.handler.messages.length === 1,
  )
  for (const member of [b!, c!]) {
    const message = member.handler.messages[0]!
    expect(message.to).toBe(member.id)
    const hashes = message.type === 'MsgApp' ? message.entries.map((e) => hashOf(e.data)) : []
    expect(hashes).toEqual(entries.map((e) => hashOf(e.data)))
  }
  const second = b!.handler.messages[1]!
  expect(second.type === 'MsgApp' && [second.entries.length, second.commit]).toEqual([1, 1])
})

test('appends that differ in one field do not share a frame', async () => {
  const [a, b] = await startCluster(2)
  const to = { type: 'MsgApp', from: a!.id, to: b!.id } as const
  const [one, two] = entriesOf(2, 10) as [Entry, Entry]
  const base = { ...to, term: 2, prevIndex: 0, prevTerm: 0, commit: 0, entries: [one] }
  const sent = [
    // Each append is compared with the previous one.
    base,
    { ...base, entries: [{ ...one, data: two.data }] },
    base,
    { ...base, commit: 1 },
    { ...base, entries: [] },
    { ...base, term: 3, entries: [] },
    { ...base, prevTerm: 1, entries: [] },
    { ...base, prevIndex: 1, entries: [] },
  ]
  a!.transport.send(sent)
  await eventually('all of them', () => b!.handler.messages.length === sent.length)
  const plain = b!.handler.messages.map((message) =>
    message.type === 'MsgApp'
      ? {
          ...message,
          entries: message.entries.map((e) => ({ ...e, data: Uint8Array.from(e.data) })),
        }
      : message,
  )
  expect(plain).toEqual(sent)
})

test('a handler is never called from inside send', async () => {
  const [a, b] = await startCluster(2)
  let sending = false
  let reentered = false
  for (const member of [a!, b!]) {
    const { handler, transport } = member
    const other = member === a ? b! : a!
    handler.onMessage = (message) => {
      handler.messages.push(message)
      reentered ||= sending
      if (handler.messages.length > 200) return
      sending = true
      transport.send([heartbeat({ from: member.id, to: other.id }, handler.messages.length)])
      sending = false
    }
  }
  a!.transport.send([heartbeat({ from: a!.id, to: b!.id }, 0)])
  await eventually('a hundred rounds', () => a!.handler.messages.length > 100)
  expect(reentered).toBe(false)
})

test('a message to a disconnected or unknown peer is dropped immediately', async () => {
  const a = await startMember({ number: 1 })
  a.transport.setPeers([{ id: memberId(2), name: 'n2', peerUrls: ['http://127.0.0.1:1'] }])
  a.transport.send([
    heartbeat({ from: a.id, to: memberId(2) }, 1),
    heartbeat({ from: a.id, to: memberId(3) }, 1),
  ])
  expect(a.drops).toEqual(['notConnected', 'notConnected'])
  const refused = {
    type: 'ForwardRefused',
    term: 1,
    origin: '00000000000000aa',
    sequences: [],
    reason: 'notLeader',
  } as const
  expect(a.transport.sendToNode(memberId(2), refused)).toBe(false)
})

test('a peer that stops reading fills its queue and no more; the others are not affected', async () => {
  const limits = { sendQueueBytes: 4 * 1024 * 1024, maxFrameBytes: 1024 * 1024 }
  const [a, c] = await startCluster(2, { limits })
  const b = await startAcceptor({ answer: welcome(identityOf(3)), reads: false })
  a!.transport.setPeers([addressOf(c!), { id: memberId(3), name: 'n3', peerUrls: [b.url] }])
  await eventually('the dial', () => b.sockets.length === 1)
  const append = {
    type: 'MsgApp',
    from: a!.id,
    term: 1,
    prevIndex: 0,
    prevTerm: 0,
    commit: 0,
  } as const
  const entries = entriesOf(1, 512 * 1024)
  for (let round = 0; round < 400 && !a!.drops.includes('queueFull'); round++) {
    a!.transport.send([{ ...append, to: memberId(3), entries }])
    await new Promise((resolve) => setImmediate(resolve))
  }
  expect(a!.drops).toContain('queueFull')
  const requests = [{ sequence: 1, data: new Uint8Array(600_000) }]
  const forward = { type: 'Forward', term: 1, origin: '00000000000000aa', requests } as const
  expect(a!.transport.sendToNode(memberId(3), forward)).toBe(false)
  a!.transport.send([heartbeat({ from: a!.id, to: c!.id }, 7)])
  await eventually('the other peer hears', () => c!.handler.messages.length === 1)
  await b.close()
})

test('the send queue also limits the number of frames', async () => {
  const [a, b] = await startCluster(2, { limits: { sendQueueCount: 10 } })
  const messages = Array.from({ length: 25 }, (_, i) => heartbeat({ from: a!.id, to: b!.id }, i))
  a!.transport.send(messages)
  expect(a!.drops).toEqual(Array.from({ length: 15 }, () => 'queueFull'))
  await eventually('those that fitted', () => b!.handler.messages.length === 10)
})

test('an oversized message is dropped and logged once (X5)', async () => {
  const [a, b] = await startCluster(2, { limits: { maxFrameBytes: 10_000 } })
  const append = {
    type: 'MsgApp',
    from: a!.id,
    to: b!.id,
    term: 1,
    prevIndex: 0,
    prevTerm: 0,
    commit: 0,
  } as const
  a!.transport.send([{ ...append, entries: entriesOf(1, 10_001) }])
  a!.transport.send([{ ...append, entries: entriesOf(1, 20_000) }])
  a!.transport.send([{ ...append, entries: entriesOf(1, 9000) }])
  await eventually('the small one', () => b!.handler.messages.length === 1)
  expect(a!.drops).toEqual(['tooLarge', 'tooLarge'])
  expect(a!.log.warnings.map((line) => line.message)).toEqual([
    'a message is larger than a frame may be and was dropped',
  ])
})

function hashOf(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex')
}
