// Checks on a real member that the console, the metrics and the usage report count every call.

import { expect, onTestFinished, test } from 'vitest'
import type { ConsoleState } from '../../../../member/src/server/console/state.ts'
import { connect } from '../../../../member/src/sdk/connect.ts'
import type { Keys } from '../../../../member/src/sdk/keys.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'

const CALLS_PER_TURN = 5

type Call = readonly ['reads' | 'writes', (kv: Keys, key: string) => Promise<unknown>]

/** A new method of `kv` does not compile until it is listed here. */
const CALLS: Record<Exclude<keyof Keys, 'pages' | 'trimHistory' | 'usage'> | 'expiringPut', Call> =
  {
    get: ['reads', (kv, key) => kv.get(key)],
    list: ['reads', (kv, prefix) => kv.list({ prefix }).next()],
    expiry: ['reads', (kv, key) => kv.expiry(key)],
    put: ['writes', (kv, key) => kv.put(key, 1)],
    expiringPut: ['writes', (kv, key) => kv.put(key, 1, { ttlSeconds: 600 })],
    touch: ['writes', (kv, key) => kv.touch(key, { ttlSeconds: 600 })],
    increment: ['writes', (kv, key) => kv.increment(key)],
    delete: ['writes', (kv, key) => kv.delete(key)],
    write: ['writes', (kv, key) => kv.write([{ type: 'put', key, value: 1 }])],
    transaction: ['writes', (kv, key) => kv.transaction((writes) => writes.put(key, 1))],
  }

test('every call of a turn is counted once', async () => {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  cluster.startAll()
  const { api, clientPort } = await cluster.agreedLeader()
  await using client = connect({ endpoints: [`http://127.0.0.1:${clientPort}`] })
  const read = async (path: string) => (await fetch(`${api}${path}`)).text()
  const counts = { reads: 0, writes: 0 }
  for (const [name, [kind, call]] of Object.entries(CALLS)) {
    await Promise.all(Array.from({ length: CALLS_PER_TURN }, () => call(client.kv, `${name}/key`)))
    counts[kind] += CALLS_PER_TURN
    const { busiest } = JSON.parse(await read(`/v1/usage?prefix=${name}/`))
    expect(busiest.total[`${kind}PerSecond`], `usage of ${name}`).toBeGreaterThan(0)
    const { members } = JSON.parse(await read('/console/state')) as ConsoleState
    const { reads, writes } = members[0]!.figures!
    expect({ name, reads: reads.at(-1), writes: writes.at(-1) }).toEqual({ name, ...counts })
    const series = `raftbase_keys_request_duration_seconds_count{kind="${kind}"}`
    expect(await read('/metrics')).toContain(`${series} ${counts[kind]}\n`)
  }
})
