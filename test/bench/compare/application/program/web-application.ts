// The Express application, which is the same on every store. Each request counts against its
// user's rate limit, reads the session and renews it.

import { once } from 'node:events'
import express from 'express'
import { type AugmentedRequest, rateLimit } from 'express-rate-limit'
import session from 'express-session'
import { VALUE_BYTES } from '../protocol.ts'
import type { Store } from './store.ts'

/** No window ends during a measure, so every count can be checked. */
const WINDOW_MS = 24 * 3_600_000

export async function listen(store: Store, port: number): Promise<void> {
  const { sessions, limits } = await store.expressStores()
  const app = express()
  app.use(
    rateLimit({
      store: limits,
      windowMs: WINDOW_MS,
      limit: 1e9,
      keyGenerator: (request) => request.get('x-user')!,
    }),
    session({
      store: sessions,
      secret: 'benchmark',
      cookie: { maxAge: 30 * 60_000 },
      rolling: true,
      resave: false,
      saveUninitialized: false,
    }),
  )
  app.get(['/', '/login'], (request, response) => {
    const data = request.session as { user?: string; profile?: string }
    if (request.path === '/login') {
      data.user = request.get('x-user')!
      data.profile = '.'.repeat(VALUE_BYTES)
    }
    response.send(`${data.user} ${(request as AugmentedRequest)['rateLimit']!.used}`)
  })
  await once(app.listen(port, '127.0.0.1'), 'listening')
}
