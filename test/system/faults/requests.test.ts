// Tests requests at their size limits on real members that listen on every address and are known by
// name, as in containers. Leader and follower enforce the limit to the byte.

import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect } from '../../../member/src/sdk/index.ts'
import { eventually } from '../../support/eventually.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'

const LIMIT_BYTES = 1_572_864

let cluster: ProcessCluster
let leader: MemberProcess
let follower: MemberProcess

beforeAll(async () => {
  cluster = await ProcessCluster.create(3)
  const names = cluster.members.map((m) => `${m.name}=http://localhost:${m.peerPort}`).join(',')
  for (const member of cluster.members) {
    cluster.start(member, [
      ...cluster
        .flags(member)
        .filter((flag) => !/^-(client-url|peer-url|api-addr|initial-cluster)=/.test(flag)),
      `-client-url=http://0.0.0.0:${member.clientPort}`,
      `-peer-url=http://0.0.0.0:${member.peerPort}`,
      `-advertise-client-url=http://localhost:${member.clientPort}`,
      `-advertise-peer-url=http://localhost:${member.peerPort}`,
      `-api-addr=:${member.apiPort}`,
      `-initial-cluster=${names}`,
    ])
  }
  leader = await cluster.agreedLeader({ among: cluster.members })
  follower = cluster.members.find((member) => member !== leader)!
})
afterAll(() => cluster.destroy())

async function nodesOf({ api }: MemberProcess): Promise<object[]> {
  const response = await fetch(`${api}/cluster/nodes`)
  const { nodes } = (await response.json()) as { nodes: Record<string, unknown>[] }
  return nodes.map(({ name, status, clientUrls, peerUrls }) => {
    return { name, status, clientUrls, peerUrls }
  })
}

async function put(member: MemberProcess, key: string, bytes: number) {
  const body = new Uint8Array(bytes)
  for (let i = 0; i < bytes; i += 997) body[i] = i & 0xff
  const response = await fetch(`${member.api}/v1/kv/${key}`, { method: 'PUT', body })
  return {
    status: response.status,
    answer: (await response.json()) as Record<string, unknown>,
    body,
  }
}

describe('members that listen on every address', () => {
  test('find each other by name and report their advertised names', async () => {
    const expected = cluster.members.map(({ name, clientPort, peerPort }) => ({
      name,
      status: name === leader.name ? 'leader' : 'follower',
      clientUrls: [`http://localhost:${clientPort}`],
      peerUrls: [`http://localhost:${peerPort}`],
    }))
    for (const member of cluster.members) {
      await eventually(`the names, from ${member.name}`, async () =>
        isDeepStrictEqual(await nodesOf(member), expected) ? true : undefined,
      )
    }
  })
})

describe('a value', () => {
  test.each(['leader', 'follower'])(
    'of exactly 1.5 MiB with its key is written through the %s and can be read from every member',
    async (role) => {
      const key = `limit-${role}`
      const member = role === 'leader' ? leader : follower
      const { status, answer, body } = await put(member, key, LIMIT_BYTES - key.length)
      expect([status, answer]).toEqual([200, expect.objectContaining({ version: 1 })])
      for (const reader of cluster.members) {
        const response = await fetch(`${reader.api}/v1/kv/${key}`)
        expect(Buffer.compare(new Uint8Array(await response.arrayBuffer()), body)).toBe(0)
      }
    },
  )

  test.each(['leader', 'follower'])(
    'of one byte more is refused by the %s as definitely not applied',
    async (role) => {
      const key = `above-${role}`
      const member = role === 'leader' ? leader : follower
      const { status, answer } = await put(member, key, LIMIT_BYTES - key.length + 1)
      expect([status, answer]).toEqual([
        413,
        expect.objectContaining({
          code: 'REQUEST_TOO_LARGE',
          outcome: 'notApplied',
          limitBytes: LIMIT_BYTES,
        }),
      ])
      expect((await fetch(`${member.api}/v1/kv/${key}`)).status).toBe(404)
    },
  )

  test('of the largest size is written by many clients at once through every member', async () => {
    const writes = Array.from({ length: 12 }, async (_, i) => {
      const key = `many-${String(i).padStart(2, '0')}`
      const { status } = await put(cluster.members[i % 3]!, key, LIMIT_BYTES - key.length)
      return status
    })
    expect(new Set(await Promise.all(writes))).toEqual(new Set([200]))
  })
})

describe('members that allow the largest possible request [nightly]', { timeout: 240_000 }, () => {
  const LARGEST_BYTES = 16 * 1024 * 1024
  let large: ProcessCluster

  beforeAll(async () => {
    large = await ProcessCluster.create(3, [
      `-max-request-bytes=${LARGEST_BYTES}`,
      // On a busy machine these sizes hold a member up, and each new leader begins the snapshot again.
      '-election-timeout=3000',
      '-snapshot-log-bytes=1048576',
    ])
    large.startAll()
    await large.agreedLeader({ among: large.members })
  })
  afterAll(() => large.destroy())

  test('accept one through every member, refuse one byte more, and keep working', async () => {
    for (const member of large.members) {
      const key = `largest-${member.name}`
      const { status, body } = await put(member, key, LARGEST_BYTES - key.length)
      expect(status).toBe(200)
      expect((await put(member, key, LARGEST_BYTES - key.length + 1)).status).toBe(413)
      expect((await put(member, 'small', 1)).status).toBe(200)
      for (const reader of large.members) {
        const response = await fetch(`${reader.api}/v1/kv/${key}`)
        expect(Buffer.compare(new Uint8Array(await response.arrayBuffer()), body)).toBe(0)
      }
    }
  })

  test('accept it from clients of etcd’s API too, and refuse one whose encoding is too large', async () => {
    const leader = await large.agreedLeader()
    const follower = large.members.find((member) => member !== leader)!
    using client = connect({ endpoints: `127.0.0.1:${follower.clientPort}` })
    const value = new Uint8Array(LARGEST_BYTES - 1).fill(7)
    await client.kv.put('e', value)
    const stored = await client.kv.get('e')
    expect(Buffer.compare(stored.bytes!, value)).toBe(0)
    const more = client.kv.put('e', new Uint8Array(LARGEST_BYTES + 1024))
    await expect(more).rejects.toMatchObject({ code: 'REQUEST_TOO_LARGE' })
    await client.kv.put('small', 'x')
  })

  test('send it in a snapshot to a member that was down, which still has it after a restart', async () => {
    const [away, other] = large.members as [MemberProcess, MemberProcess]
    await large.kill(away)
    await large.agreedLeader()
    const { body } = await put(other, 'away', LARGEST_BYTES - 'away'.length)
    await put(other, 'filler', LARGEST_BYTES - 'filler'.length)
    for (const said of ['snapshot installed', 'data directory read']) {
      const from = away.output.length
      large.start(away)
      await eventually(said, () => (away.output.slice(from).includes(said) ? true : undefined), {
        timeoutMs: 90_000,
        explain: () => large.outputs(),
      })
      await large.agreedLeader({ among: large.members })
      const response = await fetch(`${away.api}/v1/kv/away`)
      expect(Buffer.compare(new Uint8Array(await response.arrayBuffer()), body)).toBe(0)
      await large.kill(away)
    }
  })
})
