// A seeded mix of clients that never read, beside clients that do, against a real member with the
// smallest budget. test/system/faults/client-memory.nightly.test.ts runs it under a real memory limit.

import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { expect, onTestFinished } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { encodeRangeRequest, newRangeRequest } from '../../../../member/src/wire/kv.gen.ts'
import { bytes, EtcdClient } from '../../../system/etcd-api/support/etcd-client.ts'
import { eventually } from '../../../support/eventually.ts'
import { type MemberProcess, ProcessCluster } from '../../../support/process-cluster.ts'
import { get } from '../../../support/secure-member.ts'

const MIB = 2 ** 20
/** JSON writes each of these bytes as six, so a list of three values exceeds the budget. */
export const VALUE = new Uint8Array(1_200_000).fill(1)
const KEYS = ['a', 'b', 'c']
const PEAK_MIB_MAX = 400

/** A member, with the CA and the token that its clients need, if any. */
export interface Target {
  readonly member: MemberProcess
  readonly ca?: string
  readonly headers?: { readonly authorization: string }
}

export async function startSmallMember(http2: string) {
  const flags = [`-client-memory-bytes=${16 * MIB}`, `-client-http2=${http2}`]
  const cluster = await ProcessCluster.create(1, flags)
  onTestFinished(() => cluster.destroy())
  cluster.nodeFlags = [...cluster.nodeFlags, '--max-old-space-size=192']
  cluster.startAll()
  await cluster.agreedLeader()
  const member = cluster.members[0]!
  return { member, client: await putLargeValues({ member }) }
}

export async function putLargeValues(target: Target): Promise<EtcdClient> {
  const client = etcdClient(target)
  for (const key of KEYS) await client.put({ key, value: VALUE }, target.headers)
  return client
}

function urlOf({ ca }: Target, port: number): string {
  return `${ca === undefined ? 'http' : 'https'}://127.0.0.1:${port}`
}

async function restText(target: Target, path: string): Promise<string> {
  const { member, ca, headers } = target
  const { status, body } = await get(urlOf(target, member.apiPort) + path, { ca, headers })
  expect([path, status]).toEqual([path, 200])
  return body
}

export async function budgetMetric(target: Target, name: string): Promise<number> {
  const text = await restText(target, '/metrics')
  return Number(new RegExp(`^raftbase_budget_${name} (.*)`, 'm').exec(text)![1])
}

export function times<T>(count: number, make: (i: number) => T): T[] {
  return Array.from({ length: count }, (_, i) => make(i))
}

export function etcdClient(target: Target): EtcdClient {
  const client = new EtcdClient(urlOf(target, target.member.clientPort), { ca: target.ca })
  onTestFinished(() => client.close())
  return client
}

function unreadHttp({ member, ca, headers }: Target, path: string, json?: object): () => void {
  const port = /^\/(v3|metrics)/.test(path) ? member.clientPort : member.apiPort
  const login = headers === undefined ? '' : `authorization: ${headers.authorization}\r\n`
  const body = json === undefined ? '' : JSON.stringify(json)
  const head = `${body === '' ? 'GET' : 'POST'} ${path} HTTP/1.1\r\nhost: x\r\n${login}`
  const host = '127.0.0.1'
  const socket = (ca === undefined ? connect(port, host) : connectTls({ port, host, ca })).pause()
  // The member resets this connection.
  socket.on('error', () => undefined)
  socket.write(`${head}content-length: ${body.length}\r\n\r\n${body}`.repeat(40))
  return () => void socket.destroy()
}

function unreadGrpc(target: Target, method: 'Range' | 'RangeStream' | 'Watch'): () => void {
  const client = etcdClient(target)
  client.grpc.session.settings({ initialWindowSize: 1000 })
  for (let i = 1; i <= 300; i++) {
    if (method === 'Watch') {
      const watch = client.watch(target.headers)
      watch.call.stream.pause()
      watch.create({ key: 'a', watchId: BigInt(i), startRevision: 1n })
    } else {
      const call = client.grpc.open(`/etcdserverpb.KV/${method}`, target.headers)
      call.stream.pause()
      call.send(encodeRangeRequest(newRangeRequest({ key: bytes('a'), rangeEnd: bytes('z') })))
    }
  }
  return () => client.close()
}

/** Opens calls with long headers that never send a message. */
function idleCalls(target: Target): () => void {
  const client = etcdClient(target)
  times(400, () => client.keepAlive({ ...target.headers, padding: 'x'.repeat(16_000) }))
  return () => client.close()
}

/** Each function starts a client that never reads, and returns a function that closes it. */
const STALLED_CLIENTS: readonly ((target: Target) => () => void)[] = [
  idleCalls,
  (target) => unreadGrpc(target, 'Range'),
  (target) => unreadGrpc(target, 'RangeStream'),
  (target) => unreadGrpc(target, 'Watch'),
  (target) => unreadHttp(target, '/v1/kv'),
  (target) => unreadHttp(target, '/v1/kv/a'),
  (target) => unreadHttp(target, '/v1/watch?since=1'),
  (target) => unreadHttp(target, '/console/key-editor.js'),
  (target) => unreadHttp(target, '/metrics'),
  (target) => unreadHttp(target, '/v3/kv/range', { key: btoa('a') }),
  (target) => unreadHttp(target, '/v3/watch', { create_request: { key: btoa('a') } }),
]

export async function expectMixWithinBudget(
  target: Target,
  options: {
    seed: number
    extraCount: number
  },
): Promise<void> {
  const prng = new SeededPrng(options.seed)
  const { member, headers } = target
  const client = etcdClient(target)
  const [small, large] = [etcdClient(target).watch(headers), etcdClient(target).watch(headers)]
  small.create({ key: 'small' })
  large.create({ key: 'a' })
  await Promise.all([small.next(), large.next()])
  const extra = times(options.extraCount, () => STALLED_CLIENTS[prng.next(STALLED_CLIENTS.length)]!)
  const starts = [...STALLED_CLIENTS, ...extra]
  const ends: (() => void)[] = []
  while (starts.length > 0) {
    ends.push(starts.splice(prng.next(starts.length), 1)[0]!(target))
    const { header } = await client.put({ key: 'small', value: 'v' }, headers)
    expect((await small.next()).events).toMatchObject([{ kv: { modRevision: header!.revision } }])
    expect(await restText(target, '/v1/kv/small')).toBe('v')
    await restText(target, '/readyz')
  }
  // These events fit into the client's window, so their reader never counts as stalled.
  const value = VALUE.subarray(0, 20_000)
  for (let i = 0; i < 3; i++) await client.put({ key: 'a', value }, headers)
  const versions: number[] = []
  while (versions.length < 3)
    versions.push(...(await large.next()).events.map(({ kv }) => kv!.version))
  expect(versions).toEqual([2, 3, 4])
  await eventually(() => member.output.includes('slow client disconnected'))
  expect(await budgetMetric(target, 'closed_connections_total')).toBeGreaterThan(0)
  expect(await budgetMetric(target, 'call_bytes')).toBeLessThan(8.1 * MIB)
  await expect.poll(() => budgetMetric(target, 'refused_requests_total')).toBeGreaterThan(0)

  for (const end of ends) end()
  for (const { call } of [small, large]) call.cancel()
  for (const kind of ['call', 'request', 'watcher', 'answer']) {
    await expect.poll(() => budgetMetric(target, `${kind}_bytes`), { message: kind }).toBe(0)
  }
  const list = JSON.parse(await restText(target, '/v1/kv?limit=4')) as { keys: unknown[] }
  expect(list.keys).toHaveLength(KEYS.length + 1)
  expect(member.output).not.toMatch(/(call|request) failed|Warning/)
  expectBoundedPeak(member)
}

export function expectBoundedPeak({ child }: MemberProcess): void {
  if (process.platform !== 'linux') return
  const [, peakKib] = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child!.pid}/status`, 'utf8'))!
  expect(Number(peakKib) / 1024).toBeLessThan(PEAK_MIB_MAX)
}
