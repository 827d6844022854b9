// The members' side of a planned removal, with real processes. The test plays the operator and the
// Service, which routes new connections only.

import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { connect as dial } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../../member/src/sdk/connect.ts'
import { eventually } from '../../../support/eventually.ts'
import { connectionAfterSignal, scene } from './support/pods.ts'

/** Returns a client with one keep-alive connection, which it opens to the current `port()`. */
function throughService(port: () => number, path: string): () => Promise<unknown> {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  agent.createConnection = () => dial(port(), '127.0.0.1')
  onTestFinished(() => agent.destroy())
  return async () => {
    const request = get({ agent, host: '127.0.0.1', path })
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    const body = await text(response)
    if (response.statusCode !== 200 || /^[A-Z_]+: /.test(body)) throw new Error(body)
  }
}

test('a drained member is removed without a failed request, and then refuses calls at once', async () => {
  const { operated, cluster, ports, start, ask, verified } = await scene(3)
  await operated.publish(operated.document())
  for (const pod of cluster.members) start(pod)
  await Promise.all(cluster.members.map(verified))
  const leader = await cluster.agreedLeader()
  const leaving = cluster.members.find((pod) => pod !== leader)!
  let routed = leaving
  const appPort = (): number => ports[cluster.members.indexOf(routed)]!
  // Each client begins with a random endpoint.
  const endpoints = [leaving, leader].map((pod) => `http://127.0.0.1:${pod.clientPort}`)
  const clients = Array.from({ length: 8 }, () => connect({ endpoints }))
  onTestFinished(async () => {
    await Promise.all(clients.map((one) => one.close()))
  })
  await clients[0]!.kv.put('key', 'value')
  const owners = () => Array.fromAsync(clients[0]!.kv.list({ prefix: 'partitions/jobs/owner/' }))
  await ask(leaving, '/partitions')
  await eventually(async () => (await owners()).length === 2)
  const idle = throughService(appPort, '/add')
  const busy = [
    throughService(appPort, '/add'),
    throughService(() => routed.apiPort, '/v1/kv/key'),
    ...clients.map((one) => () => one.kv.put('key', 'value')),
  ]
  await Promise.all([idle, ...busy].map((call) => call()))
  const failures: string[] = []
  const stop = new AbortController()
  const load = busy.map(async (call) => {
    while (!stop.signal.aborted) await call().catch((error) => failures.push(String(error)))
  })

  routed = leader
  const slow = ask(leaving, '/slow')
  await operated.publish(operated.document({ draining: [leaving.name] }))
  await operated.until(leaving, 'has an open request', (one) => !!one.application?.openRequests)
  expect(await slow).toMatch(/^\d+$/)
  const drained = await operated.until(leaving, 'drained', (one) => {
    return one.application?.openRequests === 0
  })
  expect(drained).toMatchObject({ ready: true, membershipFile: { draining: true } })
  // The operator waits longer than it takes to close idle connections.
  await sleep(1500)
  // A removed member cannot release partitions, so they would wait for its lease to expire.
  expect(await owners()).toEqual([])
  const removal = await fetch(`${leader.api}/cluster/members/${drained.memberId}`, {
    method: 'DELETE',
  })
  expect(removal.status).toBe(200)
  await operated.parked(leaving, 'Tombstoned')
  await idle()
  stop.abort()
  await Promise.all(load)
  expect(failures).toEqual([])

  for (const path of ['/put', '/add']) expect(await ask(leaving, path)).toMatch(/^MEMBER_REMOVED: /)
  expect(leaving.child).toBeDefined()
})

test('a request that is open at SIGTERM is the last on its connection', async () => {
  const { operated, cluster, ports, start, verified } = await scene(1)
  const pod = cluster.member('n1')
  await operated.publish(operated.document())
  start(pod, { hasHandler: true })
  await verified(pod)
  expect(await connectionAfterSignal(pod, ports[0]!)).toBe('close')
  await expect.poll(() => pod.output).toContain('exit code=0')
})
