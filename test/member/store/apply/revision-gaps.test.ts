// A client that has seen writes which a restore lost must start over, and no other client.

import { describe, expect, test } from 'vitest'
import { encodeRequest, type RequestBody } from '../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../member/src/store/apply/state-restorer.ts'
import { atOnce, Watchers } from '../../../../member/src/store/mvcc/store.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

type Store = StateMachine['store']

const id = '0000000000000001' as MemberId
const CLUSTER = {
  members: [{ id, name: 'n1', version: '1', level: 2, peerUrls: [], clientUrls: [], apiUrls: [] }],
  confState: { voters: [id], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false },
}
const key = Buffer.from('k')
const put = (name: string) => ({ type: 'put', key: Buffer.from(name), value: key }) as const

function apply(machine: StateMachine, request: RequestBody, timeMs = 100) {
  const data = encodeRequest({ origin: id, sequence: 1, timeMs, request })
  return machine.applyNormal(machine.appliedIndex + 1, 1, data)
}

/** Restores revision 4, and raises it to 100. A snapshot of etcd has no times. */
function restored({ timeMs }: { readonly timeMs: number }): StateMachine {
  const old = new StateMachine(CLUSTER)
  apply(old, { type: 'finalize', level: 2, epoch: undefined }, timeMs)
  for (const name of 'kkk') apply(old, put(name), timeMs)
  return old.forNewCluster({ ...CLUSTER, raiseRevisionBy: 96, compacts: false })
}

function throughSnapshot(machine: StateMachine): StateMachine {
  const restorer = new StateMachineRestorer()
  for (const chunk of machine.capture().chunks()) restorer.addChunk(chunk)
  return restorer.finish()
}

/** Returns the revisions that a watcher receives, or the compact revision that it is told. */
function watched(store: Store, startRevision: number): number[] | number {
  const revisions: number[] = []
  let compactRevision: number | undefined
  const watchers = new Watchers(store)
  watchers.add(
    { key, startRevision },
    {
      isReady: true,
      deliver: ({ records, rows }) =>
        revisions.push(...rows.map((row) => records.modRevision(row))),
      compacted: (revision) => (compactRevision = revision),
    },
  )
  while (watchers.catchUp({ recordsMax: 1, bytesMax: Infinity }));
  return compactRevision ?? revisions
}

const reads = (at: number) => [{ type: 'range', range: { key, revision: at } }] as const

function txnAt(revision: number) {
  // The branch that is not taken never causes a refusal.
  return { compares: [], success: reads(revision), failure: reads(50) }
}

/** Returns the refusal, on which all four ways to read must agree. */
function read(store: Store, revision: number): string {
  const answers = [
    store.range({ key, revision }),
    atOnce(store.rangeInSlices({ key, revision })),
    store.readTxn(txnAt(revision)),
    atOnce(store.readTxnInSlices(txnAt(revision))),
  ].map((result) => (result.ok ? 'ok' : `${result.reason} ${result.compactRevision}`))
  return [...new Set(answers)].join()
}

function expectGap({ store }: StateMachine, later: readonly number[]): void {
  const starts = [1, 4, 5, 6, 99, 100, 101].map((start) => watched(store, start))
  expect(starts).toEqual([[2, 3, 4, ...later], [4, ...later], later, 100, 100, later, later])
  expect([1, 4, 100].map((at) => read(store, at))).toEqual(['ok', 'ok', 'ok'])
  expect([5, 99].map((at) => read(store, at))).toEqual(['compacted 100', 'compacted 100'])
}

describe.each([{ timeMs: 100 }, { timeMs: 0 }])('after a restore of the time $timeMs', (source) => {
  test('only revisions of the lost history are compacted, also after a write and a snapshot', () => {
    const machine = restored(source)
    expectGap(machine, [])
    apply(machine, put('k'))
    expectGap(machine, [101])
    expectGap(throughSnapshot(machine), [101])
  })

  test('a compaction at a lost revision does not make it readable', () => {
    const machine = restored(source)
    apply(machine, { type: 'compaction', revision: 7 })
    const { store } = throughSnapshot(machine)
    expect([read(store, 7), watched(store, 8)]).toEqual(['compacted 100', 100])
  })

  test('trimmed revisions are no gap, and hide none', () => {
    const machine = restored(source)
    for (const name of 'mmmmmk') apply(machine, put(name))
    apply(machine, { type: 'trimHistory', prefix: Buffer.from('m'), revision: 106 })
    const { store } = throughSnapshot(machine)
    expect([100, 102].map((at) => read(store, at))).toEqual(['ok', 'ok'])
    expect([100, 103].map((start) => watched(store, start))).toEqual([[106], [106]])
    expect([read(store, 5), watched(store, 6)]).toEqual(['compacted 104', 104])
  })
})

test('a revision that a restore reached stays valid through a second one with no write between', () => {
  const first = restored({ timeMs: 100 })
  apply(first, { type: 'compaction', revision: 1 }, 200)
  const second = first.forNewCluster({ ...CLUSTER, raiseRevisionBy: 100, compacts: false })
  apply(second, put('k'), 300)
  const { store, revisions } = throughSnapshot(second)
  expect(revisions.at(150)).toEqual({ kind: 'found', revision: 100 })
  const answers = [99, 100, 101].map((at) => read(store, at))
  expect(answers).toEqual(['compacted 200', 'ok', 'compacted 200'])
  expect([6, 101, 102].map((start) => watched(store, start))).toEqual([200, [201], 200])
})

test('a transaction in the log ignores gaps, as members of older versions do', () => {
  const machine = restored({ timeMs: 100 })
  expect(apply(machine, { type: 'txn', ...txnAt(50) })?.outcome.type).toBe('txn')
})
