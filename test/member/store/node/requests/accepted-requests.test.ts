// A request is either refused before it is proposed, or applied and answered. Its effect then
// reaches every member, whether through replication, a replayed log or a snapshot.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../../lib/prng.ts'
import {
  encodeRequest,
  type RequestBody,
  requestIn,
  type TxnBody,
} from '../../../../../member/src/store/apply/request.ts'
import type { TxnRequest } from '../../../../../member/src/store/mvcc/store.ts'
import { Keys } from '../../../../../member/src/store/node/requests/keys.ts'
import { type Host, MemberCluster, valueAt, watch } from '../../../../support/member-cluster.ts'
import { ORIGIN, randomBody } from '../../apply/random-requests.ts'

const CALL = { timeoutMs: 1000 }
const REQUEST_BYTES = 20_000
const EMPTY: TxnBody = { type: 'txn', compares: [], success: [], failure: [] }
const ALL = { key: Buffer.of(0), rangeEnd: Buffer.of(0) }
const GUARD = { ...ALL, target: 'version', result: 'greater' } as const

function puts(count: number, valueBytes = 1): TxnBody {
  const value = Buffer.alloc(valueBytes)
  const success = Array.from(
    { length: count },
    (_, i) => ({ type: 'put', put: { key: Buffer.from(`k${i}`), value } }) as const,
  )
  return { ...EMPTY, success }
}

function nest(txn: TxnRequest, depth: number, branch = (): string => 'success'): TxnBody {
  if (depth === 0) return { ...txn, type: 'txn' }
  return nest({ ...EMPTY, [branch()]: [{ type: 'txn', txn }] }, depth - 1, branch)
}

/** Returns a random request, often near the limit of depth or size. */
function draw(prng: SeededPrng, revision: number): RequestBody {
  const large = puts(1, REQUEST_BYTES + prng.next(1200))
  const body = [large, { ...EMPTY, compares: [GUARD] }][prng.next(4)] ?? randomBody(prng, revision)
  if (body.type === 'memberAttributes') return large
  if (body.type !== 'txn') return body
  return nest(body, 28 + prng.next(5), () => (prng.next(40) === 0 ? 'failure' : 'success'))
}

async function outcomeOf(cluster: MemberCluster, host: Host, request: RequestBody) {
  const write = watch(host.member!.requests.propose(request, CALL, () => undefined))
  return cluster.until('an answer', () => write.outcome !== 'pending' && write.outcome)
}

function reportsOf({ lines }: Host): unknown[] {
  return lines.filter((line) => line.includes('cannot be decoded')).map((line) => JSON.parse(line))
}

test.each([1, 2, 3])('an accepted request is applied on every member (seed %i)', async (seed) => {
  const prng = new SeededPrng(seed)
  const settings = { requestBytesMax: REQUEST_BYTES, tailBytesMax: () => 0, raisesNewCluster: true }
  const cluster = await MemberCluster.started({ count: 3, settings })
  await cluster.until('the level', () => cluster.leader.member!.stateMachine.level > 0)
  const [follower, absent] = cluster.followers as [Host, Host]
  const leader = cluster.leader.member!
  const absentSince = leader.status().lastIndex
  cluster.kill(absent)
  const outcomes = new Set<string>()
  for (let i = 0; i < 120; i++) {
    const request = draw(prng, leader.stateMachine.store.revision)
    const { lastIndex } = leader.status()
    const outcome = await outcomeOf(cluster, cluster.running[prng.next(2)]!, request)
    outcomes.add(outcome)
    const decoded = requestIn(encodeRequest({ origin: ORIGIN, sequence: 1, request }))
    expect(outcome === 'INVALID_ARGUMENT').toBe(decoded === undefined)
    expect(leader.status().lastIndex - lastIndex).toBe(outcome === 'done' ? 1 : 0)
  }
  expect(outcomes).toEqual(new Set(['done', 'INVALID_ARGUMENT', 'REQUEST_TOO_LARGE']))
  // One member replays its log, and the other needs a snapshot.
  expect(leader.status().firstIndex).toBeGreaterThan(absentSince + 1)
  cluster.kill(follower)
  await Promise.all([cluster.start(follower), cluster.start(absent)])
  const states = () => cluster.hosts.map((host) => host.member!.stateMachine)
  await cluster.until('one index', () => new Set(states().map((s) => s.appliedIndex)).size === 1)
  expect(new Set(states().map((state) => state.hash())).size).toBe(1)
  expect(cluster.hosts.flatMap(reportsOf)).toEqual([])
})

test('an entry that an old version nested too deeply is skipped and logged, also in a replay', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const {
    leader,
    followers: [follower],
  } = cluster
  leader.member!.driver.proposeHere(
    encodeRequest({ origin: ORIGIN, sequence: 1, request: nest(puts(1), 31) }),
  )
  const report = { level: 'error', index: leader.member!.status().lastIndex }
  // The second write stores the commit index.
  for (let i = 0; i < 2; i++) expect(await outcomeOf(cluster, follower!, EMPTY)).toBe('done')
  expect(cluster.hosts.map(reportsOf)).toMatchObject([[report], [report], [report]])
  cluster.kill(follower!)
  await cluster.start(follower!)
  expect(reportsOf(follower!)).toMatchObject([report, report])
  for (const host of cluster.hosts) expect(await valueAt(host, 'k0')).toBeUndefined()
})

test('the limit on examined keys applies to proposals only, and reveals nothing without permission', async () => {
  const settings = { txnKeysMax: 150, raisesNewCluster: true }
  const cluster = await MemberCluster.started({ count: 1, settings })
  const { leader } = cluster
  await cluster.until('the level', () => leader.member!.stateMachine.level > 0)
  await outcomeOf(cluster, leader, puts(100))
  const request = { ...puts(1, 2), compares: [GUARD, GUARD, GUARD] }
  expect(await outcomeOf(cluster, leader, request)).toBe('INVALID_ARGUMENT')
  leader.member!.driver.proposeHere(encodeRequest({ origin: ORIGIN, sequence: 1, request }))
  await outcomeOf(cluster, leader, EMPTY)
  expect(await valueAt(leader, 'k0')).toHaveLength(2)
  for (const change of [
    { action: 'addUser', user: 'root', passwordHash: Buffer.of(1), hasNoPassword: false },
    { action: 'grantRole', user: 'root', role: 'root' },
    { action: 'enable' },
  ] as const) {
    await outcomeOf(cluster, leader, { type: 'auth', change })
  }
  expect(await outcomeOf(cluster, leader, request)).toBe('UNAUTHENTICATED')
})

test('a REST list of the past passes many newer keys in slices, and ends if its client has gone', async () => {
  const cluster = await MemberCluster.started({ count: 1 })
  for (const count of [1, 5000]) await outcomeOf(cluster, cluster.leader, puts(count))
  const keys = new Keys(() => cluster.leader.member!)
  const request = {
    prefix: Buffer.of(),
    limit: 9,
    revision: 2,
    consistency: 'serializable',
  } as const
  const page = keys.list(request, CALL)
  const abandoned = watch(keys.list(request, { ...CALL, signal: AbortSignal.abort() }))
  await cluster.pass(10)
  expect([(await page).kvs.length, abandoned.outcome]).toEqual([1, 'TIMEOUT'])
})
