// One instance of a chat. It is an ordinary Express and Socket.IO application whose accounts,
// sessions, rate limits, cache, broadcasts and jobs are shared by all instances through raftbase.

import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { promisify } from 'node:util'
import { Queue, setDefaultBackendFactory, Worker } from 'bullmq'
import express, { type ErrorRequestHandler, type Request, type RequestHandler } from 'express'
import { rateLimit } from 'express-rate-limit'
import session from 'express-session'
import { Keyv } from 'keyv'
import { openCluster, RaftbaseError } from 'raftbase'
import { createBackend } from 'raftbase/bullmq'
import { KeyvRaftbase } from 'raftbase/keyv'
import { ExpressRateLimitStore } from 'raftbase/rate-limit'
import { SessionStore } from 'raftbase/session'
import { createAdapter } from 'raftbase/socket.io'
import { Server } from 'socket.io'

declare module 'express-session' {
  interface SessionData {
    user: string
  }
}

const { PORT = '3000', POD_NAME } = process.env
const { HOST = POD_NAME === undefined ? '127.0.0.1' : '0.0.0.0' } = process.env
const MINUTE_MS = 60_000
const MESSAGES_KEPT = 200

const cluster = await openCluster()

/** Stores the value unless the key exists, and returns what the key then holds. */
function getOrCreate(key: string, value: string): Promise<string> {
  return cluster.kv.transaction(async (transaction) => {
    const stored = (await transaction.get(key)).value
    if (stored === undefined) transaction.put(key, value)
    return stored ?? value
  })
}

/** The first login with a name creates its account. */
async function isPasswordOf(user: string, password: string): Promise<boolean> {
  const hash = (salt: string) => promisify(scrypt)(password, salt, 32) as Promise<Buffer>
  const salt = await getOrCreate(`salts/${user}`, randomBytes(16).toString('hex'))
  const given = await hash(salt)
  const stored = await getOrCreate(`users/${user}`, given.toString('hex'))
  return timingSafeEqual(given, Buffer.from(stored, 'hex'))
}

const sessions = session({
  store: new SessionStore(cluster),
  // The first instance to start chooses the secret for all.
  secret: await getOrCreate('session-secret', randomBytes(32).toString('hex')),
  cookie: { maxAge: 24 * 60 * MINUTE_MS, sameSite: 'strict', secure: 'auto' },
  rolling: true,
  resave: false,
  saveUninitialized: false,
})
const loginLimit = rateLimit({
  store: new ExpressRateLimitStore(cluster, { name: 'logins' }),
  windowMs: MINUTE_MS,
  limit: 10,
})
const messageLimit = rateLimit({
  store: new ExpressRateLimitStore(cluster, { name: 'messages' }),
  windowMs: MINUTE_MS,
  limit: 30,
  keyGenerator: (req) => req.session.user!,
})
const cache = new Keyv({ store: new KeyvRaftbase(cluster), namespace: 'chat' })

const app = express()
const server = createServer(app)
// Only HTTP long-polling needs sticky sessions, so it is turned off.
const io = new Server(server, { adapter: createAdapter(cluster), transports: ['websocket'] })

io.engine.use(sessions)
io.use((socket, next) => {
  const { user } = (socket.request as Request).session
  next(user === undefined ? new Error('Log in first.') : undefined)
})
io.on('connection', (socket) => {
  const { id, user } = (socket.request as Request).session
  void socket.join(id)
  socket.emit('welcome', { user, instance: cluster.name })
})

/** The newest message takes the key of the oldest, so the history has a fixed size. */
async function post(content: object): Promise<void> {
  const id = (await cluster.kv.increment('message-count')).value
  await cluster.kv.put(`messages/${id % MESSAGES_KEPT}`, JSON.stringify({ id, ...content }))
  io.emit('message', { id, ...content })
}

// A reminder is a delayed job, so it outlives the instance that accepted it.
setDefaultBackendFactory(createBackend(cluster))
const reminders = new Queue('reminders')
const worker = new Worker('reminders', (job) => post(job.data), {
  connection: {},
  removeOnComplete: { count: 0 },
  removeOnFail: { count: 100 },
})
worker.on('error', (error) => console.error(error.message))

const requireLogin: RequestHandler = (req, res, next) => {
  if (req.session.user === undefined) res.status(401).send('Log in first.')
  else next()
}

function matches(value: unknown, pattern: RegExp): value is string {
  return typeof value === 'string' && pattern.test(value)
}

app.use(express.static(`${import.meta.dirname}/public`), express.json({ limit: '4kb' }), sessions)

app.post('/login', loginLimit, async (req, res) => {
  const { user, password } = req.body ?? {}
  if (!matches(user, /^\w{1,20}$/)) return res.status(400).send('Use 1 to 20 letters or digits.')
  if (!matches(password, /^.{8,}$/)) return res.status(400).send('Use 8 or more characters.')
  if (!(await isPasswordOf(user, password))) return res.status(401).send('The password is wrong.')
  await promisify(req.session.regenerate.bind(req.session))()
  req.session.user = user
  // The browser's next request may reach another instance, so the session is saved first.
  await promisify(req.session.save.bind(req.session))()
  return res.sendStatus(204)
})

app.post('/logout', requireLogin, async (req, res) => {
  const { id } = req.session
  await promisify(req.session.destroy.bind(req.session))()
  io.in(id).disconnectSockets()
  res.sendStatus(204)
})

app.post('/messages', requireLogin, messageLimit, async (req, res) => {
  const { text } = req.body ?? {}
  if (!matches(text, /^.{1,500}$/)) return res.status(400).send('Write 1 to 500 characters.')
  const { user } = req.session
  const [, seconds, note] = /^\/remind (\d{1,4}) (.+)/.exec(text) ?? []
  if (note !== undefined) {
    const reminder = { user: `Reminder from ${user}`, text: note }
    await reminders.add('remind', reminder, { delay: 1000 * Number(seconds) })
  }
  await post({ user, text })
  return res.sendStatus(204)
})

app.get('/messages', requireLogin, async (_req, res) => {
  const messages: { id: number }[] = []
  for await (const { value } of cluster.kv.list({ prefix: 'messages/' })) {
    messages.push(JSON.parse(value))
  }
  res.json(messages.toSorted((a, b) => a.id - b.id))
})

// Counting reads every account, so the instances share the result for a minute.
app.get('/stats', requireLogin, async (_req, res) => {
  const cached = await cache.get('stats')
  if (cached !== undefined) return res.json(cached)
  const stats = { accounts: 0, countedBy: cluster.name }
  for await (const _ of cluster.kv.list({ prefix: 'users/' })) stats.accounts++
  await cache.set('stats', stats, MINUTE_MS)
  return res.json(stats)
})

app.use(((error, _req, res, next) => {
  if (!(error instanceof RaftbaseError) || res.headersSent) return next(error)
  console.error(`${error.code}: ${error.message}`)
  res.status(503).send('The chat is unavailable. Try again.')
}) satisfies ErrorRequestHandler)

const stopping = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
await once(server.listen(Number(PORT), HOST), 'listening')
console.log(`process ${process.pid} listens on http://${HOST}:${PORT}`)

// If the member fails, the process exits with that error.
await Promise.race([stopping, cluster.closed])
await worker.close()
await io.close()
await reminders.close()
await cluster.close()
// Under PM2, the channel to the parent would keep the process alive.
process.channel?.unref()
