// A member publishes its attributes until the cluster has recorded them, and then stops.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import type { MemberRecord } from '../../../../../member/src/store/apply/state-machine.ts'
import { Publisher } from '../../../../../member/src/store/node/cluster/publisher.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const RETRY_MS = 1000
const OWN: MemberRecord = {
  id: '0000000000000001' as MemberId,
  name: 'a',
  peerUrls: ['http://a:2380'],
  clientUrls: ['http://a:2379'],
  apiUrls: ['http://a:8080'],
  version: '1',
  level: 1,
}

function scene(recorded: MemberRecord | undefined) {
  const timers = new ManualTimers()
  const cluster = { recorded, lacksLineage: false }
  const attempts: { readonly request: MemberRecord; end(taken?: boolean): Promise<void> }[] = []
  const publisher = new Publisher({
    record: OWN,
    recorded: () => cluster.recorded,
    lacksLineage: () => cluster.lacksLineage,
    propose: (request) => {
      const { promise, resolve, reject } = Promise.withResolvers<void>()
      attempts.push({
        request,
        async end(taken = false) {
          // As in the state machine, an empty list keeps the recorded URLs.
          const known = cluster.recorded?.peerUrls ?? []
          const peerUrls = request.peerUrls.length === 0 ? known : request.peerUrls
          if (taken) cluster.recorded = { ...request, peerUrls }
          if (taken) resolve()
          else reject(new Error('no leader'))
          await setImmediate()
        },
      })
      return promise
    },
    timers,
    log: createLogger({ level: 'silent' }),
  })
  return { timers, cluster, attempts, publisher }
}

test('the publisher makes one attempt at a time, retries after a while, and stops once it is recorded', async () => {
  const { timers, attempts, publisher } = scene({ ...OWN, version: '' })
  publisher.wake()
  publisher.wake()
  timers.advance(10 * RETRY_MS)
  expect(attempts).toHaveLength(1)
  await attempts[0]!.end()
  timers.advance(RETRY_MS - 1)
  expect(attempts).toHaveLength(1)
  timers.advance(1)
  expect(attempts).toHaveLength(2)
  await attempts[1]!.end(true)
  timers.advance(10 * RETRY_MS)
  publisher.wake()
  expect([attempts.length, timers.count]).toEqual([2, 0])
})

test.each([
  ['name', { name: 'b' }],
  ['client URLs', { clientUrls: [] }],
  ['API URLs', { apiUrls: ['http://b:8080'] }],
  ['version', { version: '0' }],
  ['feature level', { level: 0 }],
])(
  "an entry that changes the member's recorded %s causes it to publish at once",
  async (_, changes) => {
    const { cluster, attempts, publisher } = scene(OWN)
    publisher.applied()
    publisher.wake()
    expect(attempts).toHaveLength(0)
    cluster.recorded = { ...OWN, ...changes }
    publisher.applied()
    expect(attempts).toHaveLength(1)
    await attempts[0]!.end(true)
    expect(cluster.recorded).toMatchObject({ ...OWN, type: 'memberAttributes' })
  },
)

test('peer URLs are published only once, so a later change by the cluster stays', async () => {
  const { cluster, attempts, publisher } = scene({ ...OWN, peerUrls: ['http://old:2380'] })
  publisher.wake()
  expect(attempts[0]!.request.peerUrls).toEqual(OWN.peerUrls)
  await attempts[0]!.end(true)
  const moved = ['http://new:2380']
  cluster.recorded = { ...OWN, peerUrls: moved }
  publisher.applied()
  expect(attempts).toHaveLength(1)
  cluster.recorded = { ...OWN, peerUrls: moved, version: '0' }
  publisher.applied()
  await attempts[1]!.end(true)
  expect(cluster.recorded.peerUrls).toEqual(moved)
})

test("a stop ends the publisher's attempts, even if one is in progress", async () => {
  const { timers, attempts, publisher } = scene(undefined)
  publisher.wake()
  publisher.stop()
  await attempts[0]!.end()
  publisher.wake()
  expect([attempts.length, timers.count]).toEqual([1, 0])
  const other = scene(undefined)
  other.publisher.wake()
  await other.attempts[0]!.end()
  expect(other.timers.count).toBe(1)
  other.publisher.stop()
  expect(other.timers.count).toBe(0)
})

test('a member whose record is up to date publishes once if the cluster lacks a lineage', async () => {
  const { timers, cluster, attempts, publisher } = scene(OWN)
  cluster.lacksLineage = true
  publisher.wake()
  cluster.lacksLineage = false
  await attempts[0]!.end(true)
  timers.advance(RETRY_MS)
  expect(attempts).toHaveLength(1)
})
