// Tests how a JSON call ends once its response has begun, and how the options of probes combine.

import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { serveEndpoint } from '../../../../member/src/server/client-url/endpoints.ts'
import { serveJson } from '../../../../member/src/server/client-url/json-call.ts'
import { routeOf } from '../../../../member/src/server/client-url/json-routes.ts'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { NO_LEADER } from '../../../../member/src/server/etcd-api/error-map.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { MemoryMemberNode } from '../../../support/memory-member-node.ts'

function begin(path: string) {
  const [body, response] = [new PassThrough(), new PassThrough()]
  const heard: string[] = []
  const statuses: number[] = []
  const calls: Call[] = []
  const handler = {
    needsMessage: false,
    message: (bytes: Uint8Array) => void heard.push(`${bytes.length}`),
    halfClosed: () => void heard.push('end'),
    ready() {},
    closed() {},
  }
  const exchange = {
    headers: {},
    body,
    response,
    begin: (code: number) => void statuses.push(code),
  }
  serveJson(exchange, routeOf({ method: 'POST', path })!, {
    accept: (call) => (calls.push(call), handler),
    messageBytesMax: 1000,
    budget: new ByteBudget(),
    log: { error() {} },
  })
  return { body, response, heard, statuses, call: calls[0]! }
}

test('a large response that fails is aborted, so it never looks complete', () => {
  const { response, call } = begin('/v3/kv/range')
  call.sendPiece!(new Uint8Array(5))
  call.end(NO_LEADER)
  expect([response.destroyed, response.writableEnded]).toEqual([true, false])
})

test('a stream that fails reports the error on a line of its own', async () => {
  const { response, call, statuses } = begin('/v3/watch')
  call.send(new Uint8Array(5))
  call.end(NO_LEADER)
  const lines = '{"result":{}}\n{"error":{"code":14,"message":"etcdserver: no leader"}}\n'
  expect([statuses, (await response.toArray()).join('')]).toEqual([[200], lines])
})

test('a stream accepts requests whose total size far exceeds the limit for one', () => {
  const { body, heard, statuses } = begin('/v3/lease/keepalive')
  for (let i = 0; i < 500; i++)
    for (const part of ['{"ID"', ':7}\n']) body.emit('data', Buffer.from(part))
  body.emit('end')
  expect([heard.length, new Set(heard), statuses]).toEqual([501, new Set(['2', 'end']), []])
})

test.each([
  ['/health', 'exclude=NOSPACE', 'ALARM CORRUPT'],
  ['/health', 'exclude=CORRUPT&serializable=true', 'ALARM NOSPACE'],
  ['/health', 'exclude=CORRUPT&exclude=NOSPACE', 'RANGE ERROR'],
  ['/health', 'exclude=CORRUPT&exclude=NOSPACE&serializable=true', '"true"'],
  ['/readyz', 'exclude=data_corruption', '[-]linearizable_read'],
  ['/readyz', 'exclude=data_corruption&exclude=linearizable_read', 'ok'],
])('with both alarms and no reads confirmed, %s?%s reports %s', async (path, query, said) => {
  const node = new MemoryMemberNode()
  const status = node.status()
  node.status = () => ({ ...status, alarms: ['NOSPACE', 'CORRUPT'] })
  node.mode = 'overloaded'
  const options = {
    node,
    metrics: { render: async () => '' },
    variables: () => ({}),
    healthTimeoutMs: 1,
  }
  const response = await serveEndpoint({ method: 'GET', path, query }, options)
  const code = ['"true"', 'ok'].includes(said) ? 200 : 503
  expect(response).toMatchObject({ status: code, body: expect.stringContaining(said) })
})
