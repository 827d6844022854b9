// What the operator's kubelet and Prometheus ask, and what anybody else may send to that port.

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

test('tells health, readiness and metrics', async () => {
  const { ask, problems } = await start(() => 'up 1\n')
  expect(await ask('/healthz?verbose')).toEqual([200, 'ok\n'])
  expect(await ask('/readyz')).toEqual([200, 'ok\n'])
  expect(await ask('/metrics')).toEqual([200, 'up 1\n'])
  expect(await ask('/')).toEqual([404, 'there is /healthz, /readyz and /metrics\n'])
  expect(await ask('/healthz', 'POST')).toEqual([405, 'only GET\n'])
  problems.push('a reconcile is stuck')
  expect(await ask('/healthz')).toEqual([503, 'a reconcile is stuck\n'])
})

test('metrics that cannot be rendered are a 500 and a line, and the operator lives on', async () => {
  const bug = new Error('no figure')
  const { ask, errors } = await start(() => {
    throw bug
  })
  expect((await ask('/metrics'))[0]).toBe(500)
  expect(errors).toEqual([bug])
  expect(await ask('/healthz')).toEqual([200, 'ok\n'])
})

test('outlives odd requests, and holds nothing of them', async () => {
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
