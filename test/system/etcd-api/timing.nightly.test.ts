// Tests behaviour that takes minutes to observe, or that needs the processors to itself.

import { describe, expect, test, vi } from 'vitest'
import { sleep } from '../faults/support/duration.ts'
import { onCluster } from './support/clusters.ts'
import { refusalOf } from './support/etcd-client.ts'
import { below, put } from './support/operations.ts'
import { watching } from './support/watching.ts'

const CADENCE_MS = 100
const DELAY_MS_MAX = 150
const FIVE_MINUTES_MS = 300_000
const FLAGS = [
  '--auto-compaction-mode=revision',
  '--auto-compaction-retention=5',
  `--watch-progress-notify-interval=${CADENCE_MS}ms`,
]

/** Returns the 90th percentile of the rounds, because the machine adds stalls of its own. */
async function usualMs(round: () => Promise<unknown>): Promise<number> {
  const times: number[] = []
  for (let i = 0; i < 30; i++) {
    const startMs = performance.now()
    await round()
    times.push(performance.now() - startMs)
  }
  return times.toSorted((a, b) => a - b)[26]!
}

describe('timing', () => {
  onCluster({ raftbase: FLAGS, etcd: FLAGS }, (running) => {
    test('events and progress notifications keep their pace while other clients read everything', async () => {
      const { leader } = await running.settled()
      const [client, reader] = [running.client(leader), running.newClient(leader)]
      const puts = Array.from({ length: 5000 }, (_, i) =>
        put({ key: `many/${i}`, value: new Uint8Array(200) }),
      )
      while (puts.length > 0) await client.txn({ success: puts.splice(0, 100) })
      const stop = new AbortController()
      const readers = [1, 2, 3].map(async () => {
        while (!stop.signal.aborted) await reader.range(below('many/'))
      })
      try {
        const stream = await watching(client, 'few/')
        const event = () => Promise.all([client.put({ key: 'few/a' }), stream.next()])
        expect(await usualMs(event)).toBeLessThan(DELAY_MS_MAX)
        const notice = () => {
          stream.requestProgress()
          return stream.next()
        }
        expect(await usualMs(notice)).toBeLessThan(DELAY_MS_MAX)
        const periodic = await watching(client, 'none/', { progressNotify: true })
        expect(await usualMs(() => periodic.next())).toBeLessThan(CADENCE_MS + DELAY_MS_MAX)
      } finally {
        stop.abort()
        await Promise.all(readers)
      }
    })

    test(
      'every five minutes the leader compacts all but the retained revisions',
      async () => {
        const client = running.client((await running.settled()).leader)
        for (let i = 0; i < 10; i++) await client.put({ key: 'a' })
        const { revision } = (await client.put({ key: 'a' })).header!
        const readBack = (by: number) =>
          refusalOf(client.range({ key: 'a', revision: BigInt(revision - by) }))
        await sleep(FIVE_MINUTES_MS / 2)
        expect(await readBack(6)).toBe('accepted')
        await vi.waitFor(async () => expect(await readBack(6)).toMatch(/compacted/), {
          timeout: FIVE_MINUTES_MS,
          interval: 1000,
        })
        expect(await readBack(5)).toBe('accepted')
      },
      2 * FIVE_MINUTES_MS,
    )
  })
})
