// A migration carries key deadlines as the same instants, or as leases if the target lacks them.

import { execFileSync } from 'node:child_process'
import { expect, onTestFinished, test } from 'vitest'
import { DEADLINES, EXPIRING_TXN } from '../../../../member/src/client/methods.ts'
import { dial } from '../../../../member/src/client/dial.ts'
import { connect } from '../../../../member/src/sdk/index.ts'
import { newDeadlinesRequest } from '../../../../member/src/wire/keys.gen.ts'
import { newPutRequest, newTxnRequest } from '../../../../member/src/wire/kv.gen.ts'
import { bytes, refusalOf, text } from '../../../system/etcd-api/support/etcd-client.ts'
import { ETCD } from '../../../system/etcd-api/support/etcd-cluster.ts'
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

const LIBRARY = new URL('../../../../member/src/sdk/index.ts', import.meta.url).href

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

async function classesOf({ url }: Server): Promise<Record<string, number>> {
  const rpc = dial([url], { credentials: {}, account: undefined })
  onTestFinished(() => rpc.close())
  const request = newDeadlinesRequest({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) })
  const { keys } = await rpc.call(DEADLINES, request, { timeoutMs: 30_000 })
  return Object.fromEntries(keys.map(({ key, disposable }) => [text(key), disposable]))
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
      await expect.poll(() => keysOf(server)).toHaveLength(5)
    }
    expect(await deadlinesOf(target)).toEqual({
      ...(await deadlinesOf(source)),
      leased: expect.any(Date),
    })
  },
  TEST_MS,
)

test(
  'a deadline that differs in the target fails the switch, and a rescan carries deadlines and classes [nightly]',
  async () => {
    const [source, target] = await startBoth('raftbase', 'raftbase')
    await kvOf(source).put('permanent', 'v')
    await kvOf(source).put('expiring', 'v', { ttlSeconds: 600 })
    await kvOf(source).put('cached', 'v', { disposable: 'cache' })
    await kvOf(source).increment('counted', { disposable: 'counter', ttlSeconds: 600 })
    for (const step of ['waiting', 'leasing'] as const) {
      const options = { overwrites: true, ...at(step, () => touchNow(target, 'permanent')) }
      await expect(run(source, target, options)).rejects.toThrow(
        '"permanent" of the target differs',
      )
    }
    await run(source, target)
    expect(await deadlinesOf(target)).toEqual(await deadlinesOf(source))
    expect(await classesOf(target)).toEqual({ cached: 1, counted: 2, expiring: 0, permanent: 0 })
  },
  TEST_MS,
)

test.skipIf(ETCD === undefined)(
  'deadlines become leases in etcd, also after a failed switch',
  async () => {
    const [source, target] = await startBoth('raftbase', 'etcd')
    const kv = kvOf(source)
    // Without a TTL, a disposable key becomes an ordinary one in etcd.
    await kv.put('permanent', 'v', { disposable: 'cache' })
    for (const key of ['day/1', 'day/2']) await kv.put(key, 'v', { ttlSeconds: 86_400 })
    await kv.put('minutes', 'v', { ttlSeconds: 250 })
    await source.client.grant({ ID: 1n, TTL: 900n })
    await source.client.put({ key: 'leased', value: 'v', lease: 1n })

    // This switch fails after it has attached the leases, and leaves them behind.
    const intruding = at('converting', () => touchNow(target, 'permanent'))
    await expect(run(source, target, intruding)).rejects.toThrow(
      '"permanent" of the target differs',
    )
    const dayLease = (await keysOf(target))[0]!.lease
    await kv.put('short', 'v', { ttlSeconds: 1 })
    await run(source, target, { overwrites: true })
    await expect.poll(() => keysOf(target)).toHaveLength(5)

    const [before, after] = [await keysOf(source), await keysOf(target)]
    expect(after.map(({ key, value, lease }) => [text(key), text(value), lease])).toEqual([
      ['day/1', 'v', dayLease],
      ['day/2', 'v', dayLease],
      ['leased', 'v', 1n],
      ['minutes', 'v', expect.any(BigInt)],
      ['permanent', 'v', 0n],
    ])
    expect((await target.client.timeToLive(dayLease)).grantedTTL).toBe(86_528n)
    const { TTL, grantedTTL } = await target.client.timeToLive(after[3]!.lease)
    expect(grantedTTL).toBeLessThanOrEqual(250n)
    // etcd rounds the time that is left down.
    expect(1000 * Number(TTL + 1n)).toBeGreaterThan((await kv.expiry('minutes'))!.remainingMs)
    expect(after.filter((one, i) => one.modRevision <= before[i]!.modRevision)).toEqual([])
    const read = target.client.range({ key: 'any', revision: BigInt(await revisionOf(source)) })
    expect(await refusalOf(read)).toContain('compacted')
    // This is the situation after a kill between the last write and the report of success.
    expect(await run(source, target)).toMatchObject({ keys: 5 })
  },
  TEST_MS,
)

test.skipIf(ETCD === undefined)(
  'a key with a lease and a deadline is refused for etcd, and the command reports new leases [nightly]',
  async () => {
    const [source, target] = await startBoth('raftbase', 'etcd')
    const rpc = dial([source.url], { credentials: {}, account: undefined })
    onTestFinished(() => rpc.close())
    await source.client.grant({ ID: 1n, TTL: 900n })
    const value = newPutRequest({ key: bytes('both'), lease: 1n })
    const txn = newTxnRequest({ success: [{ request: { type: 'requestPut', value } }] })
    const expiries = [{ ttlMs: 600_000, deadlineMs: 0, disposable: 0 }]
    await rpc.call(EXPIRING_TXN, { txn, expiries }, { timeoutMs: 30_000 })
    await expect(run(source, target)).rejects.toThrow('"both" has both a lease and a deadline')
    expect(await revisionOf(target)).toBe(1)

    await kvOf(source).put('both', 'v', { ttlSeconds: 600 })
    const command = startMigrate(source, target, '--switch', '--quiet-period=100ms')
    expect(await command.ended).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('attaching 1 key with a TTL to 1 new lease,'),
      stdout: expect.stringContaining('1 key and 2 leases'),
    })
  },
  TEST_MS,
)
