// Fuzzes etcd's services with corrupted requests, as protobuf and as JSON over HTTP. Each is
// decoded or refused as a client error, and leaks nothing.

import { describe, expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { createClientServer } from '../../../../member/src/server/client-url/client-listener.ts'
import { fromJson } from '../../../../member/src/server/client-url/json-messages.ts'
import { Pages } from '../../../../member/src/server/client-url/pages.ts'
import type { Call, CallHandler } from '../../../../member/src/net/grpc/connection.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { OK } from '../../../../member/src/net/grpc/status.ts'
import * as election from '../../../../member/src/wire/election.gen.ts'
import * as kv from '../../../../member/src/wire/kv.gen.ts'
import * as lease from '../../../../member/src/wire/lease.gen.ts'
import * as lock from '../../../../member/src/wire/lock.gen.ts'
import { isMalformed } from '../../../../member/src/wire/reader.ts'
import * as watch from '../../../../member/src/wire/watch.gen.ts'
import { MemoryMemberNode } from '../../../support/memory-member-node.ts'
import { randomMessage } from '../../../support/random-message.ts'
import { RawClient } from '../rest/support.ts'
import { listenOnLoopback } from '../../net/listener/support.ts'
import { CHOSEN_SEED } from '../../../support/seeds.ts'

const SEED = CHOSEN_SEED ?? 23

const DECODERS = Object.entries({
  etcdserverpb: { ...kv, ...lease, ...watch },
  v3lockpb: lock,
  v3electionpb: election,
}).flatMap(([scope, codecs]) =>
  Object.entries(codecs).flatMap(([name, decode]) => {
    const request = /^decode(.*Request)$/.exec(name)?.[1]
    if (request === undefined) return []
    return [{ type: `${scope}.${request}`, decode: decode as (bytes: Uint8Array) => unknown }]
  }),
)

describe('protobuf', () => {
  test.each(DECODERS)(
    'a corrupted $type is decoded or reported as malformed',
    ({ type, decode }) => {
      const prng = new SeededPrng(SEED)
      let read = 0
      for (let round = 0; round < 500; round++) {
        const bytes = fromJson(type, JSON.stringify(randomMessage(prng, type, 3)))
        const sent = bytes.slice(0, prng.next(3) === 0 ? prng.next(bytes.length + 1) : bytes.length)
        for (let flips = prng.next(4); flips > 0 && sent.length > 0; flips--) {
          sent[prng.next(sent.length)]! ^= 1 << prng.next(8)
        }
        try {
          decode(sent)
          read++
        } catch (error) {
          if (!isMalformed(error)) throw error
        }
      }
      // The input is close enough to real requests that some of it decodes.
      expect(read).toBeGreaterThan(50)
    },
  )
})

test('JSON over HTTP succeeds or gets a client error, however it is corrupted and split', async () => {
  const prng = new SeededPrng(SEED)
  const errors: unknown[] = []
  const open = new Set<Call>()
  const accept = (call: Call): CallHandler => {
    open.add(call)
    return {
      needsMessage: false,
      message() {},
      halfClosed: () => call.end(OK, new Uint8Array(5)),
      ready() {},
      closed: () => void open.delete(call),
    }
  }
  const service = createClientServer({
    hasGateway: true,
    node: new MemoryMemberNode(),
    grpc: {
      serve: (socket) => void socket.destroy(),
      accept,
      messageBytesMax: 4096,
      budget: new ByteBudget(),
      isAuthEnabled: false,
    },
    pages: new Pages({ corsOrigins: [], hostWhitelist: ['*'], advertiseClientUrls: [] }),
    metrics: { render: async () => '' },
    variables: () => ({}),
    log: { error: ({ err }: { err: unknown }) => void errors.push(err) } as never,
    apiUrls: [],
    healthTimeoutMs: 50,
  })
  const { port } = await listenOnLoopback(service)
  const statuses = new Set<string>()
  const paths = { txn: 'TxnRequest', put: 'PutRequest', range: 'RangeRequest' }
  for (let round = 0; round < 300; round++) {
    const [path, type] = Object.entries(paths)[prng.next(3)]!
    const text = JSON.stringify(randomMessage(prng, `etcdserverpb.${type}`, 3))
    const at = prng.next(text.length)
    const damage = '{}[]",:0n\0\xff'[prng.next(11)]! + 'x'.repeat(prng.next(20) === 0 ? 9000 : 0)
    const body = text.slice(0, at) + damage + text.slice(at + prng.next(3))
    const head = `POST /v3/kv/${path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n`
    const cut = prng.next(body.length)
    const client = new RawClient(port).send(head + body.slice(0, cut))
    if (prng.next(8) === 0) {
      client.socket.destroy()
      continue
    }
    const [, status] =
      /^HTTP\/1.1 (\d+)/.exec(await client.send(body.slice(cut)).untilClosed()) ?? []
    statuses.add(status ?? 'none')
  }
  expect([SEED, errors]).toEqual([SEED, []])
  expect([...statuses].toSorted()).toEqual(['200', '400', '429'])
  await expect.poll(() => open.size).toBe(0)
})
