// Tests how long `raftbase status` waits for members whose first response is slow.

import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { ClusterClient } from '../../../../member/src/client/rest-client/cluster-client.ts'
import { readRows } from '../../../../member/src/tools/cli/membership/status.ts'
import { fakeMember } from './support.ts'

/** This is longer than the timeout of one request for a status. */
const SLOW_MS = 2200

async function slowNode(id: string) {
  const { url } = await fakeMember(async () => {
    await sleep(SLOW_MS)
    return { json: { memberId: id, dataDirectory: {}, ready: true } }
  })
  return { id, name: id, status: 'follower', apiUrls: [url], clientUrls: [], peerUrls: [] }
}

test('a slow member is unreachable only if its instance has not reported that it runs', async () => {
  const nodes = [await slowNode('a'), await slowNode('b')]
  const { url } = await fakeMember(() => ({ json: { nodes } }))
  const tls = { ca: undefined, cert: undefined, key: undefined }
  const cluster = new ClusterClient({ endpoints: [url], timeoutMs: 60_000, tls })
  onTestFinished(() => cluster.members.close())
  const rows = await readRows(cluster, ['a'])
  expect(rows.map(({ health }) => health)).toEqual(['ok', 'unreachable'])
})
