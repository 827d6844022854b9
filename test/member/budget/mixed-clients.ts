// A seeded mix of clients that never read, beside clients that do, against a real member with the
// smallest budget and a capped heap.

import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { expect, onTestFinished } from 'vitest'
import { SeededPrng } from '../../../lib/prng.ts'
import { encodeRangeRequest, newRangeRequest } from '../../../member/src/wire/kv.gen.ts'
import { bytes, EtcdClient } from '../../etcd-api/support/etcd-client.ts'
import { eventually } from '../../support/eventually.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'

const MIB = 2 ** 20
/** JSON writes each of these bytes as six, so a list of three values exceeds the budget. */
export const VALUE = new Uint8Array(1_200_000).fill(1)
const KEYS = ['a', 'b', 'c']
const PEAK_MIB_MAX = 500

export async function startSmallMember(http2: string) {
  const flags = [`-client-memory-bytes=${16 * MIB}`, `-client-http2=${http2}`]
  const cluster = await ProcessCluster.create(1, flags)
  onTestFinished(() => cluster.destroy())
  cluster.nodeFlags = [...cluster.nodeFlags, '--max-old-space-size=192']
  cluster.startAll()
  await cluster.agreedLeader()
  const member = cluster.members[0]!
  const client = etcdClient(member)
  for (const key of KEYS) await client.put({ key, value: VALUE })
  return { member, client }
}

export async function budgetMetric({ api }: MemberProcess, name: string): Promise<number> {
  const text = await (await fetch(`${api}/metrics`)).text()
  return Number(new RegExp(`^raftbase_budget_${name} (.*)`, 'm').exec(text)![1])
}

export function times<T>(count: number, make: (i: number) => T): T[] {
  return Array.from({ length: count }, (_, i) => make(i))
}

function etcdClient({ clientPort }: MemberProcess): EtcdClient {
  const client = new EtcdClient(`http://127.0.0.1:${clientPort}`)
  onTestFinished(() => client.close())
  return client
}

function unreadHttp(port: number, path: string, json?: object): () => void {
  const body = json === undefined ? '' : JSON.stringify(json)
  const head = `${body === '' ? 'GET' : 'POST'} ${path} HTTP/1.1\r\nhost: x\r\n`
  const socket = connect(port, '127.0.0.1').pause()
  // The member resets this connection.
  socket.on('error', () => undefined)
  socket.write(`${head}content-length: ${body.length}\r\n\r\n${body}`.repeat(40))
  return () => void socket.destroy()
}

function unreadGrpc(member: MemberProcess, method: 'Range' | 'RangeStream' | 'Watch'): () => void {
  const client = etcdClient(member)
  client.grpc.session.settings({ initialWindowSize: 1000 })
  for (let i = 1; i <= 300; i++) {
    if (method === 'Watch') {
      const watch = client.watch()
      watch.call.stream.pause()
      watch.create({ key: 'a', watchId: BigInt(i), startRevision: 1n })
    } else {
      const call = client.grpc.open(`/etcdserverpb.KV/${method}`)
      call.stream.pause()
      call.send(encodeRangeRequest(newRangeRequest({ key: bytes('a'), rangeEnd: bytes('z') })))
    }
  }
  return () => client.close()
}

/** Each starts a client that never reads, and returns what ends it. */
const STALLED_CLIENTS: readonly ((member: MemberProcess) => () => void)[] = [
  (member) => unreadGrpc(member, 'Range'),
  (member) => unreadGrpc(member, 'RangeStream'),
  (member) => unreadGrpc(member, 'Watch'),
  ({ apiPort }) => unreadHttp(apiPort, '/v1/kv'),
  ({ apiPort }) => unreadHttp(apiPort, '/v1/kv/a'),
  ({ apiPort }) => unreadHttp(apiPort, '/v1/watch?since=1'),
  ({ apiPort }) => unreadHttp(apiPort, '/console/key-editor.js'),
  ({ clientPort }) => unreadHttp(clientPort, '/metrics'),
  ({ clientPort }) => unreadHttp(clientPort, '/v3/kv/range', { key: btoa('a') }),
  ({ clientPort }) => unreadHttp(clientPort, '/v3/watch', { create_request: { key: btoa('a') } }),
]

export async function expectMixWithinBudget(options: {
  seed: number
  http2: string
  extraCount: number
}): Promise<void> {
  const prng = new SeededPrng(options.seed)
  const { member, client } = await startSmallMember(options.http2)
  const [small, large] = [etcdClient(member).watch(), etcdClient(member).watch()]
  small.create({ key: 'small' })
  large.create({ key: 'a' })
  await Promise.all([small.next(), large.next()])
  const extra = times(options.extraCount, () => STALLED_CLIENTS[prng.next(STALLED_CLIENTS.length)]!)
  const starts = [...STALLED_CLIENTS, ...extra]
  const ends: (() => void)[] = []
  while (starts.length > 0) {
    ends.push(starts.splice(prng.next(starts.length), 1)[0]!(member))
    const { header } = await client.put({ key: 'small', value: 'v' })
    expect((await small.next()).events).toMatchObject([{ kv: { modRevision: header!.revision } }])
    expect(await (await fetch(`${member.api}/v1/kv/small`)).text()).toBe('v')
  }
  // These events fit into the client's window, so their reader never counts as stalled.
  const value = VALUE.subarray(0, 20_000)
  for (let i = 0; i < 3; i++) await client.put({ key: 'a', value })
  const versions: number[] = []
  while (versions.length < 3)
    versions.push(...(await large.next()).events.map(({ kv }) => kv!.version))
  expect(versions).toEqual([2, 3, 4])
  await eventually(() => member.output.includes('slow client disconnected'))
  expect(await budgetMetric(member, 'closed_connections_total')).toBeGreaterThan(0)

  for (const end of ends) end()
  for (const { call } of [small, large]) call.cancel()
  for (const kind of ['request', 'watcher', 'answer']) {
    await expect.poll(() => budgetMetric(member, `${kind}_bytes`), { message: kind }).toBe(0)
  }
  const list = (await (await fetch(`${member.api}/v1/kv`)).json()) as { keys: unknown[] }
  expect(list.keys).toHaveLength(KEYS.length + 1)
  expect(member.output).not.toMatch(/(call|request) failed|Warning/)
  expectBoundedPeak(member)
}

export function expectBoundedPeak({ child }: MemberProcess): void {
  if (process.platform !== 'linux') return
  const [, peakKib] = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child!.pid}/status`, 'utf8'))!
  expect(Number(peakKib) / 1024).toBeLessThan(PEAK_MIB_MAX)
}
