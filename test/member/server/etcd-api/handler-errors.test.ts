// A bug in the handler of an etcd API call fails only that call, on both HTTP/2 implementations.

import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import type { Accept, CallHandler } from '../../../../member/src/net/grpc/connection.ts'
import { NodeConnection } from '../../../../member/src/net/grpc/node-http2.ts'
import { OwnConnection } from '../../../../member/src/net/grpc/own-http2.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { GrpcClient } from '../../../system/etcd-api/support/grpc-client.ts'

const PATH = '/test/Call'
const limits = {
  messageBytesMax: 1000,
  budget: new ByteBudget(),
  callsMax: 4,
  headerBytesMax: 8192,
  idleChecksMax: 2,
}

interface Options {
  readonly accept: Accept
  readonly log: { error(fields: { readonly err?: unknown }): void; debug(): void }
}

const KINDS: Readonly<Record<string, (socket: Socket, options: Options) => unknown>> = {
  'Node.js': (socket, options) =>
    new NodeConnection(socket, { limits, servePlain() {}, onClose() {}, ...options }),
  raftbase: (socket, options) =>
    new OwnConnection(socket, { limits, servePlain() {}, onClose() {}, ...options }),
}

const CASES = Object.keys(KINDS).flatMap((kind) =>
  (['message', 'halfClosed', 'closed'] as const).map((name) => ({ kind, name })),
)

test.each(CASES)(
  'on HTTP/2 of $kind, an error in `$name` is logged and ends only its own call',
  async ({ kind, name }) => {
    const bug = new Error('a bug')
    const errors: unknown[] = []
    let calls = 0
    const accept = (): CallHandler => ({
      needsMessage: false,
      message() {},
      halfClosed() {},
      ready() {},
      closed() {},
      [name]() {
        if (++calls === 1) throw bug
      },
    })
    const log = {
      error: ({ err }: { readonly err?: unknown }) => void errors.push(err),
      debug() {},
    }
    const server = createServer((socket) => {
      socket.on('error', () => undefined)
      KINDS[kind]!(socket, { accept, log })
    })
    await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => void server.close())
    const client = new GrpcClient(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    onTestFinished(() => client.close())
    await once(client.session, 'remoteSettings')
    const [first, second] = [client.open(PATH), client.open(PATH)]
    first.send(Uint8Array.of(1))
    if (name === 'closed') first.stream.close()
    else first.stream.end()
    await expect.poll(() => errors).toEqual([bug])
    await expect.poll(() => first.ending?.code).toBe(name === 'closed' ? -1 : 13)
    second.send(Uint8Array.of(2))
    await new Promise<void>((resolve) => void client.session.ping(() => resolve()))
    expect(second.ending).toBeUndefined()
  },
)
