// A program saves snapshots while other clients use up the member's limit.

import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { SNAPSHOT_PATH } from '../../../../member/src/client/methods.ts'
import { SNAPSHOT_EXPORTS_MAX } from '../../../../member/src/config/limits.ts'
import { openCluster } from '../../../../member/src/sdk/index.ts'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'

test('a snapshot waits its turn, until its timeout or its signal', async () => {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  cluster.start(cluster.member('n1'))
  const url = `http://127.0.0.1:${(await cluster.agreedLeader()).clientPort}`
  await using client = await openCluster({ endpoints: url })
  for (const key of 'abcd')
    await client.kv.put(key, 'x'.repeat(900_000), { timeoutMs: DEADLINE_MS })
  // These transfers stall, because nothing reads them.
  const others = Array.from({ length: SNAPSHOT_EXPORTS_MAX }, () => connect(url))
  const endOthers = () => others.forEach((session) => session.destroy())
  onTestFinished(endOthers)
  const headers = { ':method': 'POST', ':path': SNAPSHOT_PATH, 'content-type': 'application/grpc' }
  for (const session of others)
    await once(session.request(headers).end(Buffer.alloc(5)), 'readable')

  const save = (name: string, options = {}) =>
    client.saveSnapshot(join(cluster.directory, `saved-${name}`), options)
  const cancelling = new AbortController()
  const cancelled = save('cancelled', { signal: cancelling.signal })
  const patient = Promise.all(['a', 'b', 'c'].map((name) => save(name)))
  await expect(save('late', { timeoutMs: 3000 })).rejects.toMatchObject({
    code: 'OVERLOADED',
    details: { timeoutMs: 3000 },
  })
  cancelling.abort(new Error('cancelled'))
  await expect(cancelled).rejects.toBe(cancelling.signal.reason)
  endOthers()
  await patient
  const files = readdirSync(cluster.directory).filter((name) => name.startsWith('saved'))
  expect(files.toSorted()).toEqual(['saved-a', 'saved-b', 'saved-c'])
})
