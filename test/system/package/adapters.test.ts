// Each adapter in a project that has only its library: it loads with `import` and `require`, and a
// strict program that uses it has types.

import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { MEMBER_ARGS_VARIABLE } from '../../../lib/contracts/application.ts'
import { ENTRIES } from '../../../member/package/entries.ts'
import { ROOT } from '../../support/documents.ts'
import { MANIFEST, portsFor, Project } from './project.ts'

interface Usage {
  readonly entries: readonly string[]
  readonly libraries: readonly string[]
  /** The program prints `served` and ends. */
  readonly program: string
}

/** Like most users, the project has another version than the one in the bundle. */
const OTHER_FASTIFY = { fastify: '5.6.0' }

const USAGES: readonly Usage[] = [
  {
    entries: ['raftbase/session'],
    libraries: ['express', 'express-session', '@types/express', '@types/express-session'],
    program: `
      import express from 'express'
      import session from 'express-session'
      import { openCluster } from 'raftbase'
      import { SessionStore } from 'raftbase/session'
      const cluster = await openCluster()
      const store = new SessionStore(cluster)
      const secret = process.env.SESSION_SECRET!
      const app = express().use(session({ store, secret, resave: false, saveUninitialized: false }))
      declare module 'express-session' { interface SessionData { text: string } }
      app.get('/:text', (req, res) => void res.send((req.session.text ??= req.params.text)))
      const server = app.listen(Number(process.env.PORT), '127.0.0.1', async () => {
        const url = 'http://127.0.0.1:' + process.env.PORT
        const first = await fetch(url + '/served')
        await first.text()
        const headers = { cookie: first.headers.getSetCookie().join() }
        console.log(await (await fetch(url + '/forgotten', { headers })).text())
        server.close()
        await cluster.close()
      })`,
  },
  {
    entries: ['raftbase/fastify', 'raftbase/session'],
    libraries: ['fastify', '@fastify/cookie', '@fastify/session'],
    program: `
      import Fastify from 'fastify'
      import { fastifyRaftbase } from 'raftbase/fastify'
      import cookie from '@fastify/cookie'
      import session from '@fastify/session'
      import { SessionStore } from 'raftbase/session'
      const app = Fastify({ logger: true })
      await app.register(fastifyRaftbase)
      await app.register(cookie)
      const store = new SessionStore(app.raftbase, { logger: app.log })
      await app.register(session, { store, secret: process.env.SESSION_SECRET! })
      app.get('/greeting', async () => (await app.raftbase.kv.get('greeting')).value)
      await app.raftbase.kv.put('greeting', 'served')
      console.log((await app.inject({ url: '/greeting' })).body)
      await app.close()`,
  },
  {
    entries: ['raftbase/socket.io'],
    libraries: ['socket.io'],
    program: `
      import { createServer } from 'node:http'
      import { Server } from 'socket.io'
      import { openCluster } from 'raftbase'
      import { createAdapter } from 'raftbase/socket.io'
      const cluster = await openCluster()
      const io = new Server(createServer())
      io.adapter(createAdapter(cluster))
      if ((await io.fetchSockets()).length === 0) console.log('served')
      await io.close()
      await cluster.close()`,
  },
  {
    entries: ['raftbase/rate-limit'],
    libraries: ['express', 'express-rate-limit', '@types/express'],
    program: `
      import { rateLimit } from 'express-rate-limit'
      import { openCluster } from 'raftbase'
      import { ExpressRateLimitStore } from 'raftbase/rate-limit'
      await using cluster = await openCluster()
      const store = new ExpressRateLimitStore(cluster)
      rateLimit({ store })
      if ((await store.increment('ada')).totalHits === 1) console.log('served')`,
  },
  {
    entries: ['raftbase/keyv'],
    libraries: ['keyv'],
    program: `
      import { Keyv } from 'keyv'
      import { openCluster } from 'raftbase'
      import { KeyvRaftbase } from 'raftbase/keyv'
      await using cluster = await openCluster()
      const keyv = new Keyv({ store: new KeyvRaftbase(cluster) })
      await keyv.set('greeting', 'served')
      console.log(await keyv.get('greeting'))`,
  },
  {
    entries: ['raftbase/bullmq'],
    libraries: ['bullmq', 'ioredis'],
    program: `
      import { Queue, setDefaultBackendFactory } from 'bullmq'
      import { openCluster } from 'raftbase'
      import { createBackend } from 'raftbase/bullmq'
      await using cluster = await openCluster()
      setDefaultBackendFactory(createBackend(cluster))
      const queue = new Queue('mail')
      const { id } = await queue.add('greeting', 'served')
      console.log((await queue.getJob(id!))?.data)
      await queue.close()`,
  },
]

test('every adapter is used below', () => {
  const adapters = ENTRIES.filter(({ source }) => source.startsWith('sdk/adapters/'))
  const used = new Set(USAGES.flatMap(({ entries }) => entries))
  expect(adapters.filter(({ name }) => !used.has(name))).toEqual([])
})

describe.each(USAGES)('$entries with $libraries.0', ({ entries, libraries, program }) => {
  const versions: Record<string, string> = { ...MANIFEST.devDependencies, ...OTHER_FASTIFY }
  const names = [...libraries, '@types/node']
  const project = new Project({
    dependencies: Object.fromEntries(names.map((name) => [name, versions[name]])),
  })

  test('has types, is the same for import and require, and runs', async () => {
    const comparisons = entries.map((name, i) => {
      return `
        import entry${i} = require('${name}')
        void import('${name}').then((all) => assert.deepStrictEqual({ ...entry${i} }, { ...all }))`
    })
    const required = ["import assert = require('node:assert')", ...comparisons].join('\n')
    project.write('required.cts', required)
    project.write('program.mts', `import './required.cjs'\n${program}`)
    const flags = '--strict --target es2024 --module node16 --lib es2024,esnext.disposable'
    const compiler = [join(ROOT, 'node_modules/.bin/tsc'), ...flags.split(' ')] as const
    const compiled = await project.run([...compiler, 'program.mts', 'required.cts'])
    expect(compiled).toEqual({ status: 0, output: '' })

    const [client, peer, api, PORT] = await portsFor(2)
    const member = [
      `-client-url=http://127.0.0.1:${client}`,
      `-peer-url=http://127.0.0.1:${peer}`,
      `-api-addr=127.0.0.1:${api}`,
      '-data-dir=data',
    ]
    const ran = await project.run(['node', 'program.mjs'], {
      [MEMBER_ARGS_VARIABLE]: JSON.stringify(member),
      SESSION_SECRET: 'a secret of at least thirty-two characters',
      PORT,
    })
    const output: unknown = expect.stringMatching(/^served$/m)
    expect(ran).toEqual({ status: 0, output })
  })
})
