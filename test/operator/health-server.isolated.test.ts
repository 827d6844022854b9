// Tests the operator's health port with requests from the kubelet and Prometheus, and with odd
// input.

import { expect, onTestFinished, test } from 'vitest'
import { HealthServer } from '../../operator/src/health-server.ts'
import { eventually } from '../support/eventually.ts'
import { heldObjects, isNoMore } from '../support/held-objects.ts'
import { sendOddConnections } from '../support/odd-requests.ts'

async function start(renderMetrics: () => string) {
  const errors: unknown[] = []
  const problems: string[] = []
  const server = await HealthServer.start({
    host: '127.0.0.1',
    port: 0,
    unhealthy: () => problems,
    unready: () => [],
    renderMetrics: async () => renderMetrics(),
    log: { error: ({ err }: { err: unknown }) => void errors.push(err) } as never,
  })
  onTestFinished(() => server.stop())
  const ask = async (path: string, method = 'GET') => {
    const answer = await fetch(`http://127.0.0.1:${server.port}${path}`, { method })
    return [answer.status, await answer.text()]
  }
  return { port: server.port, ask, errors, problems }
}

test('the server reports health, readiness and metrics', async () => {
  const { ask, problems } = await start(() => 'up 1\n')
  expect(await ask('/healthz?verbose')).toEqual([200, 'ok\n'])
  expect(await ask('/readyz')).toEqual([200, 'ok\n'])
  expect(await ask('/metrics')).toEqual([200, 'up 1\n'])
  expect(await ask('/')).toEqual([404, 'there is /healthz, /readyz and /metrics\n'])
  expect(await ask('/healthz', 'POST')).toEqual([405, 'only GET\n'])
  problems.push('a reconcile is stuck')
  expect(await ask('/healthz')).toEqual([503, 'a reconcile is stuck\n'])
})

test('a failure to render metrics returns 500 and is logged, and the operator keeps running', async () => {
  const bug = new Error('no figure')
  const { ask, errors } = await start(() => {
    throw bug
  })
  expect((await ask('/metrics'))[0]).toBe(500)
  expect(errors).toEqual([bug])
  expect(await ask('/healthz')).toEqual([200, 'ok\n'])
})

test('the server survives odd requests without leaking resources', async () => {
  const { port, ask, errors } = await start(() => 'up 1\n')
  await sendOddConnections({ port }, { seed: 15, count: 20 })
  const before = heldObjects()
  await sendOddConnections({ port }, { seed: 15, count: 200 })
  await eventually('an operator that holds no more than before', () =>
    isNoMore(heldObjects(), before) ? true : undefined,
  )
  expect(await ask('/healthz')).toEqual([200, 'ok\n'])
  expect(errors).toEqual([])
})
