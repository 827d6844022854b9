// When garbage is collected because of the memory limit.

import { expect, test } from 'vitest'
import { collectUnderPressure } from '../../member/src/boot/pressure-collection.ts'
import { ManualTimers } from '../support/manual-timers.ts'

test('garbage is collected near the limit only, and not again until more is allocated', () => {
  const timers = new ManualTimers()
  const collectedAt: number[] = []
  let bytes = 0
  const size = (): number => bytes
  const collect = (): void => void collectedAt.push(bytes)
  collectUnderPressure(timers, { residentBytes: size, allocatedBytes: size, collect }, 1000)
  for (bytes of [100, 600, 750, 760, 850]) timers.advance(100)
  expect(collectedAt).toEqual([750, 850])
})
