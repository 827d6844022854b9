// Compares the sorted set below BullMQ's cached tables with a plain array.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { SortedKeys } from '../../../../member/src/sdk/adapters/bullmq/store/sorted-keys.ts'

test('keys keep their order and indexes while chunks split and vanish', () => {
  const prng = new SeededPrng(1)
  const model = new Set(Array.from({ length: 2500 }, (_, i) => `${7 * i}`))
  const keys = new SortedKeys([...model])
  for (let round = 0; round < 30; round++) {
    for (let i = 0; i < 1500; i++) {
      const key = `${prng.next(20_000)}`
      if (!model.has(key)) keys.add(key)
      model.add(key)
    }
    const sorted = [...model].toSorted()
    const low = round % 10 === 9 ? 0 : prng.next(sorted.length)
    const high = low === 0 ? sorted.length : low + prng.next(2500)
    expect([keys.size, keys.countBefore(sorted[low]!)]).toEqual([sorted.length, low])
    expect(keys.slice(low, high)).toEqual(sorted.slice(low, high))
    for (const key of sorted.slice(low, high)) if (model.delete(key)) keys.delete(key)
  }
})
