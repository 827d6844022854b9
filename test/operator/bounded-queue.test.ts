// Compares the bounded queue with a plain array.

import { expect, test } from 'vitest'
import { BoundedQueue } from '../../operator/src/kube/bounded-queue.ts'
import { SeededPrng } from '../../lib/prng.ts'

test.each([1, 3, 5000])('a queue of at most %i items returns each item once, in order', (limit) => {
  const prng = new SeededPrng(limit)
  const queue = new BoundedQueue<number>(limit)
  let model: number[] = []
  const seen: unknown[] = []
  const expected: unknown[] = []
  let isFilling = true
  for (let step = 0; step < 40_000; step++) {
    // The queue alternates between filling and draining.
    if (prng.next(2 * limit + 2) === 0) isFilling = !isFilling
    if (prng.next(20_000) === 0) {
      seen.push(...queue.drain())
      expected.push(...model)
      model = []
    } else if (prng.next(10) < (isFilling ? 7 : 3)) {
      seen.push(queue.maybePush(step))
      expected.push(model.length < limit)
      if (model.length < limit) model.push(step)
    } else {
      seen.push(queue.shift())
      expected.push(model.shift())
    }
    seen.push(queue.count)
    expected.push(model.length)
  }
  const firstWrong = seen.findIndex((value, i) => value !== expected[i])
  expect([firstWrong, seen.length]).toEqual([-1, expected.length])
})

test('the limit must be a positive integer', () => {
  for (const limit of [0, -1, 1.5, Number.NaN]) {
    expect(() => new BoundedQueue(limit)).toThrow('queue limit')
  }
})
