// A member with default settings and a nearly full store, under a real memory limit of 256 MiB,
// survives clients that never read and responses that are as large as its store.

import { connect, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { connect as connectTls, createSecureContext } from 'node:tls'
import { expect, onTestFinished, test, vi } from 'vitest'
import * as auth from '../../../member/src/wire/auth.gen.ts'
import {
  budgetMetric,
  etcdClient,
  expectBoundedPeak,
  expectMixWithinBudget,
  putLargeValues,
  type Target,
  times,
  VALUE,
} from '../../member/net/budget/mixed-clients.ts'
import { eventually } from '../../support/eventually.ts'
import { CONTINUATION, frame, HEADERS, PREFACE } from '../../support/http2-frames.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { ca, certificateFlags } from '../../support/secure-member.ts'
import { ROOT_LOGIN, UserAdmin } from '../../support/user-admin.ts'
import { createMemoryCgroup } from './support/memory-cgroup.ts'

vi.setConfig({ testTimeout: 180_000 })

/** With the large values, these fill nine tenths of the default quota. */
const FILLER_COUNT = 190
const FILLER = VALUE.subarray(0, 100_000)

async function startFilled(flags: readonly string[] = [], fillerCount = FILLER_COUNT) {
  const cluster = await ProcessCluster.create(1, flags)
  const group = createMemoryCgroup(256 * 2 ** 20)
  onTestFinished(async () => {
    await cluster.destroy()
    group.remove()
  })
  const member = cluster.members[0]!
  member.launcher = group.launcher
  cluster.startAll()
  await cluster.agreedLeader()
  const client = await putLargeValues({ member })
  for (let i = 0; i < fillerCount; i++) await client.put({ key: `x${i}`, value: FILLER })
  return { cluster, member, client, group }
}

async function restartWithUsersAndTls(cluster: ProcessCluster): Promise<Target> {
  const member = cluster.members[0]!
  const admin = new UserAdmin(`http://127.0.0.1:${member.clientPort}`)
  await admin.addRoot()
  await admin.turn('on')
  await cluster.kill(member)
  member.output = ''
  cluster.start(member, [
    ...cluster.flags(member).map((flag) => flag.replace('-client-url=http', '$&s')),
    ...certificateFlags(cluster).filter((flag) => /^-(cert|key)-file/.test(flag)),
  ])
  const target = { member, ca: ca.certificate }
  const login = auth.encodeAuthenticateRequest({ name: 'root', password: ROOT_LOGIN.password })
  // The login fails until the member has started.
  const tryLogin = () =>
    etcdClient(target)
      .ask('etcdserverpb.Auth/Authenticate', login)
      .catch(() => undefined)
  const reply = await eventually('a login', tryLogin, { explain: () => member.output })
  return { ...target, headers: { authorization: auth.decodeAuthenticateResponse(reply).token } }
}

test.each([
  { seed: 4, http2: 'own', isSecure: false },
  { seed: 5, http2: 'own', isSecure: true },
  { seed: 6, http2: 'node', isSecure: true },
])('clients that never read do not end the member: %o', async ({ seed, http2, isSecure }) => {
  const { cluster, member } = await startFilled([`-client-http2=${http2}`])
  const target = isSecure ? await restartWithUsersAndTls(cluster) : { member }
  await expectMixWithinBudget(target, { seed, extraCount: 30 })
})

test('all watchers of previous values get the deletion of the whole store', async () => {
  const { member, client } = await startFilled()
  const range = { key: 'a', rangeEnd: 'z' }
  const watches = times(4, () => etcdClient({ member }).watch())
  for (const watch of watches) {
    watch.create({ ...range, prevKv: true })
    await watch.next()
  }
  const create = { key: btoa('a'), range_end: btoa('z'), prev_kv: true }
  const { body } = await fetch(`http://127.0.0.1:${member.clientPort}/v3/watch`, {
    method: 'POST',
    body: JSON.stringify({ create_request: create }),
  })
  const input = Readable.from(body!)
  const lines = createInterface({ input })[Symbol.asyncIterator]()
  await lines.next()
  const { deleted } = await client.delete(range)
  for (const watch of watches) expect((await watch.next()).events.length).toBe(deleted)
  const { result } = JSON.parse((await lines.next()).value!) as { result: { events: unknown[] } }
  expect(result.events.length).toBe(deleted)
  expect(member.output).not.toContain('slow client')
  expectBoundedPeak(member)
})

const PART = Buffer.alloc(16_000)
const GET = 'GET /livez HTTP/1.1\r\nhost: x\r\n'
const WATCH = `POST /v3/watch HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\na: ${'a'.repeat(15_000)}\r\n\r\n{}`
/** Each connection sends `first`. When all are open, they all send `later` at once. */
const CROWDS = {
  'unfinished HTTP/2 headers': {
    port: 'clientPort',
    first: PREFACE,
    later: Buffer.concat(
      [HEADERS, CONTINUATION, CONTINUATION].map((type) => frame(type, 0, 1, PART)),
    ).subarray(0, -1),
  },
  'unfinished REST headers': {
    port: 'apiPort',
    first: `${GET}\r\n`,
    later: `${GET}a: `.padEnd(32_000, 'a'),
  },
  'idle gateway requests': { port: 'clientPort', first: `${GET}\r\n`, later: WATCH.repeat(4) },
} as const

test.each([
  ['unfinished HTTP/2 headers', 'full', 'plain'],
  ['unfinished HTTP/2 headers', 'small', 'plain'],
  ['unfinished HTTP/2 headers', 'full', 'TLS'],
  ['unfinished REST headers', 'small', 'plain'],
  ['unfinished REST headers', 'small', 'TLS'],
  ['idle gateway requests', 'small', 'plain'],
] as const)(
  'thousands of %s do not end a member with a %s store (%s)',
  async (kind, store, scheme) => {
    const { cluster, member, group } = await startFilled([], store === 'full' ? FILLER_COUNT : 0)
    const target: Target = scheme === 'TLS' ? await restartWithUsersAndTls(cluster) : { member }
    const client = etcdClient(target)
    await client.put({ key: 'small' }, target.headers)
    const { port, first, later } = CROWDS[kind]
    const address = { host: '127.0.0.1', port: member[port] }
    const secureContext = createSecureContext({ ca: ca.certificate })
    const sockets: Socket[] = []
    onTestFinished(() => sockets.forEach((socket) => socket.destroy()))
    const open = () =>
      new Promise((resolve) => {
        const socket =
          scheme === 'TLS' ? connectTls({ ...address, secureContext }) : connect(address)
        sockets.push(socket)
        socket.on('error', resolve).on('close', resolve).on('data', resolve).write(first)
      })
    while (sockets.length < (scheme === 'TLS' ? 2500 : 7000)) await Promise.all(times(50, open))
    const served = sockets.filter(({ destroyed }) => !destroyed)
    // The member finds all of the bytes in one turn of its event loop.
    member.child!.kill('SIGSTOP')
    for (const socket of served) socket.write(later)
    member.child!.kill('SIGCONT')
    for (let i = 0; i < 10; i++) await client.put({ key: 'small' }, target.headers)
    console.log(`${served.length} connections, ${group.anonymousBytes() >> 20} MiB`)
    expect(member.output).toMatch(
      /give the member more memory.*refused a connection|refused a connection.*give the member more memory/,
    )
    await eventually(() => member.output.includes('connections take too much memory'))
    for (const socket of served) socket.destroy()
    await expect.poll(() => budgetMetric(target, 'request_bytes')).toBe(0)
  },
)
