// The leases of the target during a switch.

import { expect, onTestFinished, test } from 'vitest'
import { KeptLeases } from '../../../../member/src/tools/migrate/leases.ts'
import { Side } from '../../../../member/src/tools/migrate/side.ts'
import { eventually } from '../../../support/eventually.ts'
import { PATIENTLY, startServer, TEST_MS } from './support.ts'

test(
  'a switch renews its leases, and notices one that is gone or has another TTL',
  async () => {
    const { url, client } = await startServer('raftbase')
    const side = new Side({
      name: 'target',
      endpoints: [url],
      credentials: {},
      account: undefined,
      timeoutMs: PATIENTLY.timeoutMs,
      signal: new AbortController().signal,
      report: () => undefined,
    })
    const kept = new KeptLeases(side, new Map([[1n, 12n]]))
    onTestFinished(() => {
      kept.stop()
      side.close()
    })
    await kept.grant()
    let lowest = 12n
    const hasRisen = async (): Promise<true | undefined> => {
      const { TTL } = await client.timeToLive(1n)
      if (TTL > lowest) return true
      lowest = TTL
      return undefined
    }
    await eventually('a renewal', hasRisen, PATIENTLY)
    await client.revoke(1n)
    await expect(kept.confirm()).rejects.toThrow('a lease expired in the target')
    await client.grant({ ID: 1n, TTL: 900n })
    await expect(kept.grant()).rejects.toThrow('"etcdctl lease revoke 1" against the target')
  },
  TEST_MS,
)
