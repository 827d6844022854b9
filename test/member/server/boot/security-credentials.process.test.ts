// Tests X1 on a real member that requires certificates of clients and peers. Every current route of
// every listener refuses a caller without one before it reads the request. Neither listener serves
// the other's routes, even to an authenticated caller.

import { type ConnectionOptions, connect } from 'node:tls'
import { expect, test } from 'vitest'
import { memberIdOf } from '../../../../lib/contracts/identity.ts'
import { SeededPrng } from '../../../../lib/prng.ts'
import { FEATURE_LEVEL } from '../../../../member/src/store/apply/request.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'
import type { Status } from '../../../../member/src/wire/rest-contract.ts'
import { ENDPOINTS } from '../rest/users-support.ts'
import { FRAME_TYPE, frameOf, packFrames } from '../../../../member/src/store/transport/frame.ts'
import {
  helloFields,
  PEER_PATH,
  SNAPSHOT_PATH,
  UPGRADE_TOKEN,
} from '../../../../member/src/store/transport/handshake.ts'
import { PEER_PROTOCOL_VERSION } from '../../../../member/src/store/transport/options.ts'
import {
  CLUSTER_PATH,
  MEMBER_PATH,
} from '../../../../member/src/store/transport/bootstrap-query.ts'
import { encodeNodeMessage } from '../../../../member/src/store/transport/node-codec.ts'
import { encodePeerMessage } from '../../../../member/src/wire/raft-codec.ts'
import { testCa, leaf } from '../../../support/certificates.ts'
import {
  ca,
  certificateFlags,
  client,
  get,
  own,
  startMember,
} from '../../../support/secure-member.ts'
import { randomNodeMessage, randomPeerMessage } from '../../wire/raft-random.ts'

const ID = '0123456789abcdef' as MemberId
const trust = { ca: ca.certificate }
const asClient = { ...trust, cert: client.certificate, key: client.key }
/** This certificate is valid for both clients and servers, like a member's. */
const asMember = { ...trust, cert: own.certificate, key: own.key }
const stranger = leaf(testCa('somebody else'), { commonName: 'app', usages: ['client'] })
const asStranger = { ...trust, cert: stranger.certificate, key: stranger.key }
/** The status that stands for a connection that closed without a response. */
const NOTHING = 0

interface Target {
  readonly method: string
  readonly path: string
}

/** The routes come from the API's own list, so new routes are covered. */
const ROUTES: readonly Target[] = ENDPOINTS.flatMap(({ path, methods }) =>
  methods.map((method) => ({ method, path: path.replace('{id}', ID).replace('{key}', 'k') })),
)
/** Paths that are not routes, and uncommon HTTP methods. */
const OTHERS: readonly Target[] = [
  { method: 'GET', path: '/a-route-of-tomorrow' },
  { method: 'POST', path: '/etcdserverpb.KV/Range' },
  { method: 'POST', path: '/v3/kv/range' },
  { method: 'OPTIONS', path: '*' },
  { method: 'CONNECT', path: '127.0.0.1:2380' },
  { method: 'TRACE', path: '/' },
]

/** Sends these bytes on a new TLS connection, and returns the status of the response. */
function send(port: number, options: ConnectionOptions, bytes: Uint8Array): Promise<number> {
  return new Promise((resolve) => {
    let text = ''
    const socket = connect({ ...options, port, host: '127.0.0.1' })
    const end = (): void => {
      clearTimeout(timer)
      socket.destroy()
      resolve(Number(/^HTTP\/1\.1 ([0-9]{3})/.exec(text)?.[1] ?? NOTHING))
    }
    const timer = setTimeout(end, 10_000)
    socket.setEncoding('latin1').on('data', (chunk: string) => {
      text += chunk
      if (text.includes('\r\n\r\n')) end()
    })
    socket.on('error', () => undefined)
    socket.once('close', end)
    socket.write(bytes)
  })
}

function requestBytes({ method, path }: Target, fields: Record<string, string> = {}): Buffer {
  const body = method === 'GET' || method === 'HEAD' ? '' : '{}'
  const all = {
    Host: 'x',
    Connection: 'close',
    'Content-Type': 'application/json',
    'Content-Length': String(body.length),
    ...fields,
  }
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`)
  return Buffer.from(`${method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n${body}`)
}

/** Returns the state that an executed request would change. */
async function stateOf(api: string): Promise<unknown> {
  const ask = async () => JSON.parse((await get(`${api}/v1/status`, asClient)).body) as Status
  let status = await ask()
  // The feature level is the last thing that a new cluster commits by itself.
  while (status.featureLevel !== FEATURE_LEVEL) status = await ask()
  const { term, revision, membershipEpoch, members, compactRevision, committed } = status
  return { term, revision, membershipEpoch, members, compactRevision, committed }
}

/**
 * Returns the status of each target. The requests go one at a time, because on a busy machine
 * dozens of concurrent TLS handshakes outlast the peer port's deadline.
 */
async function statuses(
  targets: readonly Target[],
  ask: (target: Target) => Promise<number>,
): Promise<Record<string, number>> {
  const told: Record<string, number> = {}
  for (const target of targets) told[`${target.method} ${target.path}`] = await ask(target)
  return told
}

function all(targets: readonly Target[], status: number): Record<string, number> {
  return Object.fromEntries(targets.map(({ method, path }) => [`${method} ${path}`, status]))
}

test('X1: every route is refused without a certificate, and on the peer port even with one', async () => {
  const { api, member } = await startMember(certificateFlags)
  const before = await stateOf(api)
  const targets = [...ROUTES, ...OTHERS]
  expect(ROUTES.length).toBeGreaterThan(25)
  for (const port of [member.apiPort, member.clientPort]) {
    for (const who of [trust, asStranger]) {
      const told = await statuses(targets, (target) => send(port, who, requestBytes(target)))
      expect(told).toEqual(all(targets, 403))
    }
  }
  expect(await stateOf(api)).toEqual(before)
  // With a certificate the same requests reach their routes, so only the certificate was missing.
  const { status } = await get(`${api}/v1/kv/k`, asClient)
  expect(status).toBe(404)
  expect((await get(`${api}/cluster/members`, asClient)).status).toBe(200)
  // Nor is any of them served on the peer port, not even to a member.
  const told = await statuses(ROUTES, (target) =>
    send(member.peerPort, asMember, requestBytes(target)),
  )
  expect(told).toEqual(all(ROUTES, 404))
  const without = await statuses(ROUTES, (target) =>
    send(member.peerPort, trust, requestBytes(target)),
  )
  expect(without).toEqual(all(ROUTES, 403))
  expect(await stateOf(api)).toEqual(before)
})

test('X1: the client port and the API accept no peer messages, not even from a member', async () => {
  const { cluster, member, api } = await startMember(certificateFlags)
  const before = await stateOf(api)
  const { clusterId } = JSON.parse((await get(`${api}/v1/status`, asClient)).body) as Status
  const to = memberIdOf(cluster.token, member.name, 1) as MemberId
  const hello = helloFields(
    {
      clusterId: clusterId!,
      memberId: memberIdOf(cluster.token, 'n2', 1) as MemberId,
      name: 'n2',
      incarnation: 1,
      protocolVersion: PEER_PROTOCOL_VERSION,
      peerUrls: ['https://127.0.0.1:1'],
    },
    to,
  )
  const upgrade = { ...hello, Connection: 'Upgrade', Upgrade: UPGRADE_TOKEN }
  const prng = new SeededPrng(1)
  const frames: Uint8Array[] = []
  const types = new Set<string>()
  // Generate random messages until every type has occurred.
  while (types.size < 15) {
    const message = randomPeerMessage(prng, ID, to)
    const node = randomNodeMessage(prng)
    types.add(message.type).add(node.type)
    frames.push(
      ...packFrames([
        frameOf(FRAME_TYPE.raft, encodePeerMessage(message)),
        frameOf(FRAME_TYPE.node, encodeNodeMessage(node)),
      ]),
    )
  }
  const afterUpgrade = Buffer.concat([
    requestBytes({ method: 'GET', path: PEER_PATH }, upgrade),
    ...frames,
  ])
  for (const port of [member.apiPort, member.clientPort]) {
    const served: number[] = []
    for (const target of [
      { method: 'GET', path: PEER_PATH },
      { method: 'POST', path: SNAPSHOT_PATH },
      { method: 'GET', path: CLUSTER_PATH },
      { method: 'GET', path: `${MEMBER_PATH}?id=${ID}` },
    ]) {
      served.push(await send(port, asMember, requestBytes(target, hello)))
    }
    served.push(await send(port, asMember, afterUpgrade))
    // Send the frames without the upgrade request too, as a frame parser would accept them.
    for (const frame of frames) served.push(await send(port, asMember, frame))
    expect(served.filter((status) => ![NOTHING, 400, 404, 431, 501].includes(status))).toEqual([])
    expect(served).toHaveLength(5 + frames.length)
  }
  expect(await stateOf(api)).toEqual(before)
  expect(member.output).not.toContain('peer connected')
})
