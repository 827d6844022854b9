// Tests the storage of @nestjs/throttler. test/system/package/frameworks.nightly.test.ts compares it with Redis.

import { expect, test } from 'vitest'
import { NestThrottlerStorage } from '../../../../member/src/sdk/adapters/rate-limit/nest.ts'
import { FailingProgram } from './support/failing-program.ts'

test('a block outlasts its window, is not prolonged, and concerns one throttler', async () => {
  const program = new FailingProgram()
  const storage = new NestThrottlerStorage(program.cluster)
  const hit = (name = 'login') => storage.increment('ada', 2000, 1, 6000, name)
  expect(await hit()).toMatchObject({ totalHits: 1, timeToExpire: 2, isBlocked: false })
  expect(await hit()).toMatchObject({ totalHits: 2, isBlocked: true, timeToBlockExpire: 6 })
  expect(await hit('search')).toMatchObject({ totalHits: 1, isBlocked: false })
  await program.pass(3000)
  expect(await hit()).toMatchObject({ totalHits: 1, isBlocked: true, timeToBlockExpire: 3 })
  await program.pass(4000)
  expect(await hit()).toMatchObject({ totalHits: 1, isBlocked: false })
})

test("with whenUnavailable 'allow', a request passes during an outage", async () => {
  const program = new FailingProgram()
  const storage = new NestThrottlerStorage(program.cluster, {
    ...program.options,
    whenUnavailable: 'allow',
  })
  program.isDown = true
  expect(await storage.increment('ada', 2000, 1, 6000)).toMatchObject({
    totalHits: 0,
    isBlocked: false,
  })
})
