// Sends bootstrap requests to a real transport, and to other things that may listen on a peer URL.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { systemTimers } from '../../../../lib/clock.ts'
import {
  queryCluster,
  queryMember,
  type ClusterView,
  type MemberQueryResponse,
  tcpNetwork,
} from '../../../../member/src/store/transport/peer-transport.ts'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { CLUSTER_ID, memberId, startMember } from './harness.ts'

const ABOUT = memberId(7)

function ask(url: string, timeoutMs = DEADLINE_MS): Promise<MemberQueryResponse | undefined> {
  const network = tcpNetwork()
  return queryMember({ url, about: ABOUT, network, timers: systemTimers, timeoutMs })
}

async function urlOf(server: Server): Promise<string> {
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

function answering(body: string, status = 200): Promise<string> {
  return urlOf(createServer((_request, response) => response.writeHead(status).end(body)))
}

test.each([true, false])(
  'a member reports its identity, and whether the queried member has participated',
  async (takenPart) => {
    const asked: string[] = []
    const a = await startMember({
      number: 1,
      hasTakenPart: (id) => {
        asked.push(id)
        return takenPart
      },
    })
    expect(await ask(a.url)).toEqual({
      clusterId: CLUSTER_ID,
      memberId: a.id,
      name: 'n1',
      takenPart,
    })
    expect(asked).toEqual([ABOUT])
    expect(a.log.warnings).toEqual([])
  },
)

test('a member reports whether its log is as empty as that of a new cluster', async () => {
  const a = await startMember({ number: 1, hasTakenPart: () => false, isBlank: () => true })
  expect(await ask(a.url)).toMatchObject({ takenPart: false, isBlank: true })
})

test('a member reports the membership once it knows it', async () => {
  const member = {
    id: ABOUT,
    name: 'n7',
    role: 'learner',
    peerUrls: ['http://n7:2380'],
    hasStarted: false,
  } as const
  let view: ClusterView | undefined
  const a = await startMember({
    number: 1,
    hasTakenPart: () => true,
    describeCluster: () => view,
  })
  const asked = () =>
    queryCluster({
      url: a.url,
      network: tcpNetwork(),
      timers: systemTimers,
      timeoutMs: DEADLINE_MS,
    })
  expect(await asked()).toBeUndefined()
  view = { epoch: 12, members: [member] }
  expect(await asked()).toEqual({ clusterId: CLUSTER_ID, ...view })
})

test.each([
  { clusterId: 'x', epoch: 1, members: [] },
  { clusterId: CLUSTER_ID, epoch: '1', members: [] },
  { clusterId: CLUSTER_ID, epoch: 1, members: [{ id: ABOUT, name: 'n7', peerUrls: [1] }] },
  { clusterId: CLUSTER_ID, epoch: 1, members: [null] },
])('an invalid cluster description counts as no response: %j', async (body) => {
  const url = await answering(JSON.stringify(body))
  const network = tcpNetwork()
  expect(
    await queryCluster({ url, network, timers: systemTimers, timeoutMs: DEADLINE_MS }),
  ).toBeUndefined()
})

test('a malformed query is rejected like any other request on this port', async () => {
  const a = await startMember({ number: 1, hasTakenPart: () => true })
  for (const target of [
    '/raftbase/member',
    '/raftbase/member?id=7',
    `/raftbase/member?id=${ABOUT}&x`,
  ]) {
    expect((await fetch(`${a.url}${target}`)).status).toBe(404)
  }
  const post = await fetch(`${a.url}/raftbase/member?id=${ABOUT}`, { method: 'POST' })
  expect(post.status).toBe(404)
})

const GOOD = { clusterId: CLUSTER_ID, memberId: ABOUT, name: 'n', takenPart: false }

test.each([
  ['a body that is not JSON', () => answering('ok')],
  ['a body without IDs', () => answering('{"clusterId":"x","takenPart":false}')],
  [
    'a body without takenPart',
    () => answering(JSON.stringify({ clusterId: CLUSTER_ID, memberId: ABOUT, name: 'n' })),
  ],
  ['a refusal', () => answering(JSON.stringify(GOOD), 404)],
  ['an oversized body', () => answering(JSON.stringify({ ...GOOD, more: 'x'.repeat(200_000) }))],
  ['a peer that closes', () => urlOf(createTcpServer((socket) => socket.destroy()))],
  ['a name that does not resolve', () => Promise.resolve('http://nobody.invalid:2380')],
  ['a closed port', () => Promise.resolve('http://127.0.0.1:1')],
])('%s counts as no response', async (_what, peer) => {
  expect(await ask(await peer(), 1000)).toBeUndefined()
})

test('a query to a silent peer times out and closes its connection', async () => {
  const closed = Promise.withResolvers<void>()
  const server = createTcpServer((socket) => socket.resume().once('close', () => closed.resolve()))
  const url = await urlOf(server)
  const timers = new ManualTimers()
  const asked = queryMember({ url, about: ABOUT, network: tcpNetwork(), timers, timeoutMs: 100 })
  await once(server, 'connection')
  timers.advance(100)
  expect(await asked).toBeUndefined()
  await closed.promise
})
