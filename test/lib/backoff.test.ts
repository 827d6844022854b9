// Tests the delays between retries.

import { expect, test } from 'vitest'
import { Backoff } from '../../lib/backoff.ts'
import { SeededPrng } from '../../lib/prng.ts'

test('delays spread over the upper half of a limit that doubles, and start over after a reset', () => {
  const backoff = new Backoff({ baseMs: 100, maxMs: 5000, prng: new SeededPrng(5) })
  const shares = Array.from(
    { length: 2000 },
    (_, i) => backoff.nextMs() / Math.min(5000, 100 * 2 ** i),
  )
  expect(Math.min(...shares)).toBeCloseTo(0.5)
  expect(Math.max(...shares)).toBeCloseTo(1)
  backoff.reset()
  expect(backoff.nextMs()).toBeLessThan(100)
})
