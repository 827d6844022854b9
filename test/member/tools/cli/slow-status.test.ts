// Tests how long `raftbase status` waits for members whose first response is slow.

import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ClusterClient } from '../../../../member/src/client/rest-client/cluster-client.ts'
import { readRows } from '../../../../member/src/tools/cli/membership/status.ts'
import { fakeMember } from './support.ts'

/** This is longer than the timeout of one request for a status. */
const SLOW_MS = 2200
const TIMEOUT_MS = 60_000

async function slowNode(id: string) {
  const { url } = await fakeMember(async () => {
    await sleep(SLOW_MS)
    return { json: { memberId: id, dataDirectory: {}, ready: true } }
  })
  return { id, name: id, status: 'follower', apiUrls: [url], clientUrls: [], peerUrls: [] }
}

async function clientOf(nodes: readonly object[]): Promise<ClusterClient> {
  const { url } = await fakeMember(() => ({ json: { nodes } }))
  const tls = { ca: undefined, cert: undefined, key: undefined }
  const cluster = new ClusterClient({ endpoints: [url], timeoutMs: TIMEOUT_MS, tls })
  onTestFinished(() => cluster.members.close())
  return cluster
}

test('a slow member is unreachable only if its instance has not reported that it runs', async () => {
  const cluster = await clientOf([await slowNode('a'), await slowNode('b')])
  const rows = await readRows(cluster, ['a'])
  expect(rows.map(({ health }) => health)).toEqual(['ok', 'unreachable'])
})

test("the URLs of one member share the command's remaining time", async () => {
  const broken = [await fakeMember(() => undefined), await fakeMember(() => undefined)]
  const cluster = await clientOf([
    { ...(await slowNode('a')), apiUrls: broken.map(({ url }) => url) },
  ])
  const status = vi.spyOn(cluster.members, 'status')
  await readRows(cluster, ['a'])
  const retriesMs = status.mock.calls.flatMap(([, timeoutMs]) => timeoutMs ?? [])
  expect(retriesMs).toHaveLength(2)
  expect(retriesMs[0]! + retriesMs[1]!).toBeLessThanOrEqual(TIMEOUT_MS)
})
