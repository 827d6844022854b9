// The lease requests that a member forwards to the leader. Each completes once, whichever messages
// are lost.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { LeaseCheckpoints } from '../../../../../member/src/store/lease/checkpoints.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import type {
  ApplyResult,
  StateMachine,
} from '../../../../../member/src/store/apply/state-machine.ts'
import type { Driver } from '../../../../../member/src/store/node/loop/driver.ts'
import { Leases, type WaitingLease } from '../../../../../member/src/store/node/requests/leases.ts'
import { Proposals } from '../../../../../member/src/store/node/requests/proposals.ts'
import { Reads } from '../../../../../member/src/store/node/requests/reads.ts'
import { BASE_SETTINGS, nodeSettings } from '../../../../../member/src/store/node/settings.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import type {
  LeaseRequest,
  Transport,
} from '../../../../../member/src/store/transport/transport.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const [OWN, FIRST, SECOND] = [1, 2, 3].map((n) => `${n}`.padStart(16, '0')) as [
  MemberId,
  MemberId,
  MemberId,
]
const LEASE = '00000000000000aa'
const ELECTION_MS = 1000
/** The interval at which requests without a response are checked. */
const CHECK_MS = 100

function scene() {
  const timers = new ManualTimers()
  const world = { leader: FIRST as MemberId | undefined, isConnected: true }
  const asked: { readonly leader: MemberId; readonly questions: LeaseRequest['questions'] }[] = []
  const leases = new Leases({
    id: OWN,
    origin: OWN,
    driver: {
      get leader() {
        return world.leader
      },
      raft: { status: () => ({ term: 1, role: 'follower' }) },
      wake: () => undefined,
    } as unknown as Driver,
    transport: {
      sendToNode(leader: MemberId, { questions }: LeaseRequest) {
        if (world.isConnected) asked.push({ leader, questions })
        return world.isConnected
      },
    } as unknown as Transport,
    proposals: new Proposals<ApplyResult>({
      clock: timers,
      limits: { proposalsMax: 1, proposalBytesMax: 1 },
    }),
    reads: new Reads({ clock: timers, readsMax: 1, retryMs: 1, origin: OWN }),
    stateMachine: () =>
      ({
        leaseCheckpoints: new LeaseCheckpoints(),
        appliedTerm: 1,
        leases: new Map(),
      }) as unknown as StateMachine,
    clock: timers,
    timers,
    log: createLogger({ level: 'silent' }),
    settings: nodeSettings({
      ...BASE_SETTINGS,
      heartbeatMs: 100,
      electionMs: ELECTION_MS,
      requestBytesMax: 1,
      snapshotLogBytes: 1,
      quotaBytes: 1,
    }),
  })
  const heard: unknown[] = []
  const enter = (timeoutMs = 10_000, renews = true): WaitingLease => {
    const question: WaitingLease = {
      lease: LEASE,
      renews,
      number: 0,
      timeoutAtMs: 0,
      sentAtMs: undefined,
      responded: (remaining) => heard.push(remaining),
      failed: (error) => heard.push((error as RaftbaseError).code),
    }
    leases.enter(question, timeoutMs)
    return question
  }
  const pass = async (ms: number): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      timers.advance(100)
      await setImmediate()
    }
  }
  return { timers, world, asked, leases, heard, enter, pass }
}

test('the requests of one turn go in one message, and each gets its own response once', async () => {
  const { asked, leases, heard, enter, timers } = scene()
  const [one, other] = [enter(), enter(10_000, false)]
  await setImmediate()
  expect(asked).toMatchObject([
    {
      leader: FIRST,
      questions: [
        { number: one.number, lease: LEASE, renews: true },
        { number: other.number, renews: false },
      ],
    },
  ])
  const answer = { number: one.number, remainingMs: 900, grantedSeconds: 1 }
  const gone = { number: other.number, remainingMs: 0, grantedSeconds: 0 }
  for (let i = 0; i < 2; i++) leases.onResponse({ type: 'LeaseTold', answers: [gone, answer] })
  expect(heard).toEqual([undefined, { remainingMs: 900, grantedSeconds: 1 }])
  // The next turn also sends at once.
  leases.abandon(enter())
  await setImmediate()
  expect(asked).toHaveLength(2)
  timers.advance(CHECK_MS)
  // Without leases or requests, no timer runs.
  expect(timers.count).toBe(0)
})

test('a request without a response is resent after an election timeout, at once to a new leader, and fails at its deadline', async () => {
  const { world, asked, heard, enter, pass } = scene()
  enter(3 * ELECTION_MS)
  await pass(ELECTION_MS)
  expect(asked).toHaveLength(1)
  await pass(ELECTION_MS)
  world.leader = SECOND
  await pass(CHECK_MS)
  expect(asked.map(({ leader }) => leader)).toEqual([FIRST, FIRST, SECOND])
  expect(heard).toEqual([])
  await pass(ELECTION_MS + CHECK_MS)
  expect(heard).toEqual(['TIMEOUT'])
  await pass(5 * ELECTION_MS)
  expect(asked).toHaveLength(3)
})

test.each([
  ['there is no leader', { leader: undefined }],
  ['the leader cannot be reached', { isConnected: false }],
])('while %s a request waits, and it is sent soon afterwards', async (_, problem) => {
  const { world, asked, enter, pass } = scene()
  const before = { ...world }
  Object.assign(world, problem)
  enter()
  await pass(3 * ELECTION_MS)
  expect(asked).toEqual([])
  Object.assign(world, before)
  await pass(CHECK_MS)
  expect(asked).toHaveLength(1)
  await pass(CHECK_MS)
  expect(asked).toHaveLength(1)
})

test('an abandoned request gets no response and is not resent', async () => {
  const { asked, leases, heard, enter, pass, timers } = scene()
  const question = enter()
  await setImmediate()
  leases.abandon(question)
  const { number } = question
  leases.onResponse({ type: 'LeaseTold', answers: [{ number, remainingMs: 9, grantedSeconds: 1 }] })
  await pass(3 * ELECTION_MS)
  expect([heard, asked.length, timers.count]).toEqual([[], 1, 0])
})

test('closing fails every waiting request, and all later ones', async () => {
  const { leases, heard, enter, timers } = scene()
  enter()
  await setImmediate()
  enter()
  leases.close(new RaftbaseError('SHUTTING_DOWN', 'stopping'))
  enter()
  await setImmediate()
  expect([heard, timers.count]).toEqual([Array(3).fill('SHUTTING_DOWN'), 0])
})

test('many requests are sent at once in messages of bounded size, and only a bounded number may wait', async () => {
  const { world, asked, heard, enter, leases } = scene()
  const question = enter()
  for (let i = 1; i < 25_000; i++) leases.enter(question, 1000)
  await setImmediate()
  expect(asked.map(({ questions }) => questions.length)).toEqual([10_000, 10_000, 5000])
  world.leader = undefined
  for (let i = 25_000; i < 200_000; i++) leases.enter(question, 1000)
  expect(heard).toEqual([])
  enter()
  expect(heard).toEqual(['OVERLOADED'])
  // A lease must be able to outlast an election.
  expect(leases.ttlSecondsMin).toBe(2)
})
