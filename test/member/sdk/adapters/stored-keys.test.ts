// Instances of different versions share counters and cache entries only if their keys stay the same.

import { fastifyRateLimit } from '@fastify/rate-limit'
import { fastify } from 'fastify'
import { Keyv } from 'keyv5'
import { expect, test } from 'vitest'
import { KeyvRaftbase } from '../../../../member/src/sdk/adapters/keyv/keyv.ts'
import {
  fastifyRateLimitStore,
  flexibleRateLimiter,
} from '../../../../member/src/sdk/adapters/rate-limit/rate-limit.ts'
import { FailingProgram } from './support/failing-program.ts'

test('the limiters and the cache keep the names of their keys', async () => {
  const program = new FailingProgram()
  const { cluster } = program
  await using server = fastify()
  const store = fastifyRateLimitStore(cluster)
  await server.register(fastifyRateLimit, { timeWindow: 60_000, max: 100, store })
  await server.get('/', () => '').inject('/')
  await flexibleRateLimiter(cluster, { points: 100, duration: 60 }).consume('a')
  await new Keyv({ store: new KeyvRaftbase(cluster), namespace: 'products' }).set('a', 1)
  expect(await program.keys()).toEqual([
    'cache/products/products:a',
    'rate-limit/fastify,60000,100/127.0.0.1',
    'rate-limit/flexible,60,100,0/rlflx:a',
  ])
})
