// The hash that members compare depends on the applied log and on nothing else, and computing it
// stays within its share of processor time.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../../lib/prng.ts'
import { encodeRequest, type RequestBody } from '../../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../../member/src/store/apply/state-restorer.ts'
import { State } from '../../../../../member/src/store/mvcc/state.ts'
import { type Slices, Store } from '../../../../../member/src/store/mvcc/store.ts'
import { initialMembershipOf } from '../../../../../member/src/store/node/start/recovery.ts'
import { HashJob } from '../../../../../member/src/store/node/state-check/hash-job.ts'
import {
  hashState,
  STATE_HASH_VERSION,
} from '../../../../../member/src/store/node/state-check/state-hash.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { ORIGIN, randomBody } from '../../apply/random-requests.ts'

const KEY = Buffer.from('key')
const LEASE = '00000000000000aa'

function apply(machine: StateMachine, request: RequestBody): void {
  const data = encodeRequest({ origin: ORIGIN, sequence: 1, request })
  machine.applyNormal(machine.appliedIndex + 1, 1, data)
}

function filled(peerUrl = 'http://a:1'): StateMachine {
  const membership = initialMembershipOf('token', [{ name: 'a', peerUrls: [peerUrl] }])
  const machine = new StateMachine(membership)
  const permission = { type: 'read', key: KEY, rangeEnd: new Uint8Array(0) } as const
  const requests: readonly RequestBody[] = [
    { type: 'memberAttributes', ...membership.members[0]!, peerUrls: [], level: 1 },
    { type: 'finalize', level: 1, epoch: undefined },
    { type: 'leaseGrant', id: LEASE, ttlSeconds: 5 },
    { type: 'put', key: KEY, value: Buffer.from('old') },
    { type: 'put', key: KEY, value: Buffer.from('new'), lease: LEASE },
    {
      type: 'auth',
      change: { action: 'addUser', user: 'u', passwordHash: KEY, hasNoPassword: false },
    },
    { type: 'auth', change: { action: 'addRole', role: 'r' } },
    { type: 'auth', change: { action: 'grantPermission', role: 'r', permission } },
  ]
  for (const request of requests) apply(machine, request)
  return machine
}

function finish(slices: Slices<string>, between?: () => void): string {
  for (;;) {
    const step = slices.next()
    if (step.done === true) return step.value
    between?.()
  }
}

function restored(machine: StateMachine): StateMachine {
  const [snapshot, restorer] = [machine.capture(), new StateMachineRestorer()]
  for (const chunk of snapshot.chunks()) restorer.addChunk(chunk)
  snapshot.release()
  return restorer.finish()
}

test('the hash of a state changes only with its version', () => {
  expect([STATE_HASH_VERSION, finish(hashState(filled()))]).toEqual([1, '684e85750524ded6'])
})

test('sweeps, snapshots, peer URLs and entries between the slices leave the hash alone', () => {
  const prng = new SeededPrng(8)
  const unswept = filled()
  let busy = filled('http://elsewhere:1')
  const advance = (): void => {
    const { revision } = busy.store
    const value = Buffer.alloc(prng.next(20_000), revision)
    const put = { type: 'put', key: Buffer.from(`k${prng.next(12)}`), value } as const
    const request = prng.next(3) === 0 ? put : randomBody(prng, revision)
    if (request.type === 'alarm') return
    for (const machine of [unswept, busy]) apply(machine, request)
    busy.maintain(prng.next(40))
  }
  for (let round = 0; round < 50; round++) {
    if (round % 10 === 0) busy = restored(busy)
    const expected = finish(hashState(unswept))
    expect(finish(hashState(busy, 3), advance)).toBe(expected)
    busy.maintain(prng.next(200))
  }
  expect(busy.store.usedBytes).toBeLessThan(unswept.store.usedBytes / 2)
})

test.each<[string, (machine: StateMachine) => unknown]>([
  ['a value', ({ store }) => store.get(KEY)!.value[0]!++],
  ['the history', ({ store }) => store.get(KEY, 2)!.value[0]!++],
  ['a lease', ({ leases }) => (leases as Map<string, number>).set(LEASE, 4)],
  ['a password', ({ auth }) => auth.users.get('u')!.passwordHash[0]!++],
  ['a permission', ({ auth }) => auth.roles.get('r')!.permissions[0]!.key[0]!++],
])('a byte changed in %s changes the hash', (_, damage) => {
  const machine = filled()
  damage(machine)
  expect(finish(hashState(machine))).not.toBe(finish(hashState(filled())))
})

function hashWith(deadlineMs: number): string {
  const machine = filled()
  const store = machine.store as Store
  store.put({ key: KEY, value: KEY, deadlineMs })
  return finish(hashState(machine))
}

test('states that differ only in one deadline have different hashes', () => {
  const hashes = [0, 1, 2, 1 + 2 ** 32].map(hashWith)
  expect(new Set([...hashes, hashWith(1)]).size).toBe(hashes.length)
})

test('a key that has dropped out of the index changes the hash', () => {
  const state = new State()
  const store = new Store({ state, remembered: [] })
  store.put({ key: KEY, value: KEY })
  const before = finish(store.fingerprint(1))
  state.index.remove(state.index.seek(KEY))
  expect(finish(store.fingerprint(1))).not.toBe(before)
})

test('a job works in slices, asks for a rest of over 50 times its work, and can be cancelled', async () => {
  const machine = filled()
  let workedMs = 0
  const job = new HashJob({
    slices: hashState(machine, 1),
    clock: { monotonicMs: () => (workedMs += 2), wallMs: () => 0 },
    timers: new ManualTimers(),
    isUrgent: () => false,
    onHash: () => undefined,
    onFailure: (error) => expect.unreachable(String(error)),
  })
  await Promise.resolve()
  expect(job.isRunning).toBe(true)
  // Each reading of the clock takes 2 ms: one interval for the first slice, two for the second.
  expect(job.restMs).toBeGreaterThan(50 * 6)
  apply(machine, { type: 'compaction', revision: 3 })
  expect(machine.maintain(1000)).toBe(true)
  job.cancel()
  expect(machine.maintain(1000)).toBe(false)
})

const unexpected = (what: unknown) => expect.unreachable(String(what))

test.each([
  { member: 'an idle member', lateMs: 0, isUrgent: false, sliceMs: 0.25 },
  { member: 'a member whose timers are 6 ms late', lateMs: 6, isUrgent: false, sliceMs: 1 },
  { member: 'a member that was suspended', lateMs: 5000, isUrgent: false, sliceMs: 2 },
  { member: 'a member whose compaction waits', lateMs: 0, isUrgent: true, sliceMs: 2 },
])('a slice on $member takes $sliceMs ms', ({ lateMs, isUrgent, sliceMs }) => {
  const timers = new ManualTimers()
  const turns: (() => void)[] = []
  timers.endOfTurn = (callback) => void turns.push(callback)
  function* endless(): Slices<string> {
    for (;;) yield timers.block(1 / 16)
  }
  const options = { clock: timers, timers, onHash: unexpected, onFailure: unexpected }
  const job = new HashJob({ ...options, slices: endless(), isUrgent: () => isUrgent })
  turns.shift()!()
  const beforeMs = job.restMs
  timers.block(2 + lateMs)
  if (isUrgent) turns.shift()!()
  else timers.advance(0)
  expect((job.restMs - beforeMs) / 70).toBeCloseTo(sliceMs, 1)
})
