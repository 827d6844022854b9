// Tests watches that share calls, as they do over the network. The member is in memory, and time
// passes only when a test says.

import { expect, test } from 'vitest'
import { ByteBudget } from '../../../member/src/net/budget/byte-budget.ts'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../../member/src/client/rpc-client.ts'
import type { Channel, Listener } from '../../../member/src/client/channel.ts'
import type { WatchOptions } from '../../../member/src/sdk/changes.ts'
import { Cluster } from '../../../member/src/sdk/cluster.ts'
import { OK } from '../../../member/src/net/grpc/status.ts'
import { encodeWatchResponse, newWatchResponse } from '../../../member/src/wire/watch.gen.ts'
import { ApplyingMember } from '../server/etcd-api/applying-member.ts'
import { LOST, outcomeOf, pass } from '../sdk/program.ts'

function setUp(member = new ApplyingMember()) {
  const { timers } = member
  const calls = new Set<Listener>()
  const warnings = new Set<string>()
  const link = { member, connectionId: 0, requestCount: 0, readCount: 0, isDown: false }
  const channel: Channel = {
    isClosed: false,
    get connectionId() {
      return link.connectionId
    },
    async call(path, request) {
      link.readCount++
      return { status: OK, message: (await link.member.request(path, request)).messages[0]! }
    },
    listen(path, request, listener) {
      const { handler, messages } = link.member.open(path)
      messages.push = (bytes) => (queueMicrotask(() => listener.message(bytes)), 1)
      const send = (next: Uint8Array): void => {
        link.requestCount++
        if (!link.isDown) handler.message(next)
      }
      calls.add(listener)
      send(request)
      listener.opened?.(send)
      return {
        flow: () => expect.unreachable('a shared call was paused'),
        cancel: () => {
          if (calls.delete(listener)) handler.closed()
        },
        maybeRenewToken: (refusal) => refusal === 'old token',
      }
    },
    close() {},
  }
  const rpc = new RpcClient(channel, {
    ...SYSTEM_DEPENDENCIES,
    clock: timers,
    timers,
    pauses: undefined,
  })
  rpc.warn = (_key, message) => void warnings.add(message)
  const cluster = new Cluster(rpc, 'test')
  const follow = (options: WatchOptions) => collect(cluster.watch(options))
  return {
    member,
    cluster,
    calls,
    link,
    warnings,
    follow,
    followKeys: (length: number) => Array.from({ length }, (_, i) => follow({ key: `k${i}` })),
    disconnect: () => calls.forEach((call) => call.ended(LOST.status)),
    wait: (ms: number) => pass(timers, ms),
  }
}

function collect(changes: ReturnType<Cluster['watch']>) {
  const seen: number[] = []
  const read = async (): Promise<void> => {
    for await (const { revision } of changes) seen.push(revision)
  }
  return { seen, outcome: outcomeOf(read()), end: () => changes.return() }
}

test('2,000 watches share 16 calls, wait out an outage cheaply, and get each change once', async () => {
  const { member, calls, link, followKeys, disconnect, wait } = setUp()
  const watches = followKeys(2000)
  await wait(0)
  const expected = watches.map((_, i) => [member.put(`k${i}`)])
  await wait(0)
  Object.assign(link, { isDown: true, requestCount: 0 })
  disconnect()
  await wait(100)
  expect([calls.size, link.requestCount]).toEqual([16, 16])
  expected.forEach((revisions, i) => revisions.push(member.put(`k${i}`)))
  link.isDown = false
  disconnect()
  await wait(1500)
  expect(watches.map(({ seen }) => seen)).toEqual(expected)
  // The new ones end before the member has answered.
  await Promise.all([...followKeys(50), ...watches.splice(20)].map(({ end }) => end()))
  await wait(0)
  expect(member.watching.count).toBe(20)
  await Promise.all(watches.map(({ end }) => end()))
  expect([calls.size, member.timers.count]).toEqual([0, 0])
})

test('a watch that is not read leaves its call to the others, and later misses nothing', async () => {
  const { member, cluster, follow, wait } = setUp()
  const others = Array.from({ length: 16 }, () => follow({ key: 'small' }))
  const slow = cluster.watch({ key: 'large' })
  await wait(0)
  const revisions: number[] = []
  for (let i = 0; i < 40; i++) {
    revisions.push(member.put('large', 'x'.repeat(512 * 1024)))
    await wait(100)
  }
  expect([member.watching.count, member.watching.counts.events]).toEqual([16, 16])
  const small = member.put('small')
  await wait(0)
  expect(others.map(({ seen }) => seen)).toEqual(others.map(() => [small]))
  const { seen } = collect(slow)
  await wait(3000)
  expect(seen).toEqual(revisions)
})

test('quiet watches survive a compaction while they are disconnected, and an old one fails alone', async () => {
  const { member, follow, followKeys, disconnect, wait } = setUp()
  const watches = followKeys(40)
  await wait(0)
  for (let i = 0; i < 3; i++) member.put('busy')
  await wait(1000)
  disconnect()
  member.compact()
  const expected = watches.map((_, i) => [member.put(`k${i}`)])
  await wait(100)
  const old = follow({ since: 1 })
  await wait(300)
  expect(watches.map(({ seen, outcome }) => outcome.error ?? seen)).toEqual(expected)
  expect(old.outcome).toEqual({ error: 'REVISION_COMPACTED' })
})

test('refused watches cause a warning, retry in turns, and miss nothing once there is room', async () => {
  const budget = new ByteBudget(1024 * 1024)
  const { member, link, warnings, followKeys, wait } = setUp(new ApplyingMember({ budget }))
  const watches = followKeys(800)
  await wait(300)
  expect([...warnings]).toEqual([expect.stringMatching(/refused a watch.*clientMemoryBytes/)])
  link.requestCount = 0
  await wait(100)
  expect(link.requestCount).toBe(100)
  const expected = watches.map((_, i) => [member.put(`k${i}`)])
  await wait(0)
  await Promise.all(watches.filter(({ seen }) => seen.length > 0).map(({ end }) => end()))
  await wait(1000)
  expect(watches.map(({ seen }) => seen)).toEqual(expected)
})

test('watches that reach a lagging member wait for one read together', async () => {
  const { member, link, followKeys, disconnect, wait } = setUp()
  member.put('a')
  followKeys(100)
  await wait(0)
  link.member = new ApplyingMember()
  link.member.behind.push({ type: 'put', key: Buffer.from('a'), value: Buffer.alloc(0), lease: '' })
  disconnect()
  await wait(500)
  expect([link.readCount, link.member.watching.count]).toEqual([1, 100])
})

test('a new watch joins no call at a member that the client has left, or whose token is refused', async () => {
  const { member, calls, link, followKeys, wait } = setUp()
  followKeys(32)
  await wait(0)
  Object.assign(link, { member: new ApplyingMember(), connectionId: 1 })
  followKeys(1)
  const refusal = { created: true, canceled: true, watchId: -1n, cancelReason: 'old token' }
  const [first] = calls
  first!.message(encodeWatchResponse(newWatchResponse(refusal)))
  await wait(100)
  expect([member.watching.count, link.member.watching.count]).toEqual([30, 3])
})

test('a watch takes no progress from a response that its creation has overtaken (guarantee 3)', async () => {
  const { member, calls, link, follow, followKeys, disconnect, wait } = setUp()
  const revision = member.put('a')
  followKeys(16)
  await wait(0)
  link.isDown = true
  await wait(1000)
  const { seen } = follow({ key: 'a', since: 1 })
  const header = { clusterId: 0xc1n, memberId: 0n, revision, raftTerm: 0 }
  const [first] = calls
  for (const response of [{ created: true, watchId: 1n }, { watchId: -1n }]) {
    first!.message(encodeWatchResponse(newWatchResponse({ header, ...response })))
  }
  link.isDown = false
  disconnect()
  await wait(300)
  expect(seen).toEqual([revision])
})
