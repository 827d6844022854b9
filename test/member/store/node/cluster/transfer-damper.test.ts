// Tests the limits on transfers by a slow leader, over times that are too long to simulate.

import { expect, test } from 'vitest'
import { TransferDamper } from '../../../../../member/src/store/node/cluster/transfer-damper.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'

/** Returns the seconds of one day at which a leader with fast peers attempts a transfer. */
function attempts(damper: TransferDamper, isSlowAt: (second: number) => boolean): number[] {
  return Array.from({ length: 86_400 }, (_, second) => second).filter((second) => {
    const [nowMs, isSlow] = [second * 1000, isSlowAt(second)]
    damper.observe(nowMs, { isSlow, isFast: () => true })
    return isSlow && damper.maybeAttempt({ nowMs, majorityMs: 100 })
  })
}

test('attempts back off to one an hour, and start afresh after two hours without one', () => {
  const seconds = attempts(new TransferDamper(), (at) => at < 9000 || at >= 86_380)
  expect(seconds).toEqual([0, 15, 75, 315, 1275, 4875, 8475, 86_380, 86_395])
})

test.each([
  ['never for bursts that came with the lead', (at: number) => at % 300 < 30, undefined],
  ['after ten minutes if it became slow later', (at: number) => at >= 120, 600],
  ['at once if the inherited load ended long ago', (at: number) => at < 30 || at >= 900, 900],
])('the successor of a leader that recovered hands over %s', (_name, isSlowAt, first) => {
  const damper = new TransferDamper()
  damper.onElected({ predecessor: '0000000000000001' as MemberId, majorityMs: 100, sinceMs: 0 })
  expect(attempts(damper, isSlowAt)[0]).toBe(first)
})
