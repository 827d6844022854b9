// examples/chat runs under the operator. Its pods share a session, a rate limit and the cache, also
// after the leader's pod is deleted.

import { join } from 'node:path'
import { expect, onTestFailed, test } from 'vitest'
import { printDiagnostics } from '../support/diagnostics.ts'
import { kubectl } from '../support/kubectl.ts'
import { RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'

const EXAMPLE = join(import.meta.dirname, '../../../examples/chat/raftcluster.yaml')
const NAMESPACE = namespaceOf('chat')
const PODS = ['chat-0', 'chat-1', 'chat-2']
const FETCH = `
  const response = await fetch(...JSON.parse(process.argv[1]))
  const headers = Object.fromEntries(response.headers)
  console.log(JSON.stringify({ status: response.status, headers, text: await response.text() }))`

interface Answer {
  readonly status: number
  readonly headers: Record<string, string>
  readonly text: string
}

/** Sends a request to a pod from within it. A request with a body is a POST. */
async function ask(pod: string, path: string, cookie: string, body?: object): Promise<Answer> {
  const headers = { cookie, 'content-type': 'application/json' }
  const options = { headers, ...(body && { method: 'POST', body: JSON.stringify(body) }) }
  const request = JSON.stringify([`http://127.0.0.1:3000${path}`, options])
  const node = ['node', '--input-type=module', '--eval', FETCH, request]
  const exec = ['exec', pod, '--namespace', NAMESPACE, '--container=member', '--', ...node]
  return JSON.parse(await kubectl(exec)) as Answer
}

test('the pods of the chat share its state, and a login outlives the leader', async () => {
  onTestFailed(() => printDiagnostics(NAMESPACE))
  const cluster = await RaftCluster.apply(NAMESPACE, EXAMPLE, { name: 'chat', replicas: 3 })
  const leader = (await cluster.becomesReady()).status!.leader!.name
  const ready = ['wait', 'pod', ...PODS, '--namespace', NAMESPACE, '--for=condition=Ready']
  await kubectl(ready)
  await expect
    .poll(async () => (await ask(leader, '/', '')).text, { timeout: 60_000 })
    .toContain('<title>Chat</title>')

  const login = await ask(leader, '/login', '', { user: 'ada', password: 'correct horse' })
  const cookie = login.headers['set-cookie']!.split(';')[0]!
  const others = PODS.filter((pod) => pod !== leader)
  for (const [i, pod] of [leader, ...others].entries()) {
    const stats = await ask(pod, '/stats', cookie)
    expect(JSON.parse(stats.text)).toEqual({ accounts: 1, countedBy: leader })
    const sent = await ask(pod, '/messages', cookie, { text: 'hello' })
    expect(sent.headers['x-ratelimit-remaining']).toBe(String(29 - i))
  }

  await kubectl(['delete', 'pod', leader, '--namespace', NAMESPACE, '--grace-period=0', '--force'])
  for (const pod of others) {
    const send = async () => (await ask(pod, '/messages', cookie, { text: 'again' })).status
    await expect.poll(send, { timeout: 30_000, interval: 1000 }).toBe(204)
  }
  await cluster.delete()
})
