// Tests a lock holder whose member is cut off after granting the lock.

import { once } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../../member/src/client/rpc-client.ts'
import type { Channel } from '../../../member/src/client/channel.ts'
import { Cluster } from '../../../member/src/sdk/cluster.ts'
import { LEASE_GRANT, TXN } from '../../../member/src/client/methods.ts'
import type { Held } from '../../../member/src/sdk/held-lock.ts'
import { OK } from '../../../member/src/net/grpc/status.ts'
import {
  encodeTxnResponse,
  newRangeResponse,
  newResponseHeader,
} from '../../../member/src/wire/kv.gen.ts'
import {
  encodeLeaseGrantResponse,
  newLeaseGrantResponse,
} from '../../../member/src/wire/lease.gen.ts'
import { ManualTimers } from '../../support/manual-timers.ts'

const TTL_SECONDS = 2

/** This channel grants the lock, and then never responds again. */
const SILENT: Channel = {
  isClosed: false,
  call(path) {
    const responses = new Map([
      [
        LEASE_GRANT.path,
        encodeLeaseGrantResponse(newLeaseGrantResponse({ ID: 1n, TTL: BigInt(TTL_SECONDS) })),
      ],
      [
        TXN.path,
        encodeTxnResponse({
          header: newResponseHeader({ revision: 5 }),
          succeeded: true,
          responses: [{ response: { type: 'responseRange', value: newRangeResponse() } }],
        }),
      ],
    ])
    const message = responses.get(path)
    return message === undefined
      ? new Promise(() => undefined)
      : Promise.resolve({ status: OK, message })
  },
  listen: () => ({ flow() {}, cancel() {} }),
  close() {},
}

test('a holder detects by its own clock that the lock may be lost, however long its member is silent', async () => {
  const timers = new ManualTimers()
  const dependencies = { ...SYSTEM_DEPENDENCIES, clock: timers, timers, pauses: undefined }
  const cluster = new Cluster(new RpcClient(SILENT, dependencies), 'test')
  const { signal } = await new Promise<Held>((resolve, reject) => {
    const work = async (held: Held): Promise<void> => {
      resolve(held)
      await once(held.signal, 'abort')
    }
    cluster.lock('one', work, { ttlSeconds: TTL_SECONDS }).catch(reject)
  })
  while (!signal.aborted && timers.monotonicMs() < 2000 * TTL_SECONDS) {
    timers.advance(10)
    await setImmediate()
  }
  expect(timers.monotonicMs()).toBeGreaterThan(500 * TTL_SECONDS)
  expect(timers.monotonicMs()).toBeLessThanOrEqual(1000 * TTL_SECONDS)
})
