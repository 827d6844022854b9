// An application with all three rate limiters and both versions of Keyv, for instances.ts to run.

import { fastifyRateLimit } from '@fastify/rate-limit'
import { createCache } from 'cache-manager'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import { fastify } from 'fastify'
import { Keyv as Keyv5 } from 'keyv5'
import { Keyv as Keyv6 } from 'keyv'
import type * as KeyvAdapter from '../../../../../member/src/sdk/adapters/keyv/keyv.ts'
import type * as RateLimit from '../../../../../member/src/sdk/adapters/rate-limit/rate-limit.ts'
import { given, load, port, raftbase, settings } from './instance.ts'

const { KeyvRaftbase } = load('keyv') as typeof KeyvAdapter
const limiters = load('rate-limit') as typeof RateLimit
const { limit } = given as { readonly limit: number }
const HOUR_MS = 3_600_000

const member = await raftbase.startMember(settings)
const app = express().set('env', 'test')

for (const whenUnavailable of ['allow', 'refuse'] as const) {
  const options = { whenUnavailable, prefix: `${whenUnavailable}/` }

  const store = new limiters.ExpressRateLimitStore(member, options)
  app.get(`/express/${whenUnavailable}`, rateLimit({ windowMs: HOUR_MS, limit, store }), (_, out) =>
    out.end(),
  )

  const inner = fastify()
  const Store = limiters.fastifyRateLimitStore(member, options)
  await inner.register(fastifyRateLimit, { timeWindow: HOUR_MS, max: limit, store: Store })
  await inner.get(`/fastify/${whenUnavailable}`, async () => '').ready()
  app.get(`/fastify/${whenUnavailable}`, (request, out) => inner.routing(request, out))

  const flexible = limiters.flexibleRateLimiter(member, {
    points: limit,
    duration: 3600,
    ...options,
  })
  app.get(`/flexible/${whenUnavailable}`, (_, out) =>
    flexible.consume('client').then(
      ({ remainingPoints }) => out.set('x-ratelimit-remaining', String(remainingPoints)).end(),
      (error: unknown) => out.sendStatus(error instanceof Error ? 503 : 429),
    ),
  )
}

const caches = {
  manager: createCache({ stores: [new Keyv6({ store: new KeyvRaftbase(member) })] }),
  keyv5: new Keyv5({ store: new KeyvRaftbase(member) }),
}
for (const [name, cache] of Object.entries(caches)) {
  app.get(`/${name}/:key`, async ({ params }, out) =>
    out.json((await cache.get(params.key)) ?? null),
  )
  app.put(`/${name}/:key/:value`, async ({ params }, out) =>
    out.json(await cache.set(params.key, params.value)),
  )
}

app.listen(port, '127.0.0.1')
