// Tests leases in the replicated state: each is granted once, takes its keys with it when revoked,
// survives snapshots and restores, and counts against the quota.

import { beforeEach, expect, test } from 'vitest'
import {
  encodeRequest,
  type RequestBody,
  requestCost,
} from '../../../../member/src/store/apply/request.ts'
import {
  type ApplyOutcome,
  type MemberRecord,
  StateMachine,
} from '../../../../member/src/store/apply/state-machine.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const ID = '0000000000000001' as MemberId
const [FIRST, SECOND] = ['00000000000000aa', '00000000000000bb'] as [string, string]
const CONF_STATE = {
  voters: [ID],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
}
const MEMBER: MemberRecord = {
  id: ID,
  name: 'a',
  peerUrls: [],
  clientUrls: [],
  apiUrls: [],
  version: '1',
  level: 1,
}

let machine: StateMachine

function apply(request: RequestBody, quotaBytes?: number): ApplyOutcome {
  const quota = quotaBytes === undefined ? {} : { quotaBytes }
  const data = encodeRequest({ origin: ID, sequence: 1, ...quota, request })
  return machine.applyNormal(machine.appliedIndex + 1, 1, data)!.outcome
}

function grant(id: string, ttlSeconds = 60): ApplyOutcome {
  return apply({ type: 'leaseGrant', id, ttlSeconds })
}

function put(key: string, lease = '', value = 'x'): ApplyOutcome {
  return apply({ type: 'put', key: Buffer.from(key), value: Buffer.from(value), lease })
}

function keys(of = machine): string[] {
  const everything = { key: new Uint8Array(1), rangeEnd: new Uint8Array(1) }
  const found = of.store.range(everything)
  if (!found.ok) throw new Error(found.reason)
  return Array.from({ length: found.kvs.length }, (_, i) => {
    const { key, lease } = found.kvs.at(i)
    return `${Buffer.from(key).toString()} ${lease}`.trim()
  })
}

beforeEach(() => {
  machine = new StateMachine({ members: [MEMBER], confState: CONF_STATE })
  apply({ type: 'finalize', level: 1, epoch: undefined })
})

test('a lease is granted once, and revoking it deletes exactly its keys in one revision', () => {
  expect(grant(FIRST)).toMatchObject({ type: 'leaseGrant', id: FIRST, ttlSeconds: 60 })
  expect(grant(FIRST, 5)).toMatchObject({ reason: 'leaseExists' })
  grant(SECOND)
  for (const key of ['a', 'b', 'c']) put(key, FIRST)
  put('b')
  put('d', SECOND)
  expect(put('e', '00000000000000cc')).toMatchObject({ reason: 'leaseNotFound' })
  const { revision } = machine.store
  const revoke = { type: 'leaseRevoke', id: FIRST } as const
  expect(apply(revoke)).toMatchObject({ type: 'leaseRevoke', revision: revision + 1 })
  expect(keys()).toEqual(['b', `d ${SECOND}`])
  expect([...machine.leases]).toEqual([[SECOND, 60]])
  expect(apply(revoke)).toMatchObject({ reason: 'leaseNotFound' })
  // The ID may be granted again, and has none of its earlier keys.
  grant(FIRST)
  apply(revoke)
  expect(keys()).toEqual(['b', `d ${SECOND}`])
})

test.each(['success', 'failure', 'nested'])(
  'a transaction does not attach a key to a missing lease (%s)',
  (place) => {
    const put = { key: Buffer.from('a'), value: Buffer.from('x'), lease: FIRST }
    const ops = [{ type: 'put', put }] as const
    const none = { compares: [], success: [], failure: [] }
    // A key that does not exist has version 0.
    const isThere = { key: Buffer.from('none'), target: 'version', result: 'greater', number: 0 }
    const inner = { ...none, success: ops }
    const txns: Readonly<Record<string, object>> = {
      success: inner,
      failure: { ...none, compares: [isThere], failure: ops },
      nested: { ...none, success: [{ type: 'txn', txn: inner }] },
    }
    const request = { type: 'txn', ...txns[place] } as RequestBody
    expect(apply(request)).toMatchObject({ reason: 'leaseNotFound' })
    grant(FIRST)
    expect(apply(request)).toMatchObject({ type: 'txn' })
    apply({ type: 'leaseRevoke', id: FIRST })
    expect(keys()).toEqual([])
  },
)

test('a new cluster inherits the leases and the level, and a revocation still deletes the keys', () => {
  grant(FIRST)
  put('a', FIRST)
  put('b')
  machine = machine.forNewCluster({
    members: [MEMBER],
    confState: CONF_STATE,
    raiseRevisionBy: 1000,
    compacts: true,
  })
  expect([machine.level, machine.membershipEpoch, machine.removed.size]).toEqual([1, 0, 0])
  expect([...machine.leases]).toEqual([[FIRST, 60]])
  apply({ type: 'leaseRevoke', id: FIRST })
  expect(keys()).toEqual(['b'])
})

test('a write uses as much quota as its estimated cost, and deleting it frees all of that', () => {
  const before = machine.quotaUsedBytes
  const requests: readonly RequestBody[] = [
    { type: 'leaseGrant', id: FIRST, ttlSeconds: 60 },
    { type: 'put', key: Buffer.from('key'), value: Buffer.alloc(1000), lease: FIRST },
    { type: 'put', key: Buffer.from('other'), value: Buffer.alloc(10), lease: FIRST },
  ]
  for (const request of requests) {
    const usedBytes = machine.quotaUsedBytes
    const cost = requestCost(request)
    expect(apply(request, usedBytes + cost)).toMatchObject({ reason: 'noSpace' })
    expect(apply(request, usedBytes + cost + 1).type).toBe(request.type)
    expect(machine.quotaUsedBytes - usedBytes).toBe(cost)
  }
  apply({ type: 'leaseRevoke', id: FIRST }, 1)
  expect(machine.quotaUsedBytes).toBe(before)
})

test('there are at most a million leases, and each revocation frees capacity for one', () => {
  // All but the last are only counted: granting them would take seconds.
  const leases = machine.leases as Map<unknown, number>
  for (let i = 1; i < 1_000_000; i++) leases.set(i, 60)
  for (let round = 0; round < 10; round++) {
    const [id, other] = round % 2 === 0 ? [FIRST, SECOND] : [SECOND, FIRST]
    expect(grant(id)).toMatchObject({ type: 'leaseGrant', id })
    expect(grant(other)).toMatchObject({ reason: 'tooManyLeases' })
    apply({ type: 'leaseRevoke', id })
  }
  leases.clear()
})
