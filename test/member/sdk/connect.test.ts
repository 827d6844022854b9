// Tests the API from outside a cluster, while its members restart.

import { expect, onTestFinished, test } from 'vitest'
import {
  connect,
  type ConnectedCluster,
  RaftbaseError,
  startMember,
} from '../../../member/src/sdk/index.ts'
import { settingsOf } from './embed/support/embedded.ts'

function connected(endpoints: string | readonly string[]): ConnectedCluster {
  const cluster = connect({ endpoints })
  onTestFinished(() => cluster.close())
  return cluster
}

/** Increments the count at most once. The outcome may be unknown. */
async function increment({ kv }: ConnectedCluster, doubts: unknown[]): Promise<void> {
  const { value, revision } = await kv.get('count')
  try {
    await kv.put('count', Number(value) + 1, { ifRevision: revision })
  } catch (error) {
    doubts.push(error instanceof RaftbaseError ? error.code : error)
  }
}

test('a connected program reads, writes, watches and holds a lock while each member restarts', async () => {
  const settings = await settingsOf(3)
  const members = await Promise.all(settings.map((one) => startMember(one)))
  onTestFinished(async () => {
    await Promise.all(members.map((member) => member.close()))
  })
  const cluster = connected(settings.map(({ clientUrl }) => String(clientUrl)))
  await cluster.kv.put('count', 0)
  const aborter = new AbortController()
  const seen: number[] = []
  const watching = (async () => {
    for await (const change of cluster.watch({ key: 'count', signal: aborter.signal })) {
      if (change.type === 'put') seen.push(Number(change.entry.value))
    }
  })()
  const doubts: unknown[] = []
  const restart = async (i: number): Promise<void> => {
    await members[i]!.close()
    members[i] = await startMember(settings[i])
  }
  await cluster.lock('once', async ({ signal }) => {
    for (const i of settings.keys()) {
      const restarted = restart(i)
      for (let n = 0; n < 30; n++) await increment(cluster, doubts)
      await restarted
    }
    expect(signal.aborted).toBe(false)
  })
  const written = Number((await cluster.kv.get('count')).value)
  expect(doubts).toEqual(doubts.map(() => 'OUTCOME_UNKNOWN'))
  expect(written).toBeGreaterThanOrEqual(90 - doubts.length)
  await expect.poll(() => seen.at(-1)).toBe(written)
  aborter.abort()
  await expect(watching).rejects.toMatchObject({ name: 'AbortError' })
  expect(seen).toEqual([...new Set(seen)].toSorted((a, b) => a - b))
  expect(seen.length).toBeGreaterThanOrEqual(written)
})

test("an unreachable endpoint is reported after the caller's timeout", async () => {
  const cluster = connected('127.0.0.1:9')
  const request = cluster.kv.put('a', '1', { timeoutMs: 300 })
  await expect(request).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' })
  expect(() => connect({ endpoints: 'ftp://x' })).toThrow(/endpoints: http/)
})

test('a connected client and an embedded member share the same locks', async () => {
  const [settings] = await settingsOf(1)
  await using member = await startMember(settings)
  const cluster = connected(String(settings!.clientUrl))
  const order: string[] = []
  await cluster.lock('one', async () => {
    const other = member.lock('one', () => void order.push('inside'))
    await new Promise((resolve) => setTimeout(resolve, 100))
    order.push('outside')
    void other
  })
  // This happens well before the lock's lease would expire.
  await expect.poll(() => order).toEqual(['outside', 'inside'])
})
