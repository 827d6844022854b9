// Runs the library against a real etcd, which has neither batches nor deadlines.

import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../member/src/sdk/index.ts'
import { hasPrograms } from '../../support/tools.ts'
import { keysOf, startServer } from '../tools/migrate/support.ts'

async function start() {
  const server = await startServer('etcd')
  const cluster = connect({ endpoints: server.url })
  onTestFinished(() => cluster.close())
  return { server, cluster, kv: cluster.kv }
}

describe.runIf(hasPrograms('the library on etcd', 'etcd'))('on etcd', () => {
  test('calls keep their order, and a key tells its expiry', async () => {
    const { kv } = await start()
    const [, , counted, expiry, , deleted] = await Promise.all([
      kv.put('a/n', 10, { ttlSeconds: 600 }),
      kv.increment('a/n'),
      kv.get('a/n'),
      kv.expiry('a/n'),
      kv.delete({ prefix: 'a/' }),
      kv.get('a/n'),
    ])
    expect([counted.value, deleted.value]).toEqual(['11', undefined])
    expect(expiry?.remainingMs).toBeGreaterThan(500_000)
  })

  test('the record of an instance is not rewritten while it is intact', async () => {
    const { server, cluster } = await start()
    await cluster.register({ ttlSeconds: 4 })
    // The record is checked once per TTL, and a check that finds it leaves no trace.
    await sleep(5000)
    expect(await keysOf(server)).toMatchObject([{ version: 1 }])
  })
})
