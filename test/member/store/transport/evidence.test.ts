// Members exchange evidence about their disks in the handshake, and a rejected connection carries
// no messages.

import { expect, test } from 'vitest'
import {
  decodeEvidence,
  encodeEvidence,
  type Evidence,
} from '../../../../member/src/store/transport/evidence.ts'
import type { PeerIdentity } from '../../../../member/src/store/transport/options.ts'
import { eventually } from '../../../support/eventually.ts'
import { heartbeat, introduce, memberId, startMember } from './harness.ts'
import { identityOf, rawHello } from './raw-peer.ts'

const SEEN: Evidence = { directoryId: '00000000000000aa', term: 7, index: 41 }

test.each<Evidence>([
  SEEN,
  { term: 7, index: 0 },
  { directoryId: '00000000000000aa', term: 0, index: 0 },
])('evidence survives encoding and decoding: %j', (evidence) => {
  expect(decodeEvidence(encodeEvidence(evidence))).toEqual(evidence)
})

test.each([undefined, '', '- 1', '- -1 2', '- 1 2 3', 'AA 1 2', `- 1 ${'9'.repeat(16)}`])(
  'missing or malformed evidence decodes to undefined: %s',
  (text) => {
    expect(decodeEvidence(text)).toBeUndefined()
  },
)

test("dialler and acceptor receive each other's evidence before any message", async () => {
  const met: PeerIdentity[][] = [[], []]
  const start = (number: 1 | 2): ReturnType<typeof startMember> =>
    startMember({
      number,
      identity: { directoryId: `000000000000000${number}` },
      evidenceOf: (member) => ({ ...SEEN, index: Number.parseInt(member, 16) }),
      onContact: (peer) => met[number - 1]!.push(peer) > 0,
    })
  const [a, b] = [await start(1), await start(2)]
  introduce([a, b])
  await eventually('both connections', () => met.every((contacts) => contacts.length === 2))
  for (const peer of met[0]!) {
    expect(peer).toMatchObject({ directoryId: '0000000000000002', evidence: { ...SEEN, index: 1 } })
  }
  await eventually('up', () => a.handler.events.length > 0)
  expect(a.transport.peerStatus(b.id).directoryId).toBe('0000000000000002')
})

test('no message passes while one side rejects the contact', async () => {
  let isAdmitted = false
  let asked = 0
  const a = await startMember({
    number: 1,
    onContact: () => {
      asked++
      return isAdmitted
    },
  })
  const b = await startMember({ number: 2 })
  introduce([a, b])
  await eventually('several attempts', () => asked >= 4)
  b.transport.send([heartbeat({ from: b.id, to: a.id }, 1)])
  await eventually('several more', () => asked >= 8)
  expect([a.handler.events, a.handler.messages]).toEqual([[], []])
  isAdmitted = true
  await eventually('up', () => a.handler.events.length > 0)
})

test('a member of 0.1.0 sends no evidence and is accepted', async () => {
  const met: PeerIdentity[] = []
  const a = await startMember({ number: 1, onContact: (peer) => met.push(peer) > 0 })
  a.transport.setPeers([{ id: memberId(2), name: 'n2', peerUrls: [] }])
  const { status, head, socket } = await rawHello(a, identityOf(2))
  expect([status, head.includes('Raftbase-Evidence'), head.includes('Raftbase-Life')]).toEqual([
    101,
    false,
    false,
  ])
  await eventually('the contact', () => met.length === 1)
  expect(met[0]).not.toHaveProperty('life')
  expect(met[0]).not.toHaveProperty('evidence')
  socket.destroy()
})
