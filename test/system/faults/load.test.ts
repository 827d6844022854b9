// Tests how the figures of a run are computed.

import { expect, test } from 'vitest'
import { DEFAULT_LOAD, Load } from './support/load.ts'

test('a period without an acknowledged probe counts as one long gap, not as a gap of 0', () => {
  const load = new Load({ ...DEFAULT_LOAD, endpoints: () => [] })
  const nowMs = performance.now()
  expect(load.gap(nowMs - 500).ms).toBeGreaterThanOrEqual(500)
  expect(load.gap(nowMs - 500, nowMs - 200).ms).toBe(300)
})
