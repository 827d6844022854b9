// The cluster time while the membership changes. test/system/sim/clocks.test.ts covers three voters.

import { expect, test } from 'vitest'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { ClusterClock } from '../../../../../member/src/store/node/time/cluster-clock.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import { stateOf } from '../../../../support/snapshot-files.ts'

test('the slow clock of a joining member does not take over from a sole voter', () => {
  const [id, joiner] = ['1'.repeat(16) as MemberId, '2'.repeat(16) as MemberId]
  const { removed, confState } = stateOf([])
  const voters = [id]
  const clock = new ClusterClock({
    id,
    clock: { monotonicMs: () => 0, wallMs: () => 90_000 },
    transport: { sendToNode: () => true },
    log: createLogger({ level: 'fatal' }),
    stateMachine: () => ({ timeMs: 1, removed, confState: { ...confState, voters } }),
    intervalMs: 2000,
    onSkew: () => undefined,
  })
  clock.onReading(joiner, { type: 'ClockReading', question: 0, echo: 1, wallMs: 5000, agreedMs: 0 })
  expect(clock.nowMs()).toBe(90_000)
  voters.push(joiner)
  expect(clock.nowMs()).toBe(90_000)
})
