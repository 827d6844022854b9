// No request over very many keys holds a member's event loop or causes an election (X12). Three
// real members hold 30,000 keys, or a million at night, when the limits are asserted too.

import { once } from 'node:events'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import * as kv from '../../../member/src/wire/kv.gen.ts'
import { encodeHashKVRequest } from '../../../member/src/wire/maintenance.gen.ts'
import { bytes, EtcdClient } from '../etcd-api/support/etcd-client.ts'
import { eventually } from '../../support/eventually.ts'
import { inParallel } from '../../support/in-parallel.ts'
import { expectAtMostNightly, IS_NIGHTLY } from '../../support/nightly.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import { sleep } from './support/duration.ts'
import { PATIENCE_MS } from './support/fault-run.ts'
import { statusOf } from './support/status-watch.ts'

const KEYS = Number(process.env['RAFTBASE_TEST_BULK_KEYS'] ?? (IS_NIGHTLY ? 1_000_000 : 30_000))
const TXN_KEYS = 1000
/** Two heartbeat intervals. Garbage collection accounts for most of what remains. */
const STALL_MS_MAX = 200
const ALL = { key: bytes('bulk/'), rangeEnd: bytes('bulk0') }
const LEASE = 7n
const [GREATER, DESCEND, BY_VALUE] = [1, 2, 4]

let cluster: ProcessCluster
let leader: MemberProcess
let client: EtcdClient

beforeAll(async () => {
  cluster = await ProcessCluster.create(3, [`-max-txn-ops=${TXN_KEYS}`])
  for (const member of cluster.members) {
    member.preload = new URL('./support/loop-probe.ts', import.meta.url)
  }
  cluster.startAll()
  leader = await cluster.agreedLeader()
  client = new EtcdClient(`http://127.0.0.1:${leader.clientPort}`)
})

afterAll(async () => {
  client.close()
  await cluster.destroy()
})

/** Writes the keys out of order, so that a lease has to sort them. Returns the revision. */
async function fill(lease = 0n): Promise<number> {
  await inParallel({ count: KEYS / TXN_KEYS, atOnce: 2 }, async (batch) => {
    const success = Array.from({ length: TXN_KEYS }, (_, i) => {
      const key = bytes(`bulk/${((batch * TXN_KEYS + i) * 7919) % KEYS}`)
      const value = kv.newPutRequest({ key, value: key, lease })
      return { request: { type: 'requestPut', value } } as const
    })
    await client.txn({ success })
  })
  return (await count()).header!.revision
}

function count(): Promise<kv.RangeResponse> {
  return client.range({ ...ALL, countOnly: true })
}

async function longestStallMs(member: MemberProcess): Promise<number> {
  member.child!.send({})
  const [stallMs] = (await once(member.child!, 'message')) as [number]
  return Math.round(stallMs)
}

async function termIfLevel(): Promise<number | undefined> {
  const all = await Promise.all(cluster.members.map((member) => statusOf(member)))
  const isLevel = all.every(
    (one) => one?.applied !== undefined && one.applied === all[0]?.committed,
  )
  return isLevel ? all[0]!.term : undefined
}

/** Waits until all members have applied the same entries, and returns the term. */
function settled(): Promise<number> {
  return eventually('members at the same index', termIfLevel, { timeoutMs: PATIENCE_MS })
}

async function measured<Result>(what: string, action: () => Promise<Result>): Promise<Result> {
  const term = await settled()
  await Promise.all(cluster.members.map(longestStallMs))
  const startMs = performance.now()
  const result = await action()
  const tookMs = Math.round(performance.now() - startMs)
  const elections = (await settled()) - term
  const stallsMs = await Promise.all(cluster.members.map(longestStallMs))
  console.log(`X12 ${what}: ${tookMs} ms, stalls ${stallsMs.join(' ')} ms, ${elections} elections`)
  if (elections > 0) console.log(cluster.outputs())
  expectAtMostNightly(`${what}: the longest stall`, Math.max(...stallsMs), STALL_MS_MAX)
  expectAtMostNightly(`${what}: elections`, elections, 0)
  return result
}

/** Resolves with the number of delete events, once the revision's last event has arrived. */
async function restWatch(since: number): Promise<number> {
  const response = await fetch(`${leader.api}/v1/watch?prefix=bulk/&since=${since}`)
  let [deletes, rest] = [0, '']
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    const events = (rest + chunk).split('\n\n')
    rest = events.pop()!
    deletes += events.filter((event) => event.includes('event: delete')).length
    if (events.some((event) => event.includes(`id: ${since + 1}\n`))) break
  }
  return deletes
}

test('reads, a delete with watchers, a hash and a compaction of all keys', async () => {
  const revision = await fill()
  const sorted = { ...ALL, sortOrder: DESCEND, sortTarget: BY_VALUE }
  const { kvs } = await measured('sorted range', () => client.range(sorted))
  expect(kvs.length).toBe(KEYS)
  const watch = client.watch()
  onTestFinished(() => watch.call.cancel())
  watch.create({ ...ALL, prevKv: true })
  await watch.next()
  const [deleted, response] = await measured('delete with a watcher', () =>
    Promise.all([client.delete(ALL), watch.next(PATIENCE_MS)]),
  )
  expect([deleted.deleted, deleted.header!.revision]).toEqual([KEYS, revision + 1])
  expect(response.events.filter(({ prevKv }) => prevKv !== undefined).length).toBe(KEYS)
  expect(await measured('REST watch of the past', () => restWatch(revision))).toBe(KEYS)
  const hashRequest = encodeHashKVRequest({ revision: 0n })
  await measured('hash', () => client.ask('etcdserverpb.Maintenance/HashKV', hashRequest))
  const { header } = await client.put({ key: 'other' })
  await measured('compaction', () => client.compact(header!.revision, true))
}, 300_000)

test('a transaction compares, reads and deletes all keys, and returns their values', async () => {
  const revision = await fill()
  const compare = [kv.newCompare({ ...ALL, result: GREATER })]
  const range = kv.newRangeRequest({ ...ALL, limit: 1n })
  const remove = kv.newDeleteRangeRequest({ ...ALL, prevKv: true })
  const success = [
    { request: { type: 'requestRange', value: range } },
    { request: { type: 'requestDeleteRange', value: remove } },
  ] as const
  const counts = new Set<number>()
  const reader = new EtcdClient(`http://127.0.0.1:${leader.clientPort}`)
  onTestFinished(() => reader.close())
  const readMeanwhile = async (): Promise<void> => {
    while (!counts.has(0)) {
      counts.add((await reader.range({ ...ALL, countOnly: true, serializable: true })).count)
      await sleep(20)
    }
  }
  const [{ header, responses }] = await measured('transaction with prevKv', () =>
    Promise.all([client.txn({ compare, success }), readMeanwhile()]),
  )
  expect(header!.revision).toBe(revision + 1)
  expect((responses[1]!.response!.value as kv.DeleteRangeResponse).prevKvs.length).toBe(KEYS)
  expect([...counts].filter((one) => one !== KEYS)).toEqual([0])
}, 300_000)

test('a lease lists all keys and is revoked, and a restart replays that [nightly]', async () => {
  await client.grant({ ID: LEASE, TTL: 3600n })
  const revision = await fill(LEASE)
  const { keys } = await measured('time to live', () => client.timeToLive(LEASE, true))
  expect(keys.length).toBe(KEYS)
  const { header } = await measured('revoke', () => client.revoke(LEASE))
  expect([header!.revision, (await count()).count]).toEqual([revision + 1, 0])
  await client.put({ key: 'other' })
  await settled()
  const follower = cluster.members.find((member) => member !== leader)!
  await cluster.kill(follower)
  cluster.start(follower)
  await settled()
  const stallMs = await longestStallMs(follower)
  console.log(`X12 restart: stall ${stallMs} ms`)
  expectAtMostNightly('restart: the longest stall', stallMs, 2 * STALL_MS_MAX)
  expect(await statusOf(follower)).toMatchObject({ revision: revision + 2 })
}, 300_000)

test('a long list of leases arrives whole and in order of expiry, also as JSON', async () => {
  const ids = Array.from({ length: 5000 }, (_, i) => BigInt(10_000 - i))
  await inParallel({ count: ids.length, atOnce: 100 }, async (i) => {
    await client.grant({ ID: ids[i]!, TTL: BigInt(3600 * (i + 1)) })
  })
  const listed = await measured('a list of leases', () => client.leases())
  expect(listed.filter((id) => id !== LEASE)).toEqual(ids)
  const url = `http://127.0.0.1:${leader.clientPort}/v3/lease/leases`
  const response = await fetch(url, { method: 'POST', body: '{}' })
  expect(await response.json()).toMatchObject({ leases: listed.map((id) => ({ ID: String(id) })) })
})
