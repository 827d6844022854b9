// Uses one library with its adapter, as a CommonJS program does: the store is created before the
// cluster is open. It prints `served`, or fails. Every supported version has the calls used here.
//
//   node libraries.cjs LIBRARY CLIENT_URL

const assert = require('node:assert/strict')
const { randomUUID } = require('node:crypto')
const events = require('node:events')
const { createServer } = require('node:http')
const limits = require('raftbase/rate-limit')
const { SessionStore } = require('raftbase/session')

const [library, endpoint] = process.argv.slice(2)
const cluster = require('raftbase').openCluster({ endpoints: [endpoint] })
const options = { prefix: `${randomUUID()}/`, timeoutMs: 30_000 }
const secret = 'a secret of at least thirty-two characters'

async function urlOf(server) {
  await events.once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${server.address().port}`
}

/** The path allows `limit` requests a minute. */
async function checkLimit(url, limit) {
  for (let i = 0; i < limit; i++) assert.equal((await fetch(url)).status, 200)
  assert.equal((await fetch(url)).status, 429)
  const { kv } = await cluster
  const counters = await Array.fromAsync(kv.list({ prefix: options.prefix }))
  assert.ok(counters.length > 0)
  for (const { key } of counters) {
    const { remainingMs } = await kv.expiry(key)
    assert.ok(remainingMs > 10_000 && remainingMs <= 60_000, `${key} lasts ${remainingMs} ms`)
  }
}

function visit({ session }) {
  session.visits = (session.visits ?? 0) + 1
  return String(session.visits)
}

async function checkSession(url) {
  const first = await fetch(url)
  assert.equal(await first.text(), '1')
  const headers = { cookie: first.headers.get('set-cookie').split(';')[0] }
  for (const visits of ['2', '3'])
    assert.equal(await (await fetch(url, { headers })).text(), visits)
  await (await cluster).kv.delete({ prefix: options.prefix })
  assert.equal(await (await fetch(url, { headers })).text(), '1')
}

const USES = {
  async '@fastify/rate-limit'() {
    const app = require('fastify')()
    const store = limits.fastifyRateLimitStore(cluster, options)
    await app.register(require('@fastify/rate-limit'), { max: 3, timeWindow: '1 minute', store })
    app.get('/', async () => 'welcome')
    app.get('/login', { config: { rateLimit: { max: () => 2 } } }, async () => 'welcome')
    await app.ready()
    const url = await urlOf(app.server)
    await checkLimit(url, 3)
    await checkLimit(`${url}/login`, 2)
  },

  async '@fastify/session'() {
    const app = require('fastify')()
    const store = new SessionStore(cluster, options)
    app.register(require('@fastify/cookie'))
    app.register(require('@fastify/session'), { store, secret, cookie: { secure: false } })
    await app.get('/', async (request) => visit(request)).ready()
    await checkSession(await urlOf(app.server))
  },

  async '@nestjs/throttler'() {
    const storage = new limits.NestThrottlerStorage(cluster, options)
    await checkLimit(await require('./nest.cjs')(storage, [{ ttl: 60_000, limit: 3 }]), 3)
  },

  async bullmq() {
    const own = { name: randomUUID(), timeoutMs: options.timeoutMs }
    const backend = require('raftbase/bullmq').createBackend(cluster, own)
    const { Queue, setDefaultBackendFactory, Worker } = require('bullmq')
    setDefaultBackendFactory(backend)
    await new Queue('sums', { connection: {} }).add('double', 21, { attempts: 2, delay: 10 })
    const work = async ({ data, attemptsMade }) => (attemptsMade === 0 ? assert.fail() : 2 * data)
    const [, result] = await events.once(new Worker('sums', work, { connection: {} }), 'completed')
    assert.equal(result, 42)
  },

  async 'express-rate-limit'() {
    const app = require('express')()
    for (const max of [2, 3]) {
      const store = new limits.ExpressRateLimitStore(cluster, options)
      const limiter = (await import('express-rate-limit')).default({ windowMs: 60_000, max, store })
      app.get(`/${max}`, limiter, (_request, response) => response.end())
    }
    const url = await urlOf(createServer(app))
    for (const max of [2, 3]) await checkLimit(`${url}/${max}`, max)
  },

  async 'express-session'() {
    const app = require('express')()
    const store = new SessionStore(cluster, options)
    app.use(require('cookie-parser')(secret))
    app.use(require('express-session')({ store, secret, resave: false, saveUninitialized: false }))
    app.get('/', (request, response) => response.send(visit(request)))
    await checkSession(await urlOf(createServer(app)))
  },

  async keyv() {
    const store = new (require('raftbase/keyv').KeyvRaftbase)(cluster, options)
    const keyv = new (await import('keyv')).default({ store })
    await keyv.set('colour', { name: 'green' }, 60_000)
    assert.deepEqual(await keyv.get('colour'), { name: 'green' })
    if (keyv.iterator) assert.equal((await Array.fromAsync(keyv.iterator())).length, 1)
    assert.equal(await keyv.delete('colour'), true)
    await keyv.set('size', 1)
    await keyv.clear()
    assert.equal(await keyv.get('size'), undefined)
  },

  async 'rate-limiter-flexible'() {
    const limiter = limits.flexibleRateLimiter(cluster, { points: 3, duration: 60, ...options })
    const server = createServer((_request, response) => {
      limiter.consume('ada').then(
        () => response.end(),
        (reason) => response.writeHead(reason instanceof Error ? 500 : 429).end(),
      )
    })
    await checkLimit(await urlOf(server), 3)
  },

  async 'socket.io'() {
    const { createAdapter } = require('raftbase/socket.io')
    const adapter = createAdapter(cluster, { topic: randomUUID(), timeoutMs: options.timeoutMs })
    const servers = [createServer(), createServer()]
    const [near, far] = servers.map((server) => require('socket.io')(server, { adapter }))
    near.on('connection', (socket) => {
      socket.join('room')
      far.to('elsewhere').emit('news', 'wrong')
      far.to('room').emit('news', 'right')
    })
    const client = require('socket.io-client').io(await urlOf(servers[0]))
    assert.deepEqual(await events.once(client, 'news'), ['right'])
  },
}

void USES[library]().then(() => {
  console.log('served')
  process.exit()
})
