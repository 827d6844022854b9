// An application with logins, on Express or on Fastify. The Fastify one takes its member's settings
// from the environment, as in a pod, so its plugin has to wait for a majority.

import { MEMBER_ARGS_VARIABLE } from '../../../../../lib/contracts/application.ts'
import type * as Plugin from '../../../../../member/src/sdk/adapters/fastify.ts'
import type * as Session from '../../../../../member/src/sdk/adapters/session/session.ts'
import { given, load, port, raftbase, settings } from './instance.ts'
import { expressRoutes, fastifyRoutes, SECRET } from './session-routes.ts'

export interface SessionApp {
  readonly library: 'express' | 'fastify'
  readonly pluginTimeout: number
}

const { library, pluginTimeout } = given as SessionApp
const { SessionStore } = load('session') as typeof Session
const cookie = { maxAge: 3_600_000, secure: false }
const options = { secret: SECRET, cookie, rolling: true, saveUninitialized: false }
const pause = (): Promise<void> => Promise.resolve()

if (library === 'express') {
  const { default: express } = await import('express')
  const { default: session } = await import('express-session')
  const store = new SessionStore(await raftbase.startMember(settings))
  express()
    .use(session({ ...options, store, resave: false }), expressRoutes(pause))
    .listen(port, '127.0.0.1')
} else {
  const flags = Object.entries(settings).map(([name, value]) => {
    return `-${name.replaceAll(/[A-Z]/g, '-$&').toLowerCase()}=${String(value)}`
  })
  process.env[MEMBER_ARGS_VARIABLE] = JSON.stringify(flags)
  const { fastify } = await import('fastify')
  const { fastifyCookie } = await import('@fastify/cookie')
  const { default: session } = await import('@fastify/session')
  const app = fastify({ logger: true, pluginTimeout })
  await app.register((load('fastify') as typeof Plugin).fastifyRaftbase)
  const store = new SessionStore(app.raftbase, { logger: app.log })
  await app.register(fastifyCookie).register(session, { ...options, store })
  fastifyRoutes(app, pause)
  process.once('SIGTERM', () => void app.close())
  await app.listen({ port, host: '127.0.0.1' })
}
