// The leases of a leader that cannot always confirm its leadership. None is forgotten, and no
// expired one is renewed.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { Alarms } from '../../../../../member/src/store/apply/alarms.ts'
import { decodeRequest } from '../../../../../member/src/store/apply/request.ts'
import type {
  ApplyResult,
  StateMachine,
} from '../../../../../member/src/store/apply/state-machine.ts'
import { LeaseCheckpoints } from '../../../../../member/src/store/lease/checkpoints.ts'
import type { Driver } from '../../../../../member/src/store/node/loop/driver.ts'
import { Leases, type WaitingLease } from '../../../../../member/src/store/node/requests/leases.ts'
import { Proposals } from '../../../../../member/src/store/node/requests/proposals.ts'
import { Reads } from '../../../../../member/src/store/node/requests/reads.ts'
import { BASE_SETTINGS, nodeSettings } from '../../../../../member/src/store/node/settings.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import type { Transport } from '../../../../../member/src/store/transport/transport.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const ID = '0000000000000001' as MemberId
const LEASE = '00000000000000aa'
const TTL_SECONDS = 2
const SECOND_MS = 1000

/** The leader of a cluster with one lease, whose entries are applied at once. */
function scene() {
  const timers = new ManualTimers()
  const held = new Map([[LEASE, TTL_SECONDS]])
  const leadership = { term: 1 }
  /** The term of the last applied entry, if it is not the current term. */
  const behind: { appliedTerm?: number } = {}
  const settings = nodeSettings({
    ...BASE_SETTINGS,
    heartbeatMs: 100,
    electionMs: SECOND_MS,
    requestBytesMax: 1000,
    snapshotLogBytes: 1000,
    quotaBytes: 1000,
  })
  const proposals = new Proposals<ApplyResult>({
    clock: timers,
    limits: { proposalsMax: 10, proposalBytesMax: 1000 },
  })
  const reads = new Reads({ clock: timers, readsMax: 10, retryMs: SECOND_MS, origin: ID })
  const driver = {
    leader: ID,
    raft: { status: () => ({ ...leadership, role: 'leader' }), entriesAfter: () => [] },
    wake: () => undefined,
    proposeHere(data: Uint8Array) {
      const { origin, sequence, request } = decodeRequest(data)
      expect(request).toEqual({ type: 'leaseRevoke', id: LEASE, checkpoints: [] })
      held.delete(LEASE)
      const outcome = { type: 'leaseRevoke', id: LEASE, revision: 2 } as const
      queueMicrotask(() => {
        leases.applied(outcome)
        proposals.applied(sequence, { origin, sequence, outcome })
      })
      return { accepted: true, ...leadership, firstIndex: 1 }
    },
  }
  const leases = new Leases({
    id: ID,
    origin: ID,
    driver: driver as unknown as Driver,
    transport: {} as Transport,
    proposals,
    reads,
    stateMachine: () =>
      ({
        appliedTerm: leadership.term,
        ...behind,
        leases: held,
        leaseCheckpoints: new LeaseCheckpoints(),
        alarms: new Alarms(),
        auth: { isUsed: false },
      }) as unknown as StateMachine,
    clock: timers,
    timers,
    log: createLogger({ level: 'silent' }),
    settings,
  })
  leases.wake()
  /** Advances time while a majority does or does not confirm this member's leadership. */
  const pass = async (ms: number, isConfirmed: boolean): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      timers.advance(100)
      await setImmediate()
      if (isConfirmed) {
        const context = reads.startRound()
        if (context !== undefined) reads.confirmed(context, 1, 1)
      }
      reads.sweep(timers.monotonicMs())
      await setImmediate()
    }
  }
  return { leases, held, leadership, behind, pass, settings }
}

/** Returns a request that records its outcome in `heard`. */
function renewal(heard: unknown[], renews = true): WaitingLease {
  return {
    lease: LEASE,
    renews,
    number: 0,
    timeoutAtMs: 0,
    sentAtMs: undefined,
    responded: (remaining) => void heard.push(remaining),
    failed: (error) => void heard.push((error as RaftbaseError).code),
  }
}

test('a lease that expired while the leader was unconfirmed is revoked as soon as a majority confirms it', async () => {
  const { leases, held, pass, settings } = scene()
  await pass(TTL_SECONDS * SECOND_MS + 2 * SECOND_MS + settings.publishTimeoutMs, false)
  expect(held.size).toBe(1)
  await pass(2 * SECOND_MS, true)
  expect(held.size).toBe(0)
  leases.close(new RaftbaseError('SHUTTING_DOWN', 'stopping'))
})

test('a re-elected leader does not revoke a lease that expired before, because it may have been renewed meanwhile', async () => {
  const { leases, held, leadership, pass } = scene()
  await pass((TTL_SECONDS + 2) * SECOND_MS, false)
  leadership.term = 3
  await pass(TTL_SECONDS * SECOND_MS, true)
  expect(held.size).toBe(1)
  // The TTL has restarted, and now runs out.
  await pass((TTL_SECONDS + 2) * SECOND_MS, true)
  expect(held.size).toBe(0)
  leases.close(new RaftbaseError('SHUTTING_DOWN', 'stopping'))
})

test('an expired lease is not renewed, and its client learns that it is gone', async () => {
  const { leases, held, pass } = scene()
  const heard: unknown[] = []
  await pass(SECOND_MS, true)
  leases.enter(renewal(heard), 10 * SECOND_MS)
  await pass(SECOND_MS, true)
  expect(heard.splice(0)).toEqual([{ remainingMs: TTL_SECONDS * SECOND_MS, grantedSeconds: 2 }])
  await pass(2 * TTL_SECONDS * SECOND_MS, false)
  leases.enter(renewal(heard), 10 * SECOND_MS)
  await pass(3 * SECOND_MS, true)
  expect(held.size).toBe(0)
  expect(heard).toEqual([undefined])
  leases.close(new RaftbaseError('SHUTTING_DOWN', 'stopping'))
})

test('a time-to-live request does not renew a lease', async () => {
  const { leases, held, pass } = scene()
  const heard: { readonly remainingMs: number }[] = []
  for (let i = 0; i < 2; i++) {
    await pass(SECOND_MS, true)
    leases.enter(renewal(heard, false), 10 * SECOND_MS)
    await pass(100, true)
  }
  const [first, second] = heard.map(({ remainingMs }) => remainingMs)
  expect(first! - second!).toBe(SECOND_MS + 100)
  await pass(2 * SECOND_MS, true)
  expect(held.size).toBe(0)
  leases.close(new RaftbaseError('SHUTTING_DOWN', 'stopping'))
})

test('a lease that is granted under this leader expires on time, even under a reused ID', async () => {
  const { leases, held, pass } = scene()
  await pass(5 * SECOND_MS, true)
  expect(held.size).toBe(0)
  held.set(LEASE, TTL_SECONDS)
  leases.applied({ type: 'leaseGrant', id: LEASE, ttlSeconds: TTL_SECONDS, revision: 3 })
  await pass(TTL_SECONDS * SECOND_MS - 100, true)
  expect(held.size).toBe(1)
  await pass(SECOND_MS, true)
  expect(held.size).toBe(0)
  leases.close(new RaftbaseError('SHUTTING_DOWN', 'stopping'))
})

test('a leader that has not applied all entries of earlier terms neither responds nor revokes', async () => {
  const { leases, held, behind, leadership, pass } = scene()
  const heard: unknown[] = []
  leadership.term = 2
  behind.appliedTerm = 1
  leases.enter(renewal(heard), 10 * SECOND_MS)
  await pass(5 * SECOND_MS, true)
  expect([heard, held.size]).toEqual([[], 1])
  delete behind.appliedTerm
  await pass(2 * SECOND_MS, true)
  expect(heard).toHaveLength(1)
  leases.close(new RaftbaseError('SHUTTING_DOWN', 'stopping'))
})
