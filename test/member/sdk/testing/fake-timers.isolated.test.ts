// Tests a test cluster beside the fake timers of a test runner.

import { expect, onTestFinished, test, vi } from 'vitest'
import { startTestCluster } from '../../../../member/src/sdk/testing/testing.ts'
import { ALARMS, HOUR_MS } from './alarms.ts'

test('a test cluster neither needs nor follows fake timers', async () => {
  onTestFinished(() => void vi.useRealTimers())
  // jest fakes `queueMicrotask` by default.
  vi.useFakeTimers({ now: 0, toFake: ['Date', 'performance', 'queueMicrotask', 'setTimeout'] })
  await using cluster = await startTestCluster()
  using alarms = await cluster.member().machine(ALARMS)
  expect(await alarms.propose('start')).toBeGreaterThan(HOUR_MS)
  await cluster.clock.advance(HOUR_MS)
  expect(await alarms.read((rings) => rings.length)).toBe(1)
})
