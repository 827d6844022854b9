// Tests how a change finds the leader from any endpoint, and how long it retries.

import { expect, onTestFinished, test, vi } from 'vitest'
import { systemTimers } from '../../../../lib/clock.ts'
import { command, type FakeMember, fakeMember, type Reply } from './support.ts'

const DONE: Reply = { json: { compactRevision: 5, revision: 9 } }

function problem(status: number, code: string, details: object = {}): Reply {
  const json = { type: 'x', title: 'X', status, detail: 'why not', code, outcome: 'notApplied' }
  return { status, json: { ...json, ...details } }
}

const membership = (epoch: number): Reply => ({ json: { epoch, members: [] } })

const compact = (members: readonly FakeMember[], ...flags: readonly string[]) =>
  command('compaction', '5', '--endpoints', members.map(({ url }) => url).join(','), ...flags)

test('the leader that a member names is tried next, and again later although no member names it any more', async () => {
  let answers = 0
  const leader = await fakeMember(() => (answers++ === 0 ? problem(503, 'NO_LEADER') : DONE))
  let names = 0
  const follower = await fakeMember(() => {
    const details = names++ === 0 ? { leaderApiUrls: [leader.url] } : {}
    return problem(409, 'NOT_LEADER', details)
  })
  let askedBefore: number | undefined
  const other = await fakeMember(() => {
    askedBefore ??= leader.requests.length
    return problem(409, 'NOT_LEADER')
  })
  expect(await compact([follower, other])).toMatchObject({ code: 0 })
  expect([askedBefore, leader.requests.length]).toEqual([1, 2])
})

test('a member gets three seconds plus a margin to respond, and no member is tried after the deadline', async () => {
  const patience = vi.spyOn(systemTimers, 'after')
  const now = performance.now.bind(performance)
  let aheadMs = 0
  vi.spyOn(performance, 'now').mockImplementation(() => now() + aheadMs)
  onTestFinished(() => void vi.restoreAllMocks())
  const slow = await fakeMember(() => {
    aheadMs += 10_000
    return problem(504, 'TIMEOUT')
  })
  const other = await fakeMember(() => DONE)
  expect(await compact([slow, other])).toEqual({
    code: 1,
    stdout: '',
    stderr: 'raftbase compaction: why not (TIMEOUT)\n',
  })
  expect([slow.requests.length, other.requests.length]).toEqual([1, 0])
  expect(slow.requests[0]!.query.get('timeout')).toBe('3000ms')
  // The first timer bounds the response, and the second the connection.
  expect(patience.mock.calls.map(([delayMs]) => delayMs)).toEqual([3500, 2000])
})

test("member list shows the leader's membership, whichever endpoint is given", async () => {
  const leader = await fakeMember(() => membership(8))
  const node = { id: 'a'.repeat(16), name: 'n1', status: 'leader', apiUrls: [leader.url] }
  const { url } = await fakeMember(({ path }) => {
    return path === '/cluster/nodes' ? { json: { nodes: [node] } } : membership(7)
  })
  expect((await command('member', 'list', '--endpoints', url)).stdout).toContain('epoch 8')
  await leader.close()
  expect((await command('member', 'list', '--endpoints', url)).stdout).toContain('epoch 7')
})

test('a snapshot is requested from a follower first, because it has less load', async () => {
  const order: string[] = []
  const asked = (status: string, path: string): Reply => {
    if (path === '/v1/status') return { json: { clusterId: 'a'.repeat(16), dataDirectory: {} } }
    order.push(status)
    return problem(503, 'OVERLOADED')
  }
  const nodes: object[] = []
  for (const status of ['leader', 'follower', 'unreachable']) {
    const { url } = await fakeMember(({ path }) => asked(status, path))
    nodes.push({ id: status, name: status, status, apiUrls: [url] })
  }
  const { url } = await fakeMember(({ path }) => {
    return path === '/cluster/nodes' ? { json: { nodes } } : asked('endpoint', path)
  })
  const { code } = await command('snapshot', 'save', '/tmp/never', '--endpoints', url)
  expect([code, order]).toEqual([1, ['follower', 'endpoint']])
})
