// Tests how the parts of a migration recover from a failure: the watch, the leased keys, a side
// that was unreachable, and a copy that starts over.

import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Listener } from '../../../../member/src/client/channel.ts'
import { NO_LEADER } from '../../../../member/src/server/etcd-api/error-map.ts'
import { Copy } from '../../../../member/src/tools/migrate/copy.ts'
import {
  DeadlineLeases,
  leaseSeconds,
} from '../../../../member/src/tools/migrate/deadline-leases.ts'
import { Feed } from '../../../../member/src/tools/migrate/feed.ts'
import { LeasedKeys } from '../../../../member/src/tools/migrate/leased-keys.ts'
import { currentRevision } from '../../../../member/src/tools/migrate/pages.ts'
import { inParallel } from '../../../../member/src/client/bulk/parallel.ts'
import { Side } from '../../../../member/src/tools/migrate/side.ts'
import { Target } from '../../../../member/src/tools/migrate/target.ts'
import { newEvent, newKeyValue } from '../../../../member/src/wire/mvcc.gen.ts'
import * as watch from '../../../../member/src/wire/watch.gen.ts'
import { text } from '../../../system/etcd-api/support/etcd-client.ts'
import { ApplyingMember } from '../../server/etcd-api/applying-member.ts'

function scene() {
  const watches: { from: unknown; listener: Listener; isFlowing: boolean }[] = []
  const source = {
    checkCluster() {},
    listen(_path: string, request: Uint8Array, listener: Listener) {
      const { value } = watch.decodeWatchRequest(request).requestUnion!
      const one = {
        from: 'startRevision' in value && value.startRevision,
        listener,
        isFlowing: true,
      }
      watches.push(one)
      return { flow: (isWanted: boolean) => (one.isFlowing = isWanted), cancel() {} }
    },
  }
  const feed = new Feed(source as unknown as Side, { after: 5, wantsPrevious: false })
  feed.take()
  const deliver = (revisions: readonly number[], fields = {}, value = new Uint8Array(0)): void => {
    const events = revisions.map((modRevision) =>
      newEvent({ kv: newKeyValue({ modRevision, value }) }),
    )
    const response = watch.newWatchResponse({ events, ...fields })
    watches.at(-1)!.listener.message(watch.encodeWatchResponse(response))
  }
  const take = (): string[] =>
    feed.take().map(({ event, wholeRevision }) => `${event.kv!.modRevision}/${wholeRevision}`)
  return { watches, tell: deliver, take }
}

describe('the watch of the source', () => {
  test('resumes after the last complete revision whenever it ends or is cancelled', () => {
    const { watches, tell: deliver, take } = scene()
    deliver([5, 6, 7], { fragment: true })
    watches[0]!.listener.ended(NO_LEADER)
    expect(take()).toEqual(['6/6', '7/6'])
    watches[0]!.listener.ended(NO_LEADER)
    deliver([6, 7, 7])
    deliver([], { canceled: true })
    expect(take()).toEqual(['7/6', '7/7'])
    deliver([7, 8])
    expect([take(), watches.map(({ from }) => from)]).toEqual([['8/8'], [5n, 6n, 7n]])
  })

  test('pauses while its queue is full, and resumes whenever the queue is taken', () => {
    const { watches, tell: deliver, take } = scene()
    const flows: boolean[] = []
    for (let revision = 6; revision < 10; revision++) {
      deliver([revision], {}, new Uint8Array(5 * 1024 * 1024))
      flows.push(watches[0]!.isFlowing)
      if (revision % 2 === 1) take()
    }
    expect(flows).toEqual([true, false, true, false])
  })
})

test("keys whose lease has ended are deleted, and a lock's other keys are recreated oldest first", () => {
  const keys = new LeasedKeys()
  const all = { 'a/1': 30, 'a/2': 10, 'a/3': 20, 'b/1': 5, plain1: 1, plain2: 1 }
  for (const [key, createRevision] of Object.entries(all)) {
    keys.add(newKeyValue({ key: Buffer.from(key), lease: BigInt(key.at(-1)!), createRevision }))
  }
  const lists = [...keys.writes((lease) => lease !== 2n, { stage: 'switch', revision: 1 })]
  const shown = lists.map((list) =>
    list.map(({ key, lease }) => `${text(key)}:${lease ?? '-'}`).join(' '),
  )
  expect(shown).toEqual(['plain1:1 plain2:-', 'a/1:- a/2:- a/3:- b/1:-', 'a/3:3 b/1:1', 'a/1:1'])
})

test('a lease for a deadline is never too short, under 1% too long, and one of few', () => {
  expect([-1, 5001, 256_000, 256_001, 1e14].map(leaseSeconds)).toEqual([5, 6, 256, 258, 9e9])
  const times: number[] = []
  for (let ms = 256_000; ms <= 9e12; ms = Math.ceil(ms * 1.001)) times.push(ms)
  const ratios = times.map((ms) => (1000 * leaseSeconds(ms)) / ms)
  expect(ratios.filter((ratio) => ratio < 1 || ratio >= 1.01)).toEqual([])
  expect(256 + new Set(times.map(leaseSeconds)).size).toBeLessThan(3500)
})

test('a lease for a deadline never has the ID of a lease of the source', () => {
  const options = {
    keys: [{ key: Buffer.from('k'), lease: 0n, deadlineMs: 9000, disposable: 0 }],
    timeMs: 0,
  }
  const earlier = new DeadlineLeases({ ...options, sourceGrants: new Map() })
  const later = new DeadlineLeases({ ...options, sourceGrants: earlier.grants })
  expect(new Map([...earlier.grants, ...later.grants]).size).toBe(2)
})

test('after a failure no more requests start, and those in flight are awaited', async () => {
  let [begunCount, endedCount] = [0, 0]
  const work = async (item: number): Promise<void> => {
    begunCount++
    if (item === 3) throw new Error('refused')
    await new Promise((resolve) => setImmediate(resolve))
    endedCount++
  }
  await expect(inParallel(Array.from({ length: 500 }).keys(), work)).rejects.toThrow('refused')
  expect([begunCount, endedCount]).toEqual([64, 63])
})

/** Serves an in-memory member on a port. */
async function side(name: 'source' | 'target', report: (type: string) => void = () => undefined) {
  const member = new ApplyingMember()
  const server = createServer({ noDelay: true }, (socket) => member.server.serve(socket, () => {}))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const made = new Side({
    name,
    endpoints: [`http://127.0.0.1:${(server.address() as AddressInfo).port}`],
    credentials: {},
    account: undefined,
    timeoutMs: 60_000,
    signal: new AbortController().signal,
    report: ({ type }) => report(type),
  })
  onTestFinished(() => {
    made.close()
    server.close()
  })
  return [made, member] as const
}

test('each outage of a side is reported, and so is its return', async () => {
  const reported: string[] = []
  const [source, member] = await side('source', (type) => {
    reported.push(type)
    member.leader = member.memberId
  })
  await currentRevision(source)
  for (let round = 0; round < 2; round++) {
    member.leader = undefined
    await currentRevision(source)
  }
  expect(reported).toEqual(['away', 'back', 'away', 'back'])
})

const keysOf = ({ store }: ApplyingMember): unknown[] =>
  ['a', 'b', 'c'].map((key) => store.get(Buffer.from(key))).map((kv) => kv && text(kv.value))

test('a running copy equals its source again after each change, and after it starts over', async () => {
  const [[source, from], [targetSide, to]] = [await side('source'), await side('target')]
  const owner = { source: 'c1', run: 'one' }
  const target = new Target({ side: targetSide, owner, canRaise: true, report() {} })
  const copy = new Copy({ source, target, report() {}, ignoresExpiry: false })
  await target.maybeBegin({ stage: 'copy', revision: await currentRevision(source) })
  for (let round = 0; round < 2; round++) {
    from.put('a', `${round}`)
    for (const value of ['first', 'last']) from.put('b', value)
    from.delete('a')
    from.put('c', `${round}`)
    await copy.catchUp()
    expect(keysOf(to)).toEqual(keysOf(from))
    // The watch receives these writes, and must not replay them after the comparison.
    for (const value of ['old', 'new']) from.put('a', value)
    await copy.startOver()
    await copy.catchUp()
    from.delete('b')
    await copy.catchUp()
    expect(keysOf(to)).toEqual(keysOf(from))
    const [copied, original] = [to, from].map(
      ({ store }) => store.get(Buffer.from('a'))!.modRevision,
    )
    expect([copied! > original!, target.checkpoint.revision]).toEqual([true, from.store.revision])
    expect(to.store.get(Buffer.from('a'))!.version).toBe(1)
  }
})
