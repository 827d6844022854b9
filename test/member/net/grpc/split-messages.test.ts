// A message whose later part looks like a message of its own is still one message, on both kinds of HTTP/2.

import { expect, test } from 'vitest'
import type { Accept } from '../../../../member/src/net/grpc/connection.ts'
import { NodeConnection } from '../../../../member/src/net/grpc/node-http2.ts'
import { prefixed } from '../../../../member/src/net/grpc/on-the-wire.ts'
import { OwnConnection } from '../../../../member/src/net/grpc/own-http2.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { encodeLiterals } from '../../../../member/src/net/http2/hpack.ts'
import {
  DATA,
  END_HEADERS,
  frame,
  FrameClient,
  HEADERS,
  PREFACE,
  REQUEST,
} from '../../../support/http2-frames.ts'

test.each([
  ['Node.js', NodeConnection],
  ['raftbase', OwnConnection],
])('on HTTP/2 of %s a message is reassembled wherever it is split', async (_, Connection) => {
  const client = new FrameClient()
  const heard: string[] = []
  const accept: Accept = () => ({
    needsMessage: false,
    message: (bytes) => void heard.push(Buffer.from(bytes).toString('hex')),
    halfClosed() {},
    ready() {},
    closed() {},
  })
  const bounds = { messageBytesMax: 100, callsMax: 20, headerBytesMax: 8192, idleChecksMax: 2 }
  const connection = new Connection(client.server, {
    accept,
    limits: { ...bounds, budget: new ByteBudget() },
    log: { error() {}, debug() {} },
    servePlain() {},
    onClose() {},
  })
  await client.exchange(PREFACE)
  const inner = Buffer.from(prefixed(Buffer.alloc(6, 7)))
  const whole = prefixed(Buffer.concat([Buffer.alloc(5), inner]))
  const head = Buffer.concat([
    REQUEST,
    encodeLiterals([
      [':authority', 'member'],
      ['content-type', 'application/grpc'],
    ]),
  ])
  for (let cut = 1; cut < whole.length; cut++) {
    const id = 2 * cut - 1
    await client.exchange(frame(HEADERS, END_HEADERS, id, head))
    for (const part of [whole.subarray(0, cut), whole.subarray(cut), whole]) {
      await client.exchange(frame(DATA, 0, id, part))
    }
    expect(heard.splice(0)).toEqual([inner.toString('hex'), inner.toString('hex')])
  }
  connection.cut()
})
