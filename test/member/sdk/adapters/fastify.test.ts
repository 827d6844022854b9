// Tests the Fastify plugin's scope, failures and closing. session.process.test.ts runs it with members.

import { fastify } from 'fastify'
import { expect, onTestFinished, test } from 'vitest'
import { fastifyRaftbase } from '../../../../member/src/sdk/adapters/fastify.ts'
import { freePorts } from '../../../support/free-ports.ts'

/** A client connects on its first request, so nothing has to listen on this port. */
const endpoints = `http://127.0.0.1:${(await freePorts(1))[0]}`

function application() {
  const app = fastify()
  onTestFinished(() => app.close())
  return app
}

test('later plugins of its scope see the cluster, which closes after their hooks', async () => {
  const app = application()
  const events: string[] = []
  app.register(async (scope) => {
    scope.register(fastifyRaftbase, { endpoints })
    const dependent = async (inner: typeof scope): Promise<void> => {
      void inner.raftbase.closed.then(() => events.push('cluster closed'))
      inner.addHook('onClose', async () => void events.push('hook ran'))
    }
    const meta = { [Symbol.for('plugin-meta')]: { dependencies: ['raftbase'] } }
    scope.register(Object.assign(dependent, meta))
  })
  await app.ready()
  expect(app.hasDecorator('raftbase')).toBe(false)
  await app.close()
  expect(events).toEqual(['hook ran', 'cluster closed'])
})

test.each([
  [{ endpoints: 'ftp://a' }, 'endpoints'],
  [{ endpoints, prefix: '/a' }, 'prefix'],
  [{ endpoints, signal: 5 as never }, 'signal'],
  [{ endpoints, signal: AbortSignal.abort(new Error('cancelled')) }, 'cancelled'],
])('the start fails with the error of the options %j', async (options, message) => {
  await expect(application().register(fastifyRaftbase, options).ready()).rejects.toThrow(message)
})

test('a second registration is refused', async () => {
  const app = application()
  app.register(fastifyRaftbase, { endpoints }).register(fastifyRaftbase, { endpoints })
  await expect(app.ready()).rejects.toThrow('already registered')
})
