// Tests the gRPC transport: which services exist, which protocols a port speaks, and the limits on
// messages, headers and pings.

import { once } from 'node:events'
import { connect, type ClientHttp2Session } from 'node:http2'
import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { bytes, refusalOf } from '../support/etcd-client.ts'
import type { GrpcCall } from '../support/grpc-client.ts'
import { ask } from '../support/http-client.ts'
import type { Served } from '../support/servers.ts'

const NOTHING = new Uint8Array(0)
const UNIMPLEMENTED = 12
/** The limit is 1.5 MiB for a request plus 0.5 MiB of overhead. */
const MESSAGE_BYTES_MAX = 2_097_152

const SERVED: Readonly<Record<string, string>> = {
  'etcdserverpb.KV': 'Range RangeStream Put DeleteRange Txn Compact',
  'etcdserverpb.Watch': 'Watch',
  'etcdserverpb.Lease': 'LeaseGrant LeaseRevoke LeaseKeepAlive LeaseTimeToLive LeaseLeases',
  'etcdserverpb.Cluster': 'MemberList',
  'etcdserverpb.Maintenance': 'Alarm Status Defragment Hash HashKV MoveLeader Snapshot Downgrade',
  'v3lockpb.Lock': 'Lock Unlock',
  'v3electionpb.Election': 'Campaign Proclaim Leader Observe Resign',
  'grpc.health.v1.Health': 'Check Watch',
}

/** Resolves to true if the ping was acknowledged. */
function ping(session: ClientHttp2Session): Promise<boolean> {
  return new Promise((resolve) => void session.ping((error) => resolve(!error)))
}

export function transportCases(served: Served): void {
  const open = (path: string, metadata = {}, request: Uint8Array = NOTHING): GrpcCall => {
    const call = served.client.grpc.open(path, metadata)
    onTestFinished(() => call.cancel())
    call.send(request)
    return call
  }
  /** Opens a separate connection, for tests that end it. */
  const session = (): ClientHttp2Session => {
    const opened = connect(served.urls[0]!)
    onTestFinished(() => opened.destroy())
    return opened.on('error', () => undefined)
  }

  test('every method of every service is implemented', async () => {
    const paths = Object.entries(SERVED).flatMap(([service, methods]) =>
      methods.split(' ').map((method) => `/${service}/${method}`),
    )
    // An empty request is refused, succeeds or waits. Each of these shows that the method exists.
    const calls = paths.map((path) => ({ path, call: open(path) }))
    for (const { call } of calls) call.halfClose()
    await eventually('answers to short calls', () => {
      const waiting = calls.filter(({ call }) => !call.ending && call.received.length === 0)
      return (
        waiting.every(({ path }) => /Watch|Observe|Lock\/Lock|Campaign/.test(path)) || undefined
      )
    })
    const missing = calls.filter(({ call }) => call.ending?.code === UNIMPLEMENTED)
    expect(missing.map(({ path }) => path)).toEqual([])
  })

  test('unknown methods and services are unimplemented, including reflection', async () => {
    const refusals = [
      ['/etcdserverpb.KV/Nothing', 'unknown method Nothing for service etcdserverpb.KV'],
      ['/etcdserverpb.Nothing/Range', 'unknown service etcdserverpb.Nothing'],
      ['/etcdserverpb.Lock/Lock', 'unknown service etcdserverpb.Lock'],
      [
        '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
        'unknown service grpc.reflection.v1.ServerReflection',
      ],
    ] as const
    for (const [path, message] of refusals) {
      expect(await open(path).ended()).toEqual({ code: UNIMPLEMENTED, message })
    }
  })

  test('the server as a whole is healthy, and no other service is known', async () => {
    const check = '/grpc.health.v1.Health/Check'
    const watch = '/grpc.health.v1.Health/Watch'
    const unknown = Buffer.concat([Buffer.of(10, 1), bytes('x')])
    const { grpc } = served.client
    expect(await grpc.ask(check, NOTHING)).toMatchObject({ code: 0, bytes: Uint8Array.of(8, 1) })
    expect(await grpc.ask(check, unknown)).toMatchObject({ code: 5, message: 'unknown service' })
    const calls = [open(watch), open(watch, {}, unknown)]
    for (const call of calls) call.halfClose()
    expect(await calls[0]!.next()).toEqual(Uint8Array.of(8, 1))
    expect(await calls[1]!.next()).toEqual(Uint8Array.of(8, 3))
    expect(calls.map(({ ending }) => ending)).toEqual([undefined, undefined])
  })

  test('without TLS only gRPC is spoken over HTTP/2', async () => {
    const stream = session().request({ ':path': '/version' })
    const [headers] = (await once(stream, 'response')) as [Record<string, string>]
    expect(headers).toMatchObject({
      ':status': 415,
      'grpc-status': '3',
      'grpc-message': 'invalid gRPC request content-type ""',
    })
  })

  test('an h2c upgrade request is ignored', async () => {
    const headers = {
      connection: 'Upgrade, HTTP2-Settings',
      upgrade: 'h2c',
      'http2-settings': 'AAMAAABkAAQAAP__',
    }
    const { status, body } = await ask(`${served.urls[0]}/version`, { headers })
    expect([status, body]).toEqual([200, expect.stringContaining('etcdserver')])
  })

  test('a message one byte above the limit is refused before it is decoded', async () => {
    const { grpc } = served.client
    const put = '/etcdserverpb.KV/Put'
    // The message has a key, and a value that fills the rest.
    const head = Buffer.from('0a016112f9ff7f', 'hex')
    const message = Buffer.concat([head, Buffer.alloc(MESSAGE_BYTES_MAX - head.length)])
    expect(await grpc.ask(put, message)).toMatchObject({
      code: 3,
      message: 'etcdserver: request is too large',
    })
    const more = `grpc: received message larger than max (${MESSAGE_BYTES_MAX + 1} vs. ${MESSAGE_BYTES_MAX})`
    expect(await grpc.ask(put, Buffer.alloc(MESSAGE_BYTES_MAX + 1))).toMatchObject({
      code: 8,
      message: more,
    })
  })

  test('client-api-version must be valid text', async () => {
    for (const [version, outcome] of [
      ['3.6', 'accepted'],
      ['\xff\xfe', '3 etcdserver: invalid client api version'],
    ] as const) {
      const range = served.client.range({ key: 'a' }, { 'client-api-version': version })
      expect(await refusalOf(range)).toBe(outcome)
    }
    const watch = open('/etcdserverpb.Watch/Watch', { 'client-api-version': '\xff' })
    expect(await watch.ended()).toEqual({
      code: 3,
      message: 'etcdserver: invalid client api version',
    })
  })

  test('pings are acknowledged, and a client that only pings gets GOAWAY', async () => {
    const busy = session()
    await once(busy, 'connect')
    const stream = busy.request({
      ':method': 'POST',
      ':path': '/etcdserverpb.Watch/Watch',
      'content-type': 'application/grpc',
      te: 'trailers',
    })
    stream.on('error', () => undefined)
    expect(await ping(busy)).toBe(true)
    const idle = session()
    await once(idle, 'connect')
    const farewells: unknown[] = []
    idle.on('goaway', (code: number, _last: number, data?: Buffer) => {
      farewells.push([code, data?.toString()])
    })
    for (let i = 0; i < 200 && farewells.length === 0 && !idle.closed; i++) await ping(idle)
    expect(farewells[0]).toEqual([11, 'too_many_pings'])
  })
}
