// What a member logs after its event loop has stalled.

import { expect, test, vi } from 'vitest'
import { stallCheck } from '../../../../member/src/server/boot/stall-log.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

test('a stall is logged once, with the CPU time and major page faults of that time alone', () => {
  const [clock, warn] = [new ManualTimers(), vi.fn<(fields: unknown) => void>()]
  const usage = { userCPUTime: 0, systemCPUTime: 0, majorPageFault: 0 }
  const check = stallCheck(clock, { warn }, () => usage)
  for (const ms of [1000, 35_000, 1000]) {
    clock.advance(ms)
    usage.systemCPUTime += 100 * ms
    usage.majorPageFault += ms / 10
    check()
  }
  expect(warn.mock.calls.map(([fields]) => fields)).toMatchObject([
    { silentMs: 35_000, userCpuMs: 0, systemCpuMs: 3500, majorPageFaults: 3500 },
  ])
})
