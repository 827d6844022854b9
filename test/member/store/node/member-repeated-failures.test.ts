// Parts of a member that have failed or been busy once behave the same way the second time.

import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { type ErrorCode, RaftbaseError } from '../../../../lib/errors.ts'
import { createLogger } from '../../../../lib/telemetry/logger.ts'
import { LeaseCheckpoints } from '../../../../member/src/store/lease/checkpoints.ts'
import { Alarms } from '../../../../member/src/store/apply/alarms.ts'
import { decodeRequest } from '../../../../member/src/store/apply/request.ts'
import type { ApplyResult } from '../../../../member/src/store/apply/state-machine.ts'
import { AutoCompactor } from '../../../../member/src/store/node/cluster/auto-compactor.ts'
import { Persister } from '../../../../member/src/store/node/loop/persister.ts'
import { Admission } from '../../../../member/src/store/node/requests/admission.ts'
import { ForwardFilter } from '../../../../member/src/store/node/requests/forward-filter.ts'
import { Leases } from '../../../../member/src/store/node/requests/leases.ts'
import { Proposals } from '../../../../member/src/store/node/requests/proposals.ts'
import { Reads } from '../../../../member/src/store/node/requests/reads.ts'
import { CatchUp } from '../../../../member/src/store/node/snapshots/catch-up.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'
import type {
  LeaseRequest,
  LeaseResponse,
} from '../../../../member/src/store/transport/transport.ts'
import { entry } from '../../../support/log-harness.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { defaultSettings } from '../../../support/member-cluster.ts'

const [SELF, PEER] = ['1', '2'].map((digit) => digit.repeat(16)) as [MemberId, MemberId]
const log = createLogger({ level: 'silent' })
const failure = (code: ErrorCode): RaftbaseError => new RaftbaseError(code, 'no')

async function pass(
  timers: ManualTimers,
  ms: number,
  stepMs: number,
  each?: () => void,
): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
    timers.advance(stepMs)
    await setImmediate()
    each?.()
  }
  await setImmediate()
}

function admitting() {
  const timers = new ManualTimers()
  const world = { readMs: 0, hasLeader: true, reads: 0, refused: 0 }
  const admission = new Admission({
    limits: {
      runningMin: 4,
      runningStart: 16,
      runningMax: 64,
      waitingMax: 100,
      waitMsMax: 1000,
      waitMsStanding: 100,
      readMsMax: 500,
    },
    clock: timers,
    timers,
    async read() {
      world.reads++
      if (!world.hasLeader) throw failure('NO_LEADER')
      if (world.readMs > 0)
        await new Promise<void>((resolve) => void timers.after(world.readMs, resolve))
    },
  })
  const arrive = (count: number): void => {
    const waiter = {
      timeoutMs: 5000,
      isAborted: false,
      begin: () => undefined,
      refuse: () => {
        world.refused++
      },
    }
    for (let i = 0; i < count; i++) if (!admission.maybeEnter()) admission.wait(waiter)
  }
  return { world, admission, arrive, wait: (ms: number) => pass(timers, ms, 20) }
}

describe('admission', () => {
  test('measures again after reads have failed, one read at a time', async () => {
    const { world, admission, arrive, wait } = admitting()
    world.hasLeader = false
    arrive(16)
    await wait(300)
    Object.assign(world, { hasLeader: true, readMs: 1000, reads: 0 })
    await wait(1200)
    expect([admission.runningMax, world.reads]).toEqual([8, 2])
  })

  test('treats a burst as a burst after a queue was rejected, and after a quiet period', async () => {
    const { world, admission, arrive, wait } = admitting()
    world.hasLeader = false
    arrive(16)
    for (const round of [1, 2, 3]) {
      arrive(1)
      await wait(900)
      expect(world.refused).toBe(round - 1)
      await wait(200)
      expect(world.refused).toBe(round)
      if (round !== 2) continue
      while (admission.running > 0) admission.leave()
      await wait(1100)
      arrive(16)
    }
  })

  test('raises the limit again after an overload, while the load continues', async () => {
    const { world, admission, arrive, wait } = admitting()
    world.readMs = 2000
    arrive(16)
    await wait(2000)
    world.readMs = 0
    await wait(40)
    expect(admission.runningMax).toBe(4)
    arrive(50)
    await wait(900)
    expect(admission.running).toBeGreaterThan(16)
  })
})

test('a disk that fills up a second time is reported again, with its own duration, and does not count as hung afterwards', async () => {
  const timers = new ManualTimers()
  const [space, persisted]: [boolean[], number[]] = [[], []]
  let isFull = false
  const persister = new Persister({
    wal: {
      isFailed: false,
      save: () => (isFull ? Promise.reject(failure('NO_SPACE')) : Promise.resolve()),
    },
    clock: timers,
    timers,
    onPersisted: (number) => persisted.push(number),
    onSpace: (now) => space.push(now),
    onFailure: (error) => expect.fail(String(error)),
  })
  for (const number of [1, 2]) {
    isFull = true
    persister.enqueue({
      number,
      entries: [entry(number, 1)],
      mustSync: true,
      messagesAfterPersist: [],
    } as never)
    await setImmediate()
    await pass(timers, 1000, 250)
    expect(persister.fullMs(timers.monotonicMs())).toBe(1000)
    isFull = false
    await pass(timers, 1000, 250)
    expect(persister.stalledMs(timers.monotonicMs())).toBe(0)
  }
  expect([space, persisted]).toEqual([
    [true, false, true, false],
    [1, 2],
  ])
})

test.each([
  ['is made', undefined, [11, 61]],
  ['a later one has overtaken', 'REVISION_COMPACTED', [11, 61]],
  ['has an unknown outcome', 'OUTCOME_UNKNOWN', [11, 16, 66]],
] as const)(
  'after a compaction that %s, the next one is on schedule',
  async (_, code, expected) => {
    const timers = new ManualTimers()
    const revisions: number[] = []
    const store = { revision: 1, compactRevision: -1, age: () => {} }
    const proposeHere = (data: Uint8Array): number =>
      revisions.push((decodeRequest(data).request as { revision: number }).revision)
    const addOnce = (_options: object, propose: (sequence: number) => number) => {
      const fails = propose(1) === 1 && code !== undefined
      return { answer: fails ? Promise.reject(failure(code)) : Promise.resolve() }
    }
    const compactor = new AutoCompactor({
      settings: { autoCompaction: { mode: 'revision', retentionRevisions: 40 } },
      origin: SELF,
      driver: { raft: { role: 'leader' }, proposeHere },
      proposals: { addOnce },
      stateMachine: () => ({ store, auth: { isUsed: false } }),
      clock: timers,
      timers,
      log,
    } as never)
    compactor.start()
    // The store gains ten revisions a minute.
    await pass(
      timers,
      660_000,
      1000,
      () => (store.revision = 1 + Math.round(timers.monotonicMs() / 6000)),
    )
    expect(revisions).toEqual(expected)
  },
)

test("one peer's forwarded requests do not affect another's, however often that peer restarts", () => {
  const filter = new ForwardFilter()
  filter.accept(1, SELF, 'own', 7)
  for (const origin of ['a', 'b', 'c']) filter.accept(1, PEER, origin, 8)
  expect([7, 8].map((sequence) => filter.check(1, SELF, 'own', sequence))).toEqual(['seen', 'new'])
})

test("a request's bytes are freed however it ends", () => {
  const clock = new ManualTimers()
  const proposals = new Proposals<string>({
    clock,
    limits: { proposalsMax: 9, proposalBytesMax: 10 },
  })
  const codes: string[] = []
  const send = (): void => proposals.sent(1, proposals.takeUnsent(1, 10))
  const ends: readonly ((proposal: { sequence: number }) => void)[] = [
    (proposal) => proposals.abandon(proposal as never),
    () => proposals.sweep(100),
    ({ sequence }) => {
      send()
      proposals.refused(1, [sequence], failure('NO_SPACE'))
    },
    () => {
      send()
      proposals.snapshotInstalled(1)
    },
    () => proposals.close(failure('SHUTTING_DOWN')),
  ]
  for (const end of ends) {
    const proposal = { sequence: 0, failed: ({ code }: RaftbaseError) => codes.push(code) }
    proposals.enter(proposal as never, new Uint8Array(10), 100)
    end(proposal)
  }
  expect(codes).toEqual(['TIMEOUT', 'TIMEOUT', 'NO_SPACE', 'OUTCOME_UNKNOWN', 'SHUTTING_DOWN'])
})

test('overlapping rounds each release their reads at their own index, in whatever order the responses arrive', () => {
  const reads = new Reads({ clock: new ManualTimers(), readsMax: 9, retryMs: 100, origin: SELF })
  const done: number[] = []
  const rounds = [5, 9, 7].map((index) => {
    reads.enter(
      {
        timeoutAtMs: 0,
        settled: false,
        confirmed: () => done.push(index),
        failed: () => undefined,
      },
      1000,
    )
    return { index, context: reads.startRound()! }
  })
  for (const { index, context } of rounds) reads.confirmed(context, index, 1)
  const after = (index: number): string => {
    reads.applied(index)
    return done.join('')
  }
  expect([4, 5, 8, 9].map(after)).toEqual(['', '5', '57', '579'])
})

test('entries are kept for the peer that is furthest behind among those that got a snapshot, also a second one', () => {
  const catchUp = new CatchUp()
  const [one, other] = [SELF, PEER].map((id) => ({ id, match: 0, recentlyActive: true }))
  const needed = () =>
    catchUp.neededAfter({
      status: () => ({ progress: [one, other], applied: 100, firstIndex: 11 }) as never,
    })
  catchUp.offered(SELF, 10)
  catchUp.offered(PEER, 20)
  expect(needed()).toBe(10)
  one!.recentlyActive = false
  expect(needed()).toBe(20)
  Object.assign(one!, { recentlyActive: true, match: 15 })
  expect(needed()).toBe(15)
  one!.match = 100
  catchUp.offered(PEER, 50)
  expect(needed()).toBe(50)
})

const idOf = (number: number): string => `${number}`.padStart(16, '0')

function leading(ttls: readonly number[], origin: string = SELF) {
  const timers = new ManualTimers()
  const held = new Map(ttls.map((ttl, i) => [idOf(i + 1), ttl]))
  const world = { leader: SELF, kept: '', alarms: new Alarms(), proposedCount: 0 }
  const sent: (LeaseRequest | LeaseResponse)[] = []
  const proposals = new Proposals<ApplyResult>({ clock: timers, limits: defaultSettings() })
  const reads = new Reads({ clock: timers, readsMax: 9, retryMs: 1000, origin })
  const proposeHere = (data: Uint8Array) => {
    const { sequence, request } = decodeRequest(data)
    const { id } = request as { id: string }
    world.proposedCount++
    if (id === world.kept) return { accepted: false, reason: 'overloaded' }
    const outcome = { type: 'leaseRevoke', id, revision: 2 } as const
    queueMicrotask(() => {
      held.delete(id)
      leases.applied(outcome)
      proposals.applied(sequence, { origin, sequence, outcome })
    })
    return { accepted: true, term: 1 }
  }
  const status = () => ({ term: 1, role: world.leader === SELF ? 'leader' : 'follower' })
  const driver = Object.assign(world, {
    raft: { status, entriesAfter: () => [] },
    wake: () => undefined,
    proposeHere,
  })
  const leases: Leases = new Leases({
    id: SELF,
    origin,
    driver,
    proposals,
    reads,
    clock: timers,
    timers,
    log,
    settings: defaultSettings(),
    transport: { sendToNode: (_: MemberId, message: LeaseRequest) => sent.push(message) > 0 },
    stateMachine: () => ({
      appliedTerm: 1,
      leases: held,
      leaseCheckpoints: new LeaseCheckpoints(),
      alarms: world.alarms,
      auth: { isUsed: false },
    }),
  } as never)
  leases.wake()
  const confirm = (): void => reads.confirmed(reads.startRound() ?? '', 1, 1)
  return {
    leases,
    held,
    world,
    sent,
    confirm,
    wait: (ms: number) => pass(timers, ms, 100, confirm),
  }
}

describe('the leases of a leader', () => {
  test('several batches expire, a refused revocation holds up no other, and no lease is revoked twice', async () => {
    const { held, world, wait } = leading(Array<number>(1100).fill(1))
    world.kept = idOf(1)
    await wait(5000)
    expect([...held.keys()]).toEqual([world.kept])
    Object.assign(world, { kept: '', proposedCount: 0 })
    await wait(2000)
    expect([held.size, world.proposedCount]).toEqual([0, 1])
  })

  test('no revocation is proposed under the alarm CORRUPT, and expired leases are revoked afterwards', async () => {
    const { held, world, wait } = leading([1])
    world.alarms = new Alarms([{ memberId: PEER, alarm: 'CORRUPT' }])
    await wait(5000)
    expect(world.proposedCount).toBe(0)
    world.alarms = new Alarms()
    await wait(1500)
    expect(held.size).toBe(0)
  })

  test('a peer gets a response for each lease once the leader is confirmed, and the list follows renewals', async () => {
    const { leases, sent, confirm, wait } = leading([10, 11])
    await wait(3500)
    const questions = [9, 1, 2].map((number) => ({
      number,
      lease: idOf(number),
      renews: number !== 2,
    }))
    leases.onRequest(PEER, { type: 'LeaseAsk', questions })
    expect([sent, leases.list()]).toEqual([[], [idOf(1), idOf(2)]])
    confirm()
    const answers = [
      { number: 9, remainingMs: 0, grantedSeconds: 0 },
      { number: 1, remainingMs: 10_000, grantedSeconds: 10 },
      { number: 2, remainingMs: 8600, grantedSeconds: 11 },
    ]
    expect([sent, leases.list()]).toEqual([[{ type: 'LeaseTold', answers }], [idOf(2), idOf(1)]])
  })

  test('a long list is ordered over several slices', () => {
    const ttls = Array.from({ length: 3000 }, (_, i) => 10 + ((i * 7) % 100))
    const { leases } = leading(ttls)
    const work = leases.listInSlices()
    let [step, sliceCount] = [work.next(), 1]
    for (; step.done !== true; sliceCount++) step = work.next()
    expect(sliceCount).toBeGreaterThan(3)
    expect([...step.value]).toEqual(leases.list())
  })

  test('a leader that is deposed before it is confirmed does not respond', async () => {
    const { leases, world, sent, confirm, wait } = leading([10])
    await wait(500)
    leases.onRequest(PEER, {
      type: 'LeaseAsk',
      questions: [{ number: 1, lease: idOf(1), renews: true }],
    })
    world.leader = PEER
    confirm()
    expect(sent).toEqual([])
  })

  test('a response to an earlier process of a member matches none of the current requests', () => {
    const heard: unknown[] = []
    const [before, after] = [SELF, PEER].map((origin) => {
      const { leases } = leading([], origin)
      const question = {
        lease: idOf(1),
        renews: true,
        number: 0,
        timeoutAtMs: 0,
        sentAtMs: undefined,
        responded: () => heard.push(origin),
        failed: () => undefined,
      }
      leases.enter(question, 1000)
      return { leases, question }
    })
    after!.leases.onResponse({
      type: 'LeaseTold',
      answers: [{ number: before!.question.number, remainingMs: 0, grantedSeconds: 0 }],
    })
    expect(heard).toEqual([])
  })
})
