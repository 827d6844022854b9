// A migration carries key deadlines as the same instants, or refuses to begin.

import { execFileSync } from 'node:child_process'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../member/src/sdk/index.ts'
import { text } from '../../etcd-api/support/etcd-client.ts'
import { ETCD } from '../../etcd-api/support/etcd-cluster.ts'
import {
  at,
  keysOf,
  revisionOf,
  run,
  type Server,
  startBoth,
  startMigrate,
  TEST_MS,
} from './support.ts'

const LIBRARY = new URL('../../../member/src/sdk/index.ts', import.meta.url).href

function kvOf({ url }: Server) {
  const client = connect({ endpoints: url })
  onTestFinished(() => client.close())
  return client.kv
}

async function deadlinesOf(server: Server): Promise<Record<string, Date | undefined>> {
  const kv = kvOf(server)
  const keys = (await keysOf(server)).map(({ key }) => text(key))
  const entries = keys.map(async (key) => [key, (await kv.expiry(key))?.expiresAt] as const)
  return Object.fromEntries(await Promise.all(entries))
}

/** Touches synchronously, so that the migration stalls until the server has responded. */
function touchNow({ url }: Server, key: string): void {
  const script = `const client = (await import('${LIBRARY}')).connect({ endpoints: '${url}' })
await client.kv.touch('${key}', { ttlSeconds: 9000 })
client.close()`
  execFileSync(process.execPath, ['--input-type=module', '-e', script])
}

test(
  'deadlines and touches arrive as the same instants, while other keys keep expiring',
  async () => {
    const [source, target] = await startBoth('raftbase', 'raftbase')
    const kv = kvOf(source)
    for (const key of ['permanent', 'touched/late']) await kv.put(key, 'v')
    for (const key of ['kept', 'touched/early']) await kv.put(key, 'v', { ttlSeconds: 600 })
    await source.client.grant({ ID: 1n, TTL: 900n })
    await source.client.put({ key: 'leased', lease: 1n })
    const follower = startMigrate(source, target)
    await follower.says('in sync')
    await kv.touch('touched/early', { ttlSeconds: 3600 })
    await follower.kill()

    const touching = at('leasing', () => touchNow(source, 'touched/late'))
    await expect(run(source, target, touching)).rejects.toThrow(/still write .*"touched\/late"/)
    for (let i = 0; i < 100; i++) {
      await kv.put(`short/${i}`, 'v', { ttlSeconds: 1 })
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
    await run(source, target)
    for (const server of [source, target]) {
      await expect.poll(() => keysOf(server), { timeout: 10_000 }).toHaveLength(5)
    }
    expect(await deadlinesOf(target)).toEqual({
      ...(await deadlinesOf(source)),
      leased: expect.any(Date),
    })
  },
  TEST_MS,
)

test(
  'a deadline that differs in the target fails the switch, and a rescan removes it',
  async () => {
    const [source, target] = await startBoth('raftbase', 'raftbase')
    await kvOf(source).put('permanent', 'v')
    await kvOf(source).put('expiring', 'v', { ttlSeconds: 600 })
    for (const step of ['waiting', 'leasing'] as const) {
      const options = { overwrites: true, ...at(step, () => touchNow(target, 'permanent')) }
      await expect(run(source, target, options)).rejects.toThrow(
        '"permanent" of the target differs',
      )
    }
    await run(source, target)
    expect(await deadlinesOf(target)).toEqual(await deadlinesOf(source))
  },
  TEST_MS,
)

test.skipIf(ETCD === undefined)(
  'a target without deadlines is refused before it changes, and at the switch',
  async () => {
    const [source, target] = await startBoth('raftbase', 'etcd')
    const refusal = /keys with a TTL, such as "session".*raftbase finalize/
    await kvOf(source).put('session', 'v', { ttlSeconds: 600 })
    await expect(run(source, target)).rejects.toThrow(refusal)
    expect(await revisionOf(target)).toBe(1)
    await kvOf(source).put('session', 'v')
    const touching = at('began', () => touchNow(source, 'session'))
    await expect(run(source, target, touching)).rejects.toThrow(refusal)
  },
  TEST_MS,
)
