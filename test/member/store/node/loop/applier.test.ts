// Committed entries are applied in slices that leave time for heartbeats. Each request is completed
// by its own entry, and the log's tail in memory is bounded.

import { expect, test } from 'vitest'
import { encodeRequest, type RequestBody } from '../../../../../member/src/store/apply/request.ts'
import {
  type ApplyResult,
  StateMachine,
} from '../../../../../member/src/store/apply/state-machine.ts'
import { Applier } from '../../../../../member/src/store/node/loop/applier.ts'
import { Proposals } from '../../../../../member/src/store/node/requests/proposals.ts'
import { Reads } from '../../../../../member/src/store/node/requests/reads.ts'
import type { Entry, MemberId } from '../../../../../member/src/wire/raft-types.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const OWN = '000000000000000a'
const OTHER = '000000000000000b'
const SLICE_MS = 5
const KIB = 1024
const CONF_STATE = {
  voters: ['0000000000000001' as MemberId],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
}
const NO_URLS = { peerUrls: [], clientUrls: [], apiUrls: [] }
const MEMBER = { id: CONF_STATE.voters[0]!, name: 'n1', version: '0.2.0', level: 1, ...NO_URLS }

function entry(index: number, { term = 1, sequence = index, origin = OWN, bytes = 1 } = {}): Entry {
  const request = {
    type: 'put',
    key: Buffer.from(`k${index}`),
    value: Buffer.alloc(bytes),
  } as const
  const data = encodeRequest({ origin, sequence, request })
  return { index, term, type: 'normal', data, change: undefined }
}

function entries(from: number, to: number, options?: Parameters<typeof entry>[1]): Entry[] {
  return Array.from({ length: to - from + 1 }, (_, i) => entry(from + i, options))
}

function stateAt(index: number): StateMachine {
  const machine = new StateMachine({ members: [MEMBER], confState: CONF_STATE })
  for (let i = 1; i <= index; i++) machine.applyNormal(i, 1, new Uint8Array(0))
  return machine
}

/** `before` is already applied at the start, and `uncommitted` follows it in the log. */
function scene({
  tailBytesMax = Infinity,
  before = [] as Entry[],
  uncommitted = [] as Entry[],
  onInstalled = (): void => undefined,
} = {}) {
  const timers = new ManualTimers()
  /** The time that applying one entry takes on the clock. */
  const pace = { entryMs: 0 }
  const proposals = new Proposals<ApplyResult>({
    clock: timers,
    limits: { proposalsMax: 1000, proposalBytesMax: 1_000_000 },
  })
  const reads = new Reads({ clock: timers, readsMax: 10, retryMs: 1000, origin: OWN })
  const stateMachine = new StateMachine({ members: [MEMBER], confState: CONF_STATE })
  const applyNormal = stateMachine.applyNormal.bind(stateMachine)
  stateMachine.applyNormal = (...entryOf) => {
    timers.advance(pace.entryMs)
    return applyNormal(...entryOf)
  }
  for (const { index, term, data } of before) stateMachine.applyNormal(index, term, data)
  const counted = { entries: 0, bytes: 0 }
  const applier = new Applier(
    {
      proposals,
      reads,
      clock: timers,
      log: { error: () => undefined },
      origin: OWN,
      tailBytesMax: () => tailBytesMax,
      onInstalled,
      onApplied: (count, bytes) => {
        counted.entries += count
        counted.bytes += bytes
      },
    },
    { stateMachine, entries: [...before, ...uncommitted] },
  )
  const applyAll = (): void => {
    for (let i = 0; i < 1000 && applier.hasWork; i++) applier.applySlice()
  }
  return { timers, pace, proposals, reads, applier, applyAll, counted }
}

test('a long queue yields to the event loop every few milliseconds, and is applied completely and in order', () => {
  const { timers, pace, applier, counted } = scene()
  pace.entryMs = 1
  applier.enqueue(entries(1, 50))
  expect(applier.applySlice()).toBeLessThan(50)
  applier.enqueue(entries(51, 60))
  for (let slices = 1; applier.hasWork; slices++) {
    const startMs = timers.monotonicMs()
    expect(applier.applySlice()).toBe(applier.stateMachine.appliedIndex)
    // The clock is checked after every few entries.
    expect(timers.monotonicMs() - startMs).toBeLessThan(2 * SLICE_MS)
    expect(slices).toBeLessThan(20)
  }
  expect([applier.stateMachine.appliedIndex, applier.applySlice()]).toEqual([60, undefined])
  const bytes = entries(1, 60).reduce((sum, { data }) => sum + data.length, 0)
  expect([counted, applier.appliedBytes]).toEqual([{ entries: 60, bytes }, bytes])
})

test('an entry completes the local request that it carries, and not one with the same sequence from another origin', async () => {
  const { proposals, reads, applier } = scene()
  const answers = [1, 2].map(() =>
    proposals.add({ data: new Uint8Array(1), timeoutMs: 100, read: ({ sequence }) => sequence }),
  )
  proposals.sent(1, proposals.takeUnsent(1, 100))
  const read = reads.wait(100)
  reads.confirmed(reads.startRound()!, 2, 0)
  applier.enqueue([entry(1, { sequence: 2, origin: OTHER })])
  applier.applySlice()
  expect([proposals.count, reads.count]).toEqual([2, 1])
  applier.enqueue([entry(2, { sequence: 2 }), entry(3, { sequence: 1 })])
  applier.applySlice()
  expect(await Promise.all([...answers, read])).toEqual([1, 2, undefined])
})

test('the first entry of a later term marks the requests that were sent before it as lost', () => {
  const { proposals, applier } = scene()
  void proposals.add({ data: new Uint8Array(1), timeoutMs: 100, read: () => 0 })
  proposals.sent(1, proposals.takeUnsent(1, 100))
  applier.enqueue(entries(1, 2, { origin: OTHER }))
  applier.applySlice()
  expect(proposals.hasUnsent).toBe(false)
  applier.enqueue([entry(3, { term: 2, origin: OTHER })])
  applier.applySlice()
  expect(proposals.takeUnsent(2, 100)).toHaveLength(1)
})

test('the tail of applied entries in memory is bounded at startup, afterwards, and after a snapshot', () => {
  const tailBytesMax = 512 * KIB
  const large = { bytes: 10 * KIB }
  const before = entries(1, 150, large)
  // Entries that are not known to be committed are not part of the tail yet.
  const { applier, applyAll } = scene({
    tailBytesMax,
    before,
    uncommitted: entries(151, 300, large),
  })
  let forgotten = 0
  const mustKeepTail = (): void => {
    forgotten = applier.compactable() ?? forgotten
    const keptBytes = (applier.stateMachine.appliedIndex - forgotten) * large.bytes
    // The tail is dropped in steps.
    expect(keptBytes).toBeLessThanOrEqual(tailBytesMax + 150 * KIB)
    expect(keptBytes).toBeGreaterThan(tailBytesMax - 150 * KIB)
  }
  mustKeepTail()
  for (let index = 151; index <= 300; index++) {
    applier.enqueue([entry(index, large)])
    applyAll()
    mustKeepTail()
  }
  applier.pause()
  applier.install(stateAt(400), { index: 400, term: 1, confState: CONF_STATE })
  forgotten = 400
  for (let index = 401; index <= 600; index++) {
    applier.enqueue([entry(index, large)])
    applyAll()
    if (index >= 450) mustKeepTail()
  }
})

test('a snapshot replaces the queued entries, and later entries wait until it is installed', async () => {
  const { proposals, reads, applier, applyAll } = scene({ tailBytesMax: 100 * KIB })
  const lost = proposals.add({ data: new Uint8Array(1), timeoutMs: 100, read: () => 0 })
  proposals.sent(1, proposals.takeUnsent(1, 100))
  const read = reads.wait(100)
  reads.confirmed(reads.startRound()!, 9, 0)
  applier.enqueue(entries(1, 2, { bytes: 100 * KIB, origin: OTHER }))
  applyAll()
  applier.enqueue(entries(3, 4))
  applier.pause()
  applier.enqueue(entries(10, 11))
  expect([applier.hasWork, applier.applySlice()]).toEqual([false, undefined])
  const restored = stateAt(9)
  const meta = { index: 9, term: 1, confState: CONF_STATE }
  expect(() => applier.install(restored, { ...meta, index: 8 })).toThrow('another index')
  applier.install(restored, meta)
  await expect(lost).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await read
  // The log in memory begins after the snapshot, so there is nothing older to drop.
  expect(applier.compactable()).toBe(undefined)
  applyAll()
  expect([applier.stateMachine, restored.appliedIndex]).toEqual([restored, 11])
})

test('the member is notified of a snapshot before the waiting reads, so that the new users authorize them', () => {
  const order: string[] = []
  const { reads, applier } = scene({ onInstalled: () => void order.push('installed') })
  const confirmed = () => void order.push('read')
  reads.enter(
    { timeoutAtMs: 0, settled: false, confirmed, failed: () => order.push('failed') },
    100,
  )
  reads.confirmed(reads.startRound()!, 9, 0)
  applier.pause()
  applier.install(stateAt(9), { index: 9, term: 1, confState: CONF_STATE })
  expect(order).toEqual(['installed', 'read'])
})

/**
 * Returns a store of 3,000 keys, whose next entry has a guard and a sorted range over all of them.
 * Each clock reading takes 1 ms.
 */
function costlyScene(origin: string, lastRequests: readonly RequestBody[] = []) {
  const putCount = 3000 - lastRequests.length
  const last = lastRequests.map((request, i): Entry => {
    return { ...entry(putCount + 1 + i), data: encodeRequest({ origin, sequence: 1, request }) }
  })
  const made = scene({ before: [...entries(1, putCount), ...last] })
  let nowMs = 0
  made.timers.monotonicMs = () => nowMs++
  const all = { key: Buffer.from('k'), rangeEnd: Buffer.from('l') }
  const request = {
    type: 'txn',
    compares: [{ ...all, target: 'version', result: 'equal', number: 1 }],
    success: [
      { type: 'range', range: { ...all, sortTarget: 'value' } },
      { type: 'delete', delete: { key: Buffer.from('k1') } },
    ],
    failure: [],
  } as const
  const data = encodeRequest({ origin, sequence: 1, quotaBytes: 2 ** 40, request })
  made.applier.enqueue([{ ...entry(3001), data }, entry(3002)])
  return made
}

test('a costly transaction yields to the event loop, and only its own member reads its ranges (X12)', async () => {
  const [own, other] = [costlyScene(OWN), costlyScene(OTHER)]
  const answer = own.proposals.add({
    data: new Uint8Array(1),
    timeoutMs: 100,
    read: ({ outcome }) => structuredClone(outcome),
  })
  const indexesOf = ({ applier }: typeof own): unknown[] =>
    [1, 2, 3].map(() => applier.applySlice())
  expect(indexesOf(other)).toEqual([3000, 3002, undefined])
  expect(indexesOf(own)).toEqual([3000, 3000, 3000])
  own.applyAll()
  expect(await answer).toMatchObject({
    txn: { responses: [{ range: { count: 3000 } }, { delete: { deleted: 1 } }] },
  })
  expect(own.applier.stateMachine.hash()).toBe(other.applier.stateMachine.hash())
})

test('a costly transaction without permission is refused at once (X12)', () => {
  const changes = [
    { action: 'addUser', user: 'root', passwordHash: Buffer.from('hash'), hasNoPassword: false },
    { action: 'grantRole', user: 'root', role: 'root' },
    { action: 'enable' },
  ] as const
  const { applier } = costlyScene(OWN, [
    { type: 'finalize', level: 1, epoch: undefined },
    ...changes.map((change) => ({ type: 'auth', change }) as const),
  ])
  expect(applier.applySlice()).toBe(3002)
  expect(applier.stateMachine.store.get(Buffer.from('k1'))).toBeDefined()
})

test('a request does not time out while its own entry is being applied (X12)', async () => {
  const { applier, proposals, timers } = costlyScene(OWN)
  const data = new Uint8Array(1)
  const answer = proposals.add({ data, timeoutMs: 10, read: ({ outcome }) => outcome.type })
  while (applier.hasWork) {
    applier.applySlice()
    proposals.sweep(timers.monotonicMs())
  }
  expect(await answer).toBe('txn')
})

const LEASE = '00000000000000ab'
const PREFIX = { key: Buffer.from('k'), rangeEnd: Buffer.from('l') }

test.each<RequestBody>([
  { type: 'deleteRange', ...PREFIX },
  { type: 'txn', compares: [], success: [{ type: 'delete', delete: PREFIX }], failure: [] },
  { type: 'leaseRevoke', id: LEASE },
])('a $type of many keys yields to the event loop, and takes effect atomically (X12)', (bulk) => {
  const requests: RequestBody[] = [
    { type: 'finalize', level: 1, epoch: undefined },
    { type: 'leaseGrant', id: LEASE, ttlSeconds: 60 },
  ]
  for (let i = 0; i < 6000; i++) {
    requests.push({ type: 'put', key: Buffer.from(`k${i}`), value: PREFIX.key, lease: LEASE })
  }
  const log = [...requests, bulk].map((request, i): Entry => {
    return { ...entry(i + 1), data: encodeRequest({ origin: OTHER, sequence: i, request }) }
  })
  const { applier, timers } = scene({ before: log.slice(0, -1) })
  let nowMs = 0
  timers.monotonicMs = () => (nowMs += SLICE_MS)
  const { stateMachine: state } = applier
  const seen = ({ appliedIndex, store, leases } = state) => [
    appliedIndex,
    store.revision,
    store.keyCount,
    leases.size,
  ]
  const [before, hashBefore] = [seen(), state.hash()]
  applier.enqueue(log.slice(-1))
  let writingCount = 0
  let hashMeanwhile: number | undefined
  while (applier.applySlice() === requests.length) {
    expect(seen()).toEqual(before)
    if (state.store.isWriting && ++writingCount === 5) hashMeanwhile = state.hash()
  }
  expect(hashMeanwhile).toBe(hashBefore)
  expect(writingCount).toBeGreaterThan(10)
  const replayed = scene({ before: log }).applier.stateMachine
  expect([seen(), state.hash()]).toEqual([seen(replayed), replayed.hash()])
  expect([state.store.revision, state.store.keyCount]).toEqual([before[1]! + 1, 0])
})

test('a snapshot ends the work on a costly transaction', () => {
  const { applier } = costlyScene(OWN)
  applier.applySlice()
  applier.pause()
  applier.install(stateAt(4000), { index: 4000, term: 1, confState: CONF_STATE })
  applier.enqueue([entry(4001)])
  expect(applier.applySlice()).toBe(4001)
})

test('the tail is also bounded by its number of entries, with a higher bound for a peer that catches up', () => {
  const data = new Uint8Array(0)
  const before = Array.from(
    { length: 260_000 },
    (_, i): Entry => ({ index: i + 1, term: 1, type: 'normal', data, change: undefined }),
  )
  const { applier } = scene({ before })
  expect(applier.compactable(0)).toBe(undefined)
  expect(applier.compactable()).toBeCloseTo(10_000, -3)
})
