// Tests which messages cause their own write, between real transports on loopback.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { MsgAppResp } from '../../../../member/src/wire/raft-message.ts'
import { tcpNetwork } from '../../../../member/src/store/transport/socket.ts'
import { eventually } from '../../../support/eventually.ts'
import { startCluster } from './harness.ts'

type Answer = Pick<MsgAppResp, 'term' | 'index' | 'reject'>

const ACK: Answer = { term: 1, index: 7, reject: false }
const REFUSAL: Answer = { ...ACK, reject: true }

test.each<[string, readonly Answer[], readonly boolean[]]>([
  [
    'a repetition waits for the next message',
    [ACK, ACK, { ...ACK, index: 8 }],
    [true, false, true],
  ],
  ['a second repetition is sent immediately', [ACK, ACK, ACK], [true, false, true]],
  ['one of another term is not a repetition', [ACK, { ...ACK, term: 2 }], [true, true]],
  [
    'a rejection and its successor never wait',
    [ACK, REFUSAL, REFUSAL, ACK],
    [true, true, true, true],
  ],
])('among append responses, %s', async (_, answers, expected) => {
  const inner = tcpNetwork()
  const sockets: ReturnType<typeof inner.connect>[] = []
  const [a, b] = await startCluster(2, {
    limits: { keepAliveMs: 100_000, keepAliveTimeoutMs: 200_000 },
    network: { ...inner, connect: (url) => sockets[sockets.push(inner.connect(url)) - 1]! },
  })
  const written = () => sockets.reduce((sum, socket) => sum + socket.bytesWritten, 0)
  const hasLeft: boolean[] = []
  for (const answer of answers) {
    const before = written()
    const rest = { from: a!.id, to: b!.id, hintIndex: 0, hintTerm: 0 }
    a!.transport.send([{ type: 'MsgAppResp', ...rest, ...answer }])
    await nextTurn()
    hasLeft.push(written() > before)
  }
  expect(hasLeft).toEqual(expected)
  await eventually('all answers', () => b!.handler.messages.length === answers.length)
  expect(b!.handler.messages).toMatchObject(answers)
})
