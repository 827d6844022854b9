// Tests the eviction of disposable keys against a model, through compactions and snapshots.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import {
  encodeRequest,
  type RequestBody,
  requestIn,
} from '../../../../member/src/store/apply/request.ts'
import { isBulk, StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../member/src/store/apply/state-restorer.ts'
import { atOnce } from '../../../../member/src/store/mvcc/store.ts'
import { hashState } from '../../../../member/src/store/node/state-check/state-hash.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const id = '0000000000000001' as MemberId
const CLUSTER = {
  members: [{ id, name: 'n1', version: '1', level: 3, peerUrls: [], clientUrls: [], apiUrls: [] }],
  confState: { voters: [id], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false },
}
const QUOTA = 64_000
const [DURABLE, CACHE, COUNTER, MESSAGE] = [0, 1, 2, 3]
const SHARES = [Infinity, 1 / 4, 1 / 16, 1 / 16]

function put(name: string, disposable: number, bytes = 1) {
  const value = Buffer.alloc(bytes, '1')
  return { type: 'put', key: Buffer.from(name), value, disposable } as const
}

function entryOf(request: RequestBody, quotaBytes = QUOTA): Uint8Array {
  return encodeRequest({ origin: id, sequence: 1, request, quotaBytes, timeMs: 100 })
}

function apply(machine: StateMachine, request: RequestBody, quotaBytes = QUOTA) {
  return machine.applyNormal(machine.appliedIndex + 1, 1, entryOf(request, quotaBytes))!.outcome
}

function applyInSlices(machine: StateMachine, request: RequestBody) {
  const decoded = requestIn(entryOf(request))
  if (!isBulk(decoded, { isCostlyTxn: () => true })) return apply(machine, request)
  const position = { index: machine.appliedIndex + 1, term: 1 }
  return atOnce(machine.applyInSlices(position, decoded, { skipsRanges: false })).outcome
}

function finalized(): StateMachine {
  const machine = new StateMachine(CLUSTER)
  apply(machine, { type: 'finalize', level: 3, epoch: undefined })
  return machine
}

function restored(machine: StateMachine): StateMachine {
  const restorer = new StateMachineRestorer()
  for (const chunk of machine.capture().chunks()) restorer.addChunk(chunk)
  return restorer.finish()
}

function namesIn({ store }: StateMachine): string[] {
  const found = store.range({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) })
  if (!found.ok) throw new Error(found.reason)
  return Array.from({ length: found.kvs.length }, (_, row) =>
    Buffer.from(found.kvs.key(row)).toString(),
  )
}

/** The keys are in the order of their last write. */
class Model extends Map<string, { disposable: number; bytes: number }> {
  evictedCount = 0

  write(name: string, disposable: number, valueBytes: number): void {
    this.delete(name)
    this.set(name, { disposable, bytes: 256 + name.length + valueBytes })
    const freeBytes = QUOTA - this.#bytesOf(DURABLE)
    for (const [other, entry] of this) {
      const isOver = this.#bytesOf(entry.disposable) > SHARES[entry.disposable]! * freeBytes
      if (!isOver || other === name) continue
      this.delete(other)
      this.evictedCount++
    }
  }

  #bytesOf(disposable: number): number {
    const entries = [...this.values()].filter((entry) => entry.disposable === disposable)
    return entries.reduce((sum, { bytes }) => sum + bytes, 0)
  }
}

test('random writes evict as a model does, also on a member that restarts and never sweeps', () => {
  const prng = new SeededPrng(1)
  const machine = finalized()
  let copy = finalized()
  const model = new Model()
  for (let step = 1; step <= 3000; step++) {
    const [name, disposable, kind] = [`k${prng.next(150)}`, prng.next(4), prng.next(100)]
    const write = put(name, disposable, 1 + prng.next(400))
    const { key } = write
    let request: RequestBody = { type: 'compaction', revision: machine.store.revision }
    if (kind < 70) {
      const success = [{ type: 'put', put: write } as const]
      request = kind < 40 ? write : { type: 'txn', compares: [], success, failure: [] }
      model.write(name, disposable, write.value.length)
    } else if (kind < 85) {
      request = { type: 'increment', key: Buffer.from(`${name}n`), by: 0, ttlMs: 0, disposable }
      model.write(`${name}n`, disposable, 1)
    } else if (kind < 90) request = { type: 'touch', key, ttlMs: 1000 }
    else if (kind < 98) {
      request = { type: 'deleteRange', key, rangeEnd: Buffer.from(`${name}~`) }
      for (const other of model.keys()) if (other.startsWith(name)) model.delete(other)
    }
    const { revision } = machine.store
    expect(applyInSlices(copy, request)).toEqual(apply(machine, request))
    expect(machine.store.revision).toBeLessThanOrEqual(revision + 1)
    expect(namesIn(machine).join()).toBe([...model.keys()].toSorted().join())
    machine.maintain(50)
    if (step % 200 !== 0) continue
    expect(atOnce(hashState(copy))).toBe(atOnce(hashState(machine)))
    copy = restored(machine)
  }
  expect(model.evictedCount).toBeGreaterThan(500)
})

test('with every class at its limit, durable keys get the whole quota', () => {
  const [plain, flooded] = [finalized(), finalized()]
  for (let i = 0; i < 300; i++) apply(flooded, put(`d${i}`, 1 + (i % 3)))
  expect(flooded.quotaUsedBytes).toBeGreaterThan(QUOTA / 3)
  for (const [i, bytes] of [50_000, ...Array.from({ length: 20 }, () => 500)].entries()) {
    for (const machine of [plain, flooded]) apply(machine, put(`k${i}`, DURABLE, bytes))
    expect(flooded.durableBytes).toBe(plain.quotaUsedBytes)
    expect(flooded.quotaUsedBytes).toBeLessThan(QUOTA)
  }
  expect(namesIn(flooded)).toEqual(namesIn(plain))
})

test('a write that exceeds its class or names none changes nothing and raises no alarm', () => {
  const machine = finalized()
  apply(machine, put('durable', DURABLE, 40_000))
  apply(machine, put('small', CACHE))
  expect(apply(machine, put('large', CACHE, 30_000))).toMatchObject({ reason: 'exceedsClass' })
  expect(apply(machine, put('large', MESSAGE, 2000))).toMatchObject({ reason: 'exceedsClass' })
  expect(apply(machine, put('odd', 4))).toMatchObject({ reason: 'unknownClass' })
  expect([namesIn(machine), machine.isFull(QUOTA)]).toEqual([['durable', 'small'], false])
})

test('a cluster below feature level 3 refuses a disposable put', () => {
  const machine = new StateMachine(CLUSTER)
  apply(machine, { type: 'finalize', level: 2, epoch: undefined })
  expect(apply(machine, put('k', CACHE))).toMatchObject({ reason: 'unsupported' })
})

test('after the quota is lowered, each write evicts a bounded batch', () => {
  const machine = finalized()
  for (let i = 0; i < 10_000; i++) apply(machine, put(`k${i}`, COUNTER), Infinity)
  const counts = [1, 2].map(() => {
    apply(machine, put('durable', DURABLE))
    return machine.store.keyCount
  })
  expect(counts).toEqual([1 + 10_000 - 8192, 1 + 15])
})

test('a touch keeps the class of a leased key', () => {
  const machine = finalized()
  apply(machine, { type: 'leaseGrant', id, ttlSeconds: 5 })
  const write = { ...put('k', CACHE), lease: id }
  apply(machine, write)
  apply(machine, { type: 'touch', key: write.key, ttlMs: 1000 })
  expect(machine.store.get(write.key)).toMatchObject({ lease: '', disposable: CACHE })
})

test('the state check sees a class, and older versions refuse its snapshot as too new', () => {
  const machines = [DURABLE, CACHE, COUNTER].map((disposable) => {
    const machine = finalized()
    apply(machine, put('k', disposable))
    return machine
  })
  expect(new Set(machines.map((machine) => atOnce(hashState(machine)))).size).toBe(3)
  const formats = machines.map(({ store }) => Buffer.concat([...store.capture().chunks()])[4])
  expect(formats).toEqual([1, 3, 3])
})
