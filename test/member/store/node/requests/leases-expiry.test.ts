// Expired leases are revoked in batches, however the leader's first attempts fail.

import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { Alarms } from '../../../../../member/src/store/apply/alarms.ts'
import { decodeRequest } from '../../../../../member/src/store/apply/request.ts'
import type {
  ApplyOutcome,
  ApplyResult,
  StateMachine,
} from '../../../../../member/src/store/apply/state-machine.ts'
import { LeaseCheckpoints } from '../../../../../member/src/store/lease/checkpoints.ts'
import type { Driver } from '../../../../../member/src/store/node/loop/driver.ts'
import { Leases } from '../../../../../member/src/store/node/requests/leases.ts'
import { Proposals } from '../../../../../member/src/store/node/requests/proposals.ts'
import { Reads } from '../../../../../member/src/store/node/requests/reads.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import type { Transport } from '../../../../../member/src/store/transport/transport.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { defaultSettings } from '../../../../support/member-cluster.ts'

const ID = '0000000000000001' as MemberId
const LEASE = '00000000000000aa'
const revoked = (id: string): ApplyOutcome => ({ type: 'leaseRevoke', id, revision: 2 })
const REFUSED: ApplyOutcome = {
  type: 'refused',
  reason: 'corrupt',
  revision: 1,
  compactRevision: 0,
}
const FAILED_ATTEMPTS = 2
const CHECK_MS = 100

type Answer = (outcome: ApplyOutcome) => void

/**
 * Returns a leader that holds these leases. `propose` gets each revocation, and returns true if the
 * log accepts it.
 */
function leaderWith(held: Map<string, number>, propose: (id: string, answer: Answer) => boolean) {
  const timers = new ManualTimers()
  const limits = { proposalsMax: 10_000, proposalBytesMax: 1_000_000 }
  const proposals = new Proposals<ApplyResult>({ clock: timers, limits })
  const reads = new Reads({ clock: timers, readsMax: 10, retryMs: 1000, origin: ID })
  let index = 0
  const proposeHere = (data: Uint8Array) => {
    const { origin, sequence, request } = decodeRequest(data)
    if (request?.type !== 'leaseRevoke') throw new Error(`no revocation: ${request?.type}`)
    const answer: Answer = (outcome) =>
      queueMicrotask(() => {
        leases.applied(outcome)
        proposals.applied(sequence, { origin, sequence, outcome })
      })
    if (!propose(request.id, answer)) return { accepted: false, reason: 'transferring' }
    return { accepted: true, term: 1, firstIndex: ++index }
  }
  const raft = { status: () => ({ term: 1, role: 'leader', committed: 1 }), entriesAfter: () => [] }
  const state = {
    appliedIndex: 1,
    appliedTerm: 1,
    leases: held,
    leaseCheckpoints: new LeaseCheckpoints(),
    alarms: new Alarms(),
    auth: { isUsed: false },
  }
  const leases = new Leases({
    id: ID,
    origin: ID,
    driver: { leader: ID, raft, wake: () => undefined, proposeHere } as unknown as Driver,
    transport: {} as Transport,
    proposals,
    reads,
    stateMachine: () => state as unknown as StateMachine,
    clock: timers,
    timers,
    log: createLogger({ level: 'silent' }),
    settings: { ...defaultSettings(), publishTimeoutMs: 2 * CHECK_MS },
  })
  onTestFinished(() => leases.close(new RaftbaseError('SHUTTING_DOWN', 'stopping')))
  leases.wake()
  return {
    leases,
    /** With `applied` 0, the leader is still applying an entry that reads must wait for. */
    async look(afterMs = CHECK_MS, applied = 1): Promise<void> {
      state.appliedIndex = applied
      timers.advance(afterMs)
      const context = reads.startRound()
      if (context !== undefined) reads.confirmed(context, 1, applied)
      reads.applied(applied)
      proposals.sweep(timers.monotonicMs())
      await setImmediate()
    },
  }
}

test.each(['is not taken', 'gets no response', 'is refused when applied'] as const)(
  'a revocation that %s is proposed again until the lease is gone',
  async (failure) => {
    const held = new Map([[LEASE, 2]])
    let attempts = 0
    const leader = leaderWith(held, (id, answer) => {
      if (++attempts > FAILED_ATTEMPTS) {
        held.delete(id)
        answer(revoked(id))
      } else if (failure === 'is not taken') return false
      else if (failure === 'is refused when applied') answer(REFUSED)
      return true
    })
    for (let looks = 0; looks < 50; looks++) await leader.look()
    expect([held.size, attempts]).toEqual([0, FAILED_ATTEMPTS + 1])
  },
)

test('leases that expire together are revoked in batches of 500, with no pause in between', async () => {
  const ids = Array.from({ length: 1200 }, (_, at) => (at + 1).toString(16).padStart(16, '0'))
  const held = new Map(ids.map((id) => [id, 2]))
  const leader = leaderWith(held, (id, answer) => {
    held.delete(id)
    answer(revoked(id))
    return true
  })
  const left: number[] = []
  for (let looks = 0; looks < 50 && held.size > 0; looks++) {
    await leader.look(left.length === 0 ? CHECK_MS : 0)
    if (held.size < ids.length) left.push(held.size)
  }
  expect(left).toEqual([700, 200, 0])
})

test('a lease outlives an entry that takes longer to apply than its TTL, if a renewal waits (X12)', async () => {
  const proposed: string[] = []
  const leader = leaderWith(new Map([[LEASE, 2]]), (id) => proposed.push(id) > 0)
  await leader.look()
  const answers: unknown[] = []
  const note = (answer: unknown): void => void answers.push(answer)
  const waiting = { number: 0, timeoutAtMs: 0, sentAtMs: undefined, responded: note, failed: note }
  leader.leases.enter({ lease: LEASE, renews: true, ...waiting }, 7000)
  for (let ms = 0; ms < 4500; ms += CHECK_MS) await leader.look(CHECK_MS, 0)
  for (let ms = 0; ms < 1200; ms += CHECK_MS) await leader.look()
  expect([answers, proposed]).toEqual([[{ remainingMs: 2000, grantedSeconds: 2 }], []])
})
