// Tests how the archiver chooses among members that respond, refuse, hang or belong to another
// cluster. The members are fake servers, and the archiver's clock moves only when the test advances
// it.

import type { ServerResponse } from 'node:http'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ClusterLog } from '../../../../member/src/server/archive/cluster-log.ts'
import { encodePage } from '../../../../member/src/store/node/feed/page-codec.ts'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { collect } from '../../../support/log-harness.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { SOURCE_CLUSTER } from '../../../support/snapshot-files.ts'
import { damaged, sample, serve } from '../backup/support.ts'

const PATIENCE = { timeout: DEADLINE_MS, interval: 2 }
const OTHER_LINEAGE = 'b'.repeat(16)

/** Starts a fake member. The revision in its pages identifies it, and member 0 is the leader. */
async function fakeMember(revision: number) {
  const member = {
    lineage: 'a'.repeat(16),
    isGone: false,
    snapshot: Buffer.alloc(0) as Buffer,
    queries: [] as string[],
    send: (response: ServerResponse, body: Buffer): unknown => response.end(body),
  }
  const url = await serve((request, response) => {
    const { pathname, search } = new URL(request.url!, 'http://member')
    const { lineage, isGone } = member
    const clusterId = SOURCE_CLUSTER
    if (pathname === '/v1/status') {
      response.end(JSON.stringify({ role: 'follower', clusterId, dataDirectory: {} }))
    } else if (pathname === '/v1/snapshot') {
      response.writeHead(200, { 'raftbase-cluster-id': clusterId, 'raftbase-raft-index': 1 })
      response.end(member.snapshot)
    } else {
      member.queries.push(search)
      const head = { clusterId, lineage, index: 9, revision, timeMs: 1 }
      const page = encodePage({ head, isGone, previousChecksum: undefined, parts: [] })
      response.setHeader('raftbase-is-leader', String(revision === 0))
      member.send(response, Buffer.concat(page))
    }
  })
  return Object.assign(member, { url })
}

function refusal(status: number, code: string) {
  return (response: ServerResponse) =>
    response.writeHead(status).end(JSON.stringify({ code, detail: code }))
}

async function following() {
  const members = await Promise.all([fakeMember(0), fakeMember(1), fakeMember(2)])
  const timers = new ManualTimers()
  const tls = { ca: undefined, cert: undefined, key: undefined }
  const access = { endpoints: members.map(({ url }) => url), timeoutMs: 10_000, tls }
  const log = new ClusterLog({
    access,
    signal: new AbortController().signal,
    clock: timers,
    timers,
  })
  onTestFinished(() => log.close())
  const read = (keepAfter?: number) => log.readLog({ after: 5, bytesMax: 100, keepAfter })
  const answering = async () => (await read()).head.revision
  expect(await answering()).toBe(1)
  return { members, timers, log, read, answering }
}

test.each<[string, (response: ServerResponse, body: Buffer) => unknown]>([
  ['refuses', refusal(503, 'NO_LEADER')],
  ['sends a damaged page', (response, body) => response.end(damaged(body, 5))],
])('after a follower %s, the archiver stays with the other follower', async (_, send) => {
  const { members, answering } = await following()
  members[1].send = send
  expect(await answering()).toBe(2)
  members[1].send = members[0].send
  expect(await answering()).toBe(2)
})

test('a silent member is skipped, and sending it keepAfter blocks nothing', async () => {
  const { members, timers, read, answering } = await following()
  members[1].send = () => timers.advance(750)
  expect(await answering()).toBe(2)
  members[1].send = () => {}
  await read(4)
  await vi.waitFor(() => {
    for (const { queries } of members) expect(queries.at(-1)).toContain('keepAfter=4')
  }, PATIENCE)
})

test('entries are gone only if no member has them and none is about to return', async () => {
  const { members, timers, read, answering } = await following()
  members[1].isGone = true
  members[2].isGone = true
  expect(await answering()).toBe(0)
  members[0].send = refusal(503, 'NOT_READY')
  await expect(read()).rejects.toMatchObject({ code: 'CLUSTER_UNREACHABLE' })
  timers.advance(20_000)
  expect(await read()).toMatchObject({ isGone: true })
})

test('two clusters are refused, and a cluster that has replaced the first is followed', async () => {
  const { members, read, answering } = await following()
  members[1].lineage = OTHER_LINEAGE
  expect(await answering()).toBe(2)
  await expect(read()).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
  for (const lineage of [OTHER_LINEAGE, 'c'.repeat(16)]) {
    for (const member of members) member.lineage = lineage
    expect((await read()).head.lineage).toBe(lineage)
  }
})

test.each([
  [404, 'ROUTE_NOT_FOUND', 'CLUSTER_TOO_OLD'],
  [409, 'LEVEL_UNSUPPORTED', 'CLUSTER_TOO_OLD'],
  [403, 'PERMISSION_DENIED', 'CLUSTER_DENIED'],
])('%i %s becomes %s', async (status, refused, code) => {
  const { members, read } = await following()
  for (const member of members) member.send = refusal(status, refused)
  await expect(read()).rejects.toMatchObject({ code })
})

test('a base that is damaged or cut short throws, and closing interrupts the search', async () => {
  const { members, log } = await following()
  const { bytes } = await sample(20)
  members[0].snapshot = damaged(bytes)
  members[1].snapshot = bytes.subarray(0, -1)
  const reasons: string[] = []
  const taking = log.withBase(({ chunks }) =>
    collect(chunks).catch((error: Error) => {
      if (reasons.push(error.message) === 2) log.close()
      throw error
    }),
  )
  await expect(taking).rejects.toMatchObject({ code: 'INTERRUPTED' })
  expect(reasons).toEqual([expect.stringMatching(/checksum|validate/), 'snapshot is truncated'])
})
