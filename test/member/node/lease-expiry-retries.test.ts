// A lease that has run out ends, however the leader's first attempts to revoke it fail.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../lib/errors.ts'
import { createLogger } from '../../../lib/logger.ts'
import { Alarms } from '../../../member/src/apply/alarms.ts'
import { decodeRequest } from '../../../member/src/apply/request.ts'
import type {
  ApplyOutcome,
  ApplyResult,
  StateMachine,
} from '../../../member/src/apply/state-machine.ts'
import type { Driver } from '../../../member/src/node/loop/driver.ts'
import { Leases } from '../../../member/src/node/requests/leases.ts'
import { Proposals } from '../../../member/src/node/requests/proposals.ts'
import { Reads } from '../../../member/src/node/requests/reads.ts'
import type { MemberId } from '../../../member/src/raft/types.ts'
import type { Transport } from '../../../member/src/transport/transport.ts'
import { ManualTimers } from '../../support/manual-timers.ts'
import { defaultSettings } from '../../support/member-cluster.ts'

const ID = '0000000000000001' as MemberId
const LEASE = '00000000000000aa'
const REVOKED: ApplyOutcome = { type: 'leaseRevoke', id: LEASE, revision: 2 }
const REFUSED: ApplyOutcome = {
  type: 'refused',
  reason: 'corrupt',
  revision: 1,
  compactRevision: 0,
}
const FAILED_ATTEMPTS = 2
const LOOK_MS = 500

test.each(['is not taken', 'gets no answer', 'is refused when applied'] as const)(
  'a revocation that %s is proposed again until the lease is gone',
  async (failure) => {
    const timers = new ManualTimers()
    const held = new Map([[LEASE, 2]])
    const limits = { proposalsMax: 10, proposalBytesMax: 1000 }
    const proposals = new Proposals<ApplyResult>({ clock: timers, limits })
    const reads = new Reads({ clock: timers, readsMax: 10, retryMs: 1000, origin: ID })
    let attempts = 0
    const proposeHere = (data: Uint8Array) => {
      const { origin, sequence } = decodeRequest(data)
      const answer = (outcome: ApplyOutcome): void =>
        queueMicrotask(() => {
          leases.applied(outcome)
          proposals.applied(sequence, { origin, sequence, outcome })
        })
      if (++attempts > FAILED_ATTEMPTS) {
        held.delete(LEASE)
        answer(REVOKED)
      } else if (failure === 'is not taken') return { accepted: false, reason: 'transferring' }
      else if (failure === 'is refused when applied') answer(REFUSED)
      return { accepted: true, term: 1, firstIndex: attempts }
    }
    const raft = { status: () => ({ term: 1, role: 'leader' }) }
    const state = { appliedTerm: 1, leases: held, alarms: new Alarms(), auth: { isUsed: false } }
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
      settings: { ...defaultSettings(), publishTimeoutMs: 2 * LOOK_MS },
    })
    leases.wake()
    for (let looks = 0; looks < 30; looks++) {
      timers.advance(LOOK_MS)
      const context = reads.startRound()
      if (context !== undefined) reads.confirmed(context, 1, 1)
      proposals.sweep(timers.monotonicMs())
      await setImmediate()
    }
    expect([held.size, attempts]).toEqual([0, FAILED_ATTEMPTS + 1])
    leases.close(new RaftbaseError('SHUTTING_DOWN', 'stopping'))
  },
)
