// Tests leader election against the fake API server on a manual clock. Two processes must never
// both believe that they lead, despite pauses, slow or unreachable servers, and wrong dates.

import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { systemTimers } from '../../../lib/clock.ts'
import { SeededPrng } from '../../../lib/prng.ts'
import { ELECTION_TIMES, LeaderElection } from '../../../operator/src/controller/leader-election.ts'
import { microTime } from '../../../operator/src/kube/micro-time.ts'
import type { KubeClient } from '../../../operator/src/kube/client.ts'
import { eventually } from '../../support/eventually.ts'
import { FakeApiServer } from '../../support/fake-api-server.ts'
import { clientOf, plainAccess, silentLog } from '../support.ts'
import { ProcessTime } from './process-time.ts'

const LEASE = { namespace: 'operators', name: 'raftbase-operator' }
const TARGET = { collection: 'coordination.k8s.io/v1/leases', ...LEASE }

interface Process {
  readonly name: string
  readonly time: ProcessTime
  readonly election: LeaderElection
  readonly aborter: AbortController
  /** `waiting`, `leading`, `lost`, `stopped` */
  state: string
  run: Promise<void>
}

let server: FakeApiServer
let processes: Process[]
let inFlight = 0

beforeEach(async () => {
  server = await FakeApiServer.start()
  processes = []
})

afterEach(async () => {
  for (const { aborter } of processes) aborter.abort()
  await settle()
  for (const { run } of processes) await run
  await server.stop()
})

function launch(name: string, options: { startMs?: number; isIdle?: true } = {}): Process {
  const time = new ProcessTime(options.startMs ?? 0)
  const aborter = new AbortController()
  const election = new LeaderElection({
    api: counted(clientOf(plainAccess(server.url), { time })),
    ...LEASE,
    identity: name,
    clock: time,
    timers: time,
    log: silentLog,
  })
  const run = async (): Promise<void> => {
    if (!(await election.acquire(aborter.signal))) return
    process.state = 'leading'
    process.state = await election.hold(aborter.signal)
  }
  const process: Process = {
    name,
    time,
    election,
    aborter,
    state: 'waiting',
    run: Promise.resolve(),
  }
  if (options.isIdle !== true) process.run = run()
  processes.push(process)
  return process
}

/**
 * Waits until every request that is not left hanging has a response, and the response is handled.
 */
async function settle(): Promise<void> {
  let quietTurns = 0
  while (quietTurns < 3) {
    await new Promise((resolve) => setImmediate(resolve))
    quietTurns = inFlight === server.hungCount ? quietTurns + 1 : 0
  }
}

/** Counts the requests that are under way. */
function counted(client: KubeClient): KubeClient {
  return new Proxy(client, {
    get(target, property) {
      const member: unknown = Reflect.get(target, property, target)
      if (typeof member !== 'function') return member
      return async (...request: unknown[]): Promise<unknown> => {
        inFlight++
        try {
          return await member.apply(target, request)
        } finally {
          inFlight--
        }
      }
    },
  })
}

/** Advances every process's clock in steps, and checks after each that at most one may act. */
async function pass(ms: number, stepMs = 250): Promise<void> {
  for (let passed = 0; passed < ms; passed += stepMs) {
    for (const { time } of processes) time.pass(stepMs)
    await settle()
    const leaders = processes.filter(({ election }) => election.isLeader())
    expect(leaders.map(({ name }) => name).slice(1)).toEqual([])
  }
}

function leaderNames(): string[] {
  return processes.filter(({ election }) => election.isLeader()).map(({ name }) => name)
}

function leaseSpec(): Record<string, unknown> {
  return server.store.get(TARGET)['spec'] as Record<string, unknown>
}

describe('one leader', () => {
  test('the round age counts from the first round, so startup may take any time', async () => {
    const { election, time, aborter } = launch('one', { isIdle: true })
    time.pass(3_600_000)
    expect(election.roundAgeMs).toBe(0)
    expect(await election.acquire(aborter.signal)).toBe(true)
    time.pass(61_000)
    expect(election.roundAgeMs).toBe(61_000)
  })

  test('the first process creates the Lease and leads; the second waits while it is renewed', async () => {
    launch('one')
    await settle()
    launch('two')
    await settle()
    expect(leaderNames()).toEqual(['one'])
    await pass(60_000, 1000)
    expect(leaderNames()).toEqual(['one'])
    expect(leaseSpec()).toMatchObject({
      holderIdentity: 'one',
      leaseDurationSeconds: 15,
      leaseTransitions: 0,
    })
    expect(leaseSpec()['renewTime']).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/)
  })

  test('of two processes that start together, one leads and the other waits', async () => {
    launch('one')
    launch('two')
    await settle()
    await pass(4000)
    expect(leaderNames().length).toBe(1)
  })

  test('a leader that dies is replaced within 15 s of its death, wherever in its cycle it dies', async () => {
    const one = launch('one')
    await settle()
    const two = launch('two', { startMs: 777 })
    await pass(20_750, 250)
    one.time.isStopped = true
    one.aborter.abort()
    const startMs = two.time.monotonicMs()
    while (!two.election.isLeader() && two.time.monotonicMs() - startMs < 20_000)
      await pass(100, 100)
    expect(two.time.monotonicMs() - startMs).toBeLessThanOrEqual(15_100)
    expect(leaseSpec()).toMatchObject({ holderIdentity: 'two', leaseTransitions: 1 })
  })

  test('a leader that shuts down gracefully is replaced within one retry period', async () => {
    const one = launch('one')
    await settle()
    const two = launch('two')
    await pass(6000)
    one.aborter.abort()
    await one.run
    await one.election.release()
    expect(one.election.isLeader()).toBe(false)
    expect(leaseSpec()).toMatchObject({ holderIdentity: '', leaseDurationSeconds: 1 })
    await pass(2250)
    expect(two.election.isLeader()).toBe(true)
  })

  test('a leader that shuts down after losing the response to its last renewal releases its Lease', async () => {
    const one = launch('one')
    await settle()
    const two = launch('two')
    await pass(1000)
    const renewed = leaseSpec()['renewTime']
    server.fail(/PUT/, { kind: 'loseAnswer' }, 1)
    await pass(1250)
    expect(leaseSpec()['renewTime'], 'it was made').not.toBe(renewed)
    one.aborter.abort()
    await one.run
    await one.election.release()
    expect(leaseSpec()).toMatchObject({ holderIdentity: '', leaseDurationSeconds: 1 })
    await pass(2250)
    expect(two.election.isLeader()).toBe(true)
  })

  test('a leader that shuts down does not release a Lease that another process has taken', async () => {
    const one = launch('one')
    await settle()
    await pass(1000)
    server.store.patch(TARGET, { spec: { holderIdentity: 'somebody' } })
    one.aborter.abort()
    await one.run
    await one.election.release()
    expect(leaseSpec()['holderIdentity']).toBe('somebody')
  })

  test('a leader that releases its Lease during a renewal reports stopped, not lost', async () => {
    const one = launch('one')
    await settle()
    server.fail(/PUT/, { kind: 'hang' }, 1)
    await pass(2250)
    one.aborter.abort()
    await Promise.all([one.election.release(), one.run])
    expect([one.state, leaseSpec()['holderIdentity']]).toEqual(['stopped', ''])
  })

  test('a Lease that is not ours is not released', async () => {
    launch('one')
    await settle()
    const two = launch('two')
    await pass(2000)
    await two.election.release()
    expect(leaseSpec()['holderIdentity']).toBe('one')
  })
})

describe('losing leadership', () => {
  test('a process that resumes after SIGSTOP does not act, and loses leadership', async () => {
    const one = launch('one')
    await settle()
    const two = launch('two')
    await pass(6000)
    one.time.isStopped = true
    await pass(17_000)
    expect(leaderNames()).toEqual(['two'])
    one.time.isStopped = false
    // None of its timers has fired yet, but the check before each action must already fail.
    expect(one.election.isLeader()).toBe(false)
    await pass(250)
    expect([one.state, two.state]).toEqual(['lost', 'leading'])
  })

  test('a process that was paused beyond its deadline loses leadership even if the Lease was not taken', async () => {
    const one = launch('one')
    await settle()
    await pass(4000)
    one.time.isStopped = true
    await pass(12_000)
    one.time.isStopped = false
    await pass(250)
    expect([one.state, leaseSpec()['holderIdentity']]).toEqual(['lost', 'one'])
  })

  test('a leader survives a stall that is shorter than the deadline', async () => {
    const one = launch('one')
    await settle()
    launch('two')
    await pass(6000)
    one.time.isStopped = true
    await pass(7000)
    one.time.isStopped = false
    await pass(10_000)
    expect(leaderNames()).toEqual(['one'])
  })

  test('a leader that cannot reach the API server stops acting before another may take the Lease', async () => {
    const one = launch('one')
    await settle()
    await pass(4000)
    server.fail(() => true, { kind: 'hang' })
    let actedMs = 0
    while (one.election.isLeader()) {
      await pass(250)
      actedMs += 250
    }
    expect(actedMs).toBeLessThanOrEqual(10_250)
    await pass(6000)
    expect(one.state).toBe('lost')
  })

  test.each([500, 429, 401])(
    'a leader survives responses of %i for less than the deadline',
    async (status) => {
      const one = launch('one')
      await settle()
      server.fail(() => true, { kind: 'refuse', status })
      await pass(8000)
      expect(one.election.isLeader()).toBe(true)
      server.heal()
      await pass(8000)
      expect([one.state, one.election.isLeader()]).toEqual(['leading', true])
    },
  )

  test('a renewal whose response is lost still counts, and the next one builds on it', async () => {
    const one = launch('one')
    await settle()
    server.fail(/PUT/, { kind: 'loseAnswer' }, 2)
    await pass(12_000)
    expect([one.state, one.election.isLeader()]).toEqual(['leading', true])
  })

  test("a manual change of the Lease's holder ends leadership at the next renewal", async () => {
    const one = launch('one')
    await settle()
    await pass(2000)
    server.store.patch(TARGET, { spec: { holderIdentity: 'somebody' } })
    await pass(4500)
    expect([one.state, one.election.isLeader(), one.election.holder]).toEqual([
      'lost',
      false,
      'somebody',
    ])
  })

  test('a deleted Lease is recreated', async () => {
    const one = launch('one')
    await settle()
    await pass(2000)
    server.store.delete(TARGET)
    await pass(6000)
    expect([one.state, leaseSpec()['holderIdentity']]).toEqual(['leading', 'one'])
  })
})

describe('time', () => {
  test.each([-3_600_000, 3_600_000])(
    'dates that are wrong by %i ms change nothing',
    async (offset) => {
      const one = launch('one')
      await settle()
      const two = launch('two')
      await pass(4000)
      one.time.wallOffsetMs = offset
      two.time.wallOffsetMs = -offset
      await pass(30_000, 500)
      expect(leaderNames()).toEqual(['one'])
    },
  )

  test('a Lease with a date in the far future is stale when it has not changed for its duration', async () => {
    const fresh = launch('one')
    await settle()
    fresh.time.isStopped = true
    fresh.aborter.abort()
    server.store.patch(TARGET, { spec: { renewTime: '2099-01-01T00:00:00.000000Z' } })
    const two = launch('two')
    await pass(14_500)
    expect(two.election.isLeader()).toBe(false)
    await pass(1000)
    expect(two.election.isLeader()).toBe(true)
  })

  test('a candidate respects a lease duration that is longer than its own', async () => {
    server.store.create(TARGET, {
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      metadata: { name: LEASE.name },
      spec: { holderIdentity: 'slow', leaseDurationSeconds: 30 },
    })
    const two = launch('two')
    await pass(29_000, 500)
    expect(two.election.isLeader()).toBe(false)
    await pass(2000)
    expect(two.election.isLeader()).toBe(true)
  })

  test.each([
    ['no spec', {}],
    ['nonsense', { spec: { holderIdentity: 7, leaseDurationSeconds: 'x', leaseTransitions: -1 } }],
    ['an empty holder', { spec: { holderIdentity: '' } }],
  ])('a Lease with %s has no holder', async (_what, fields) => {
    const kind = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease' }
    server.store.create(TARGET, { ...kind, metadata: { name: LEASE.name }, ...fields })
    const one = launch('one')
    await pass(2500)
    expect(one.election.isLeader()).toBe(true)
  })

  test('a MicroTime has six fractional digits', () => {
    expect(microTime(1_700_000_000_007)).toBe('2023-11-14T22:13:20.007000Z')
  })

  test('timings that would let two processes act at once are refused', () => {
    const api = clientOf(plainAccess(server.url))
    const time = new ProcessTime(0)
    const make = (times: typeof ELECTION_TIMES) =>
      new LeaderElection({
        api,
        ...LEASE,
        identity: 'x',
        clock: time,
        timers: time,
        log: silentLog,
        times,
      })
    expect(() => make({ ...ELECTION_TIMES, renewDeadlineMs: 13_000 })).toThrow('would end before')
    expect(() => make({ ...ELECTION_TIMES, retryMs: 12_000 })).toThrow('would end before')
  })
})

test('two processes never lead at once under random pauses, refusals, lost responses and clock skew', async () => {
  const prng = new SeededPrng(42)
  for (const name of ['one', 'two', 'three']) launch(name, { startMs: prng.next(5000) })
  for (let step = 0; step < 600; step++) {
    for (const process of processes) {
      if (prng.next(12) === 0) process.time.isStopped = !process.time.isStopped
    }
    if (prng.next(8) === 0) {
      const faults = [
        { kind: 'refuse', status: 500 },
        { kind: 'loseAnswer' },
        { kind: 'reset' },
      ] as const
      server.fail(() => true, faults[prng.next(faults.length)]!, 1 + prng.next(5))
    }
    await pass(1000, 500)
    for (const process of processes.filter(({ state }) => state === 'lost')) {
      // As in Kubernetes, a process that lost leadership exits and restarts under a new name.
      processes.splice(processes.indexOf(process), 1)
      launch(`${process.name}'`, { startMs: prng.next(5000) })
    }
  }
  server.heal()
  for (const { time } of processes) time.isStopped = false
  await pass(18_000, 500)
  expect(leaderNames().length).toBe(1)
})

test('a process acquires, renews and releases the Lease with real timers', async () => {
  const times = { leaseMs: 60_000, renewDeadlineMs: 40_000, retryMs: 100 }
  const make = (identity: string) =>
    new LeaderElection({
      api: clientOf(plainAccess(server.url)),
      ...LEASE,
      identity,
      clock: { monotonicMs: () => performance.now(), wallMs: () => 0 },
      timers: systemTimers,
      log: silentLog,
      times,
    })
  const [one, two] = [make('one'), make('two')]
  const stopOne = new AbortController()
  const stopTwo = new AbortController()
  expect(await one.acquire(stopOne.signal)).toBe(true)
  const holding = one.hold(stopOne.signal)
  const acquired = two.acquire(stopTwo.signal)
  await eventually(
    'it was renewed',
    () => server.requests.filter(({ method }) => method === 'PUT').length > 3,
  )
  stopOne.abort()
  expect(await holding).toBe('stopped')
  await one.release()
  expect(await acquired).toBe(true)
  stopTwo.abort()
  expect(leaseSpec()).toMatchObject({ holderIdentity: 'two' })
})
