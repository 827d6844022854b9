// Tests deadlines in the replicated state against a model, through compactions and snapshots.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import {
  encodeRequest,
  type RequestBody,
  requestIn,
} from '../../../../member/src/store/apply/request.ts'
import { type BulkRequest, StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../member/src/store/apply/state-restorer.ts'
import { DeadlineIndex } from '../../../../member/src/store/mvcc/deadline-index.ts'
import { atOnce } from '../../../../member/src/store/mvcc/store.ts'
import { hashState } from '../../../../member/src/store/node/state-check/state-hash.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const id = '0000000000000001' as MemberId
const CLUSTER = {
  members: [{ id, name: 'n1', version: '1', level: 3, peerUrls: [], clientUrls: [], apiUrls: [] }],
  confState: { voters: [id], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false },
}
const key = Buffer.from('k')
const value = Buffer.from('7')
const put = (name: string, expiry = {}) =>
  ({ type: 'put', put: { key: Buffer.from(name), value, ...expiry } }) as const

function apply(machine: StateMachine, request: RequestBody, timeMs = 0) {
  const data = encodeRequest({ origin: id, sequence: 1, request, timeMs })
  return machine.applyNormal(machine.appliedIndex + 1, 1, data)!.outcome
}

/** The cluster's time is 100. */
function finalized(): StateMachine {
  const machine = new StateMachine(CLUSTER)
  apply(machine, { type: 'finalize', level: 3, epoch: undefined }, 100)
  return machine
}

function restored(chunks: Iterable<Uint8Array>): StateMachine {
  const restorer = new StateMachineRestorer()
  for (const chunk of chunks) restorer.addChunk(chunk)
  return restorer.finish()
}

test('random writes match a model, also on a member that restarts and never sweeps', () => {
  const prng = new SeededPrng(1)
  const machine = finalized()
  let copy = finalized()
  const model = new Map<string, { count: number; deadlineMs: number }>()
  for (let timeMs = 101; timeMs < 8000; timeMs++) {
    const name = `k${prng.next(900)}`
    const ttlMs = prng.next(5) === 0 ? 0 : 1 + prng.next(3000)
    const target = { key: Buffer.from(name), ttlMs }
    const deadlineMs = ttlMs === 0 ? Infinity : timeMs + ttlMs
    const live = (model.get(name)?.deadlineMs ?? 0) > timeMs ? model.get(name) : undefined
    const kind = prng.next(100)
    let request: RequestBody = { type: 'compaction', revision: machine.store.revision }
    if (kind < 40) {
      request = { type: 'put', ...target, value }
      model.set(name, { count: 7, deadlineMs })
    } else if (kind < 65) {
      request = { type: 'touch', ...target }
      if (live !== undefined && ttlMs > 0) live.deadlineMs = deadlineMs
    } else if (kind < 90) {
      request = { type: 'increment', ...target, by: 2 }
      const kept = live?.deadlineMs === Infinity ? undefined : live
      model.set(name, { deadlineMs, ...kept, count: (live?.count ?? 0) + 2 })
    } else if (kind < 97) {
      request = { type: 'deleteRange', key: target.key }
      model.delete(name)
    } else if (kind < 99) {
      request = { type: 'expire' }
      for (const [other, entry] of model) if (entry.deadlineMs <= timeMs) model.delete(other)
    }
    expect(apply(copy, request, timeMs)).toEqual(apply(machine, request, timeMs))
    machine.maintain(50)
    if (timeMs % 500 !== 0) continue
    expect(atOnce(hashState(copy))).toBe(atOnce(hashState(machine)))
    copy = restored(machine.capture().chunks())
    const stored = [...model.keys()].map((other) => {
      const kv = copy.store.get(Buffer.from(other))!
      return { count: Number(Buffer.from(kv.value)), deadlineMs: kv.deadlineMs ?? Infinity }
    })
    expect([copy.store.keyCount, stored]).toEqual([model.size, [...model.values()]])
  }
})

test('a touch stores nothing, and reaches neither a snapshot nor a hash that has begun', () => {
  const machine = finalized()
  apply(machine, { type: 'put', key, value, ttlMs: 50 })
  const { revision, usedBytes } = machine.store
  const fingerprint = atOnce(machine.store.fingerprint(10))
  const [snapshot, hashing] = [machine.capture(), machine.store.fingerprint(10)]
  hashing.next()
  apply(machine, { type: 'touch', key, ttlMs: 900 })
  expect(machine.store).toMatchObject({ revision, usedBytes })
  expect(restored(snapshot.chunks()).store.get(key)?.deadlineMs).toBe(150)
  expect(atOnce(hashing)).toBe(fingerprint)
  expect(atOnce(machine.store.fingerprint(10))).not.toBe(fingerprint)
  apply(machine, { type: 'deleteRange', key })
  expect(machine.store.get(key, revision)?.deadlineMs).toBe(1000)
})

test('a leased key keeps its lease through an increment, and leaves it at a touch', () => {
  const machine = finalized()
  const lease = '00000000000000ab'
  apply(machine, { type: 'leaseGrant', id: lease, ttlSeconds: 5 })
  apply(machine, { type: 'put', key, value, lease })
  const incremented = apply(machine, { type: 'increment', key, by: 1, ttlMs: 5 })
  expect(incremented).toMatchObject({ lease, deadlineMs: 0 })
  apply(machine, { type: 'touch', key, ttlMs: 900 })
  apply(machine, { type: 'leaseRevoke', id: lease })
  apply(machine, { type: 'put', key, value, ignoreLease: true })
  expect(machine.store.get(key)).toMatchObject({ lease: '', deadlineMs: 1000, version: 4 })
})

test('each put of a transaction in slices gets its own deadline', () => {
  const machine = finalized()
  const inner = {
    compares: [],
    success: [put('a', { ttlMs: 1 })],
    failure: [put('x', { ttlMs: 2 })],
  }
  const success = [{ type: 'txn', txn: inner } as const, put('b'), put('c', { deadlineMs: 777 })]
  const request = { type: 'txn', compares: [], success, failure: [] } as const
  const decoded = requestIn(encodeRequest({ origin: id, sequence: 1, request, timeMs: 200 }))
  atOnce(
    machine.applyInSlices({ index: 2, term: 1 }, decoded as BulkRequest, { skipsRanges: true }),
  )
  const deadlines = ['a', 'b', 'c'].map((name) => machine.store.get(Buffer.from(name))!.deadlineMs)
  expect(deadlines).toEqual([201, undefined, 777])
})

test('a TTL whose deadline could not be stored is refused', () => {
  const request = { type: 'put', key, value, ttlMs: Number.MAX_SAFE_INTEGER } as const
  expect(apply(finalized(), request)).toMatchObject({ reason: 'invalidTtl' })
})

test('the index takes memory only for the entries that it still has', () => {
  const index = new DeadlineIndex()
  for (let i = 0; i < 100_000; i++) index.add(1 + (i % 977), i)
  for (let i = 0; i < 100_000; i++) if (i % 1000 !== 0) index.remove(1 + (i % 977), i)
  expect([index.countDue(Infinity, Infinity), index.earliestSequence]).toEqual([100, 0])
  expect(index.allocatedBytes).toBeLessThanOrEqual(8192)
})
