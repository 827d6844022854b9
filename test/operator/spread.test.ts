// Operator pods that share a node after drains are spread again. The leader deletes another pod, but
// only if that helps.

import { afterEach, beforeEach, expect, test } from 'vitest'
import { keepSpread, spreadOnce } from '../../operator/src/spread.ts'
import type { KubeClient } from '../../operator/src/kube/client.ts'
import { eventually } from '../support/eventually.ts'
import { FakeApiServer } from '../support/fake-api-server.ts'
import { ManualTimers } from '../support/manual-timers.ts'
import { clientOf, plainAccess, silentLog } from './support.ts'

type Fields = Parameters<FakeApiServer['store']['create']>[1]

const NAMESPACE = 'operators'
const READY = { conditions: [{ type: 'Ready', status: 'True' }] }
const MINUTE_MS = 60_000

let server: FakeApiServer
let client: KubeClient

beforeEach(async () => {
  server = await FakeApiServer.start()
  client = clientOf(plainAccess(server.url))
})

afterEach(async () => {
  client.close()
  await server.stop()
})

function addNode(name: string, fields: Fields = {}): void {
  const target = { collection: 'v1/nodes', namespace: '', name }
  server.store.create(target, { apiVersion: 'v1', kind: 'Node', status: READY, ...fields })
}

function addOperator(name: string, nodeName: string, fields: Fields = {}): void {
  const owner = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'operator', uid: 'replica-set' }
  server.store.create(
    { collection: 'v1/pods', namespace: NAMESPACE, name },
    {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: {
        labels: { 'pod-template-hash': '6c9d' },
        ownerReferences: [{ ...owner, controller: true }],
      },
      spec: { nodeName, tolerations: [{ key: 'team', operator: 'Equal', value: 'raft' }] },
      status: READY,
      ...fields,
    },
  )
}

const operators = (): readonly string[] =>
  server.store.list('v1/pods', NAMESPACE).map(({ metadata }) => metadata.name)

const options = (timers = new ManualTimers()) => ({
  api: client,
  timers,
  log: silentLog,
  namespace: NAMESPACE,
  podName: 'acts',
})

const look = () => spreadOnce(options(), new AbortController().signal)

test('the standby leaves a shared node once another node is available', async () => {
  addNode('a')
  addOperator('acts', 'a')
  addOperator('waits', 'a')
  expect([await look(), operators()]).toEqual(['shared', ['acts', 'waits']])
  addNode('b', { spec: { taints: [{ key: 'team', value: 'raft', effect: 'NoSchedule' }] } })
  expect([await look(), operators()]).toEqual(['moved', ['acts']])
})

test('operators on separate nodes stay there, and one outside Kubernetes does nothing', async () => {
  for (const name of ['a', 'b', 'c']) addNode(name)
  expect(await look()).toBe('apart')
  addOperator('acts', 'a')
  addOperator('waits', 'b')
  expect([await look(), operators()]).toEqual(['apart', ['acts', 'waits']])
})

test.each<readonly [string, Fields]>([
  ['is cordoned', { spec: { unschedulable: true } }],
  ['does not answer', { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } }],
  ['is for others', { spec: { taints: [{ key: 'team', value: 'web', effect: 'NoSchedule' }] } }],
])('no pod is moved to a node that %s', async (_what, fields) => {
  addNode('a')
  addNode('b', fields)
  addOperator('acts', 'a')
  addOperator('waits', 'a')
  expect([await look(), operators()]).toEqual(['shared', ['acts', 'waits']])
})

test('no pod is moved while one of them is not ready', async () => {
  for (const name of ['a', 'b']) addNode(name)
  addOperator('acts', 'a')
  addOperator('waits', 'a', { status: {} })
  expect([await look(), operators()]).toEqual(['shared', ['acts', 'waits']])
})

test('a pod that returns to the same node is moved again with backoff', async () => {
  for (const name of ['a', 'b']) addNode(name)
  addOperator('acts', 'a')
  const timers = new ManualTimers()
  const aborter = new AbortController()
  const running = keepSpread(options(timers), aborter.signal)
  const minutes: number[] = []
  let minute = 0
  for (const pause of [1, 10, 20, 40]) {
    addOperator('waits', 'a')
    await eventually('it waits', () => timers.count === 1)
    timers.advance((pause - 0.5) * MINUTE_MS)
    expect(operators()).toEqual(['acts', 'waits'])
    timers.advance(0.5 * MINUTE_MS)
    await eventually('it is moved', () => operators().length === 1)
    minutes.push((minute += pause))
  }
  aborter.abort()
  await running
  expect(minutes).toEqual([1, 11, 31, 71])
})
