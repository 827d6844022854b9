// Tests the cases of the adapters' order that the comparison with Redis cannot generate.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { ALL_KEYS, OperationOrder } from '../../../../member/src/sdk/adapters/operation-order.ts'

test('an operation on all keys keeps its place, also after a failure', async () => {
  const order = new OperationOrder((later) => later)
  const steps: string[] = []
  const runs = (['a', 'b', ALL_KEYS, 'a', 'c'] as const).map((key, i) =>
    order.run({ key, hasSteps: true }, async () => {
      steps.push(`+${i}`)
      await setImmediate()
      steps.push(`-${i}`)
      throw new Error('failed')
    }),
  )
  await Promise.allSettled(runs)
  expect(steps.join(' ')).toBe('+0 +1 -0 -1 +2 -2 +3 +4 -3 -4')
})

test.each([
  [true, 92],
  [false, 1],
])('with isPerRequest %s, a busy key runs %i operations at once', async (isPerRequest, most) => {
  const order = new OperationOrder((later) => later)
  let running = 0
  const runs = Array.from({ length: 100 }, () =>
    order.run({ key: 'a', hasSteps: true, isPerRequest }, async () => {
      running++
      await setImmediate()
      return running--
    }),
  )
  expect(Math.max(...(await Promise.all(runs)))).toBe(most)
})
