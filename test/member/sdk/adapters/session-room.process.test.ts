// Fills a real member with sessions, beside a visitor who is logged in.

import { promisify } from 'node:util'
import session from 'express-session'
import { expect, onTestFinished, test } from 'vitest'
import { ExpressRateLimitStore } from '../../../../member/src/sdk/adapters/rate-limit/express.ts'
import { SessionStore } from '../../../../member/src/sdk/adapters/session/session.ts'
import { connect } from '../../../../member/src/sdk/index.ts'
import { startSite } from '../../tools/undo/support.ts'

const QUOTA = 2 * 1024 * 1024
const OPTIONS = { timeoutMs: 60_000, logger: { info() {}, warn() {} } }

test('a store that sessions have filled still counts requests, and saves existing sessions', async () => {
  const site = await startSite(1, [`--quota-backend-bytes=${QUOTA}`])
  onTestFinished(() => site.close())
  const cluster = connect({ endpoints: site.url })
  onTestFinished(() => cluster.close())
  const sessions = new SessionStore(cluster, OPTIONS)
  const limits = new ExpressRateLimitStore(cluster, OPTIONS)
  limits.init({ windowMs: 600_000, limit: 1000 })
  const save = (id: string, mark = 0) => sessions.set(id, { cart: `${mark}`.padEnd(5000) })
  await save('ada')
  await Promise.allSettled(Array.from({ length: 600 }, (_, i) => save(`burst-${i}`)))
  const fill = async (): Promise<void> => {
    for (let i = 0; i < 600; i++) await save(`single-${i}`)
  }
  await expect(fill()).rejects.toMatchObject({
    code: 'NO_SPACE',
    details: { reason: 'newSession' },
  })
  expect((await cluster.kv.usage()).usedBytes).toBeGreaterThan(0.9 * QUOTA)
  for (let hit = 1; hit <= 100; hit++) {
    expect((await limits.increment('ada')).totalHits).toBe(hit)
    await save('ada', hit)
  }
  expect(await sessions.get('ada')).toEqual({ cart: '100'.padEnd(5000) })
  session({ store: sessions, secret: 'secret', resave: false, saveUninitialized: false })
  const requestOf = (sessionID: string) => {
    const request = { sessionID, session: {} }
    sessions.createSession(request, { cookie: {} })
    return request
  }
  const regenerate = promisify(sessions.regenerate.bind(sessions))
  const logIn = (request: { sessionID: string; session: object }) =>
    sessions.set(request.sessionID, Object.assign(request.session, { cart: ' '.repeat(5000) }))
  // Another visitor takes the room that a regenerate frees, before the new session is saved.
  const [first, ...parallel] = Array.from({ length: 20 }, () => requestOf('ada'))
  await regenerate(first!)
  await save('bob')
  await expect(save('eve')).rejects.toMatchObject({ code: 'NO_SPACE' })
  await logIn(first!)
  expect(await sessions.get(first!.sessionID)).toHaveProperty('cart')
  // A few parallel logins with the same cookie succeed, but they cannot fill the reserve.
  for (const request of parallel) await regenerate(request)
  await logIn(parallel[0]!)
  const logInAll = async (): Promise<void> => {
    for (const request of parallel) await logIn(request)
  }
  await expect(logInAll()).rejects.toMatchObject({ details: { reason: 'newSession' } })
  // Other data has grown into the reserve, and a visitor still keeps a regenerated session.
  await cluster.kv.put('other', ' '.repeat(QUOTA / 64))
  const later = requestOf('bob')
  await regenerate(later)
  await logIn(later)
  expect(await sessions.get(later.sessionID)).toHaveProperty('cart')
}, 120_000)
