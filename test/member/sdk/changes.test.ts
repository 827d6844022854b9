// Tests where a program's watch starts, and where it resumes after its connection is lost.

import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../../member/src/client/rpc-client.ts'
import { type Change, changesOf } from '../../../member/src/sdk/changes.ts'
import type { Channel, Listener } from '../../../member/src/client/channel.ts'
import type { Keys } from '../../../member/src/sdk/keys.ts'
import { status, TOO_MANY_REQUESTS } from '../../../member/src/net/grpc/status.ts'
import { newEvent, newKeyValue } from '../../../member/src/wire/mvcc.gen.ts'
import {
  decodeWatchRequest,
  encodeWatchResponse,
  newWatchResponse,
} from '../../../member/src/wire/watch.gen.ts'
import { NO_LEADER } from '../../../member/src/server/etcd-api/error-map.ts'
import { outcomeOf, Program } from './program.ts'
import { collectGarbage, countHeld } from '../../support/garbage.ts'

test("a watch resumes after the last change that it received, not at the store's revision", async () => {
  const calls: { readonly from: bigint; readonly listener: Listener }[] = []
  const channel = {
    isClosed: false,
    listen(_path: string, request: Uint8Array, listener: Listener) {
      const { requestUnion } = decodeWatchRequest(request)
      const from = requestUnion?.type === 'createRequest' ? requestUnion.value.startRevision : -1n
      calls.push({ from, listener })
      return { flow() {}, cancel() {} }
    },
  } as unknown as Channel
  const rpc = new RpcClient(channel, SYSTEM_DEPENDENCIES)
  const stop = new AbortController()
  const changes = changesOf(rpc, {} as Keys, { since: 5, signal: stop.signal })
  const first = changes.next()
  const event = newEvent({ kv: newKeyValue({ key: Buffer.from('a'), modRevision: 7 }) })
  const header = { clusterId: 0n, memberId: 0n, revision: 100, raftTerm: 0 }
  const { listener } = calls[0]!
  listener.message(encodeWatchResponse(newWatchResponse({ header, created: true })))
  listener.message(encodeWatchResponse(newWatchResponse({ header, events: [event] })))
  expect((await first).value).toMatchObject({ key: 'a', revision: 7 })
  const second = changes.next()
  listener.ended(status('unavailable', 'gone'))
  await expect.poll(() => calls.map(({ from }) => from)).toEqual([6n, 8n])
  stop.abort()
  await expect(second).rejects.toBe(stop.signal.reason)
})

/** Collects the changes as `+key=value` and `-key`. */
function collect(changes: AsyncIterable<Change>) {
  const seen: string[] = []
  const read = async (): Promise<void> => {
    for await (const change of changes) {
      seen.push(change.type === 'put' ? `+${change.key}=${change.entry.value}` : `-${change.key}`)
    }
  }
  return { seen, outcome: outcomeOf(read()) }
}

test.each([
  ['starts at once', undefined],
  ['is refused at first', NO_LEADER],
  ['finds no room on the member at first', TOO_MANY_REQUESTS],
])('a watch that %s delivers the writes that follow its call', async (_, refusal) => {
  const program = new Program()
  const { cluster } = program
  program.watchRefusal = refusal
  const changes = cluster.watch()
  const writes = outcomeOf(cluster.kv.put('a', '1').then(() => cluster.kv.delete('a')))
  await program.pass(500)
  // Only a member that can take no writes either delays them.
  expect('value' in writes).toBe(refusal !== NO_LEADER)
  program.watchRefusal = undefined
  await program.pass(500)
  const { seen } = collect(changes)
  await program.pass(0)
  expect(seen).toEqual(['+a=1', '-a'])
})

test('a write that waits for a watch to start keeps its timeout and signal, and reports the cause', async () => {
  const program = new Program()
  const { cluster, member } = program
  program.watchRefusal = NO_LEADER
  const changes = cluster.watch()
  const aborter = new AbortController()
  const late = cluster.kv.put('late', '', { timeoutMs: 300 }).catch(String)
  const aborted = outcomeOf(cluster.kv.put('aborted', '', { signal: aborter.signal }))
  const patient = outcomeOf(cluster.kv.put('patient', '', { timeoutMs: Infinity }))
  aborter.abort('given up')
  await program.pass(400)
  expect(await late).toMatch(/was not sent.*no leader/)
  expect([aborted, patient]).toEqual([{ error: 'given up' }, {}])
  await changes.return()
  await program.pass(0)
  expect([patient, member.timers.count]).toEqual([{ value: { revision: 2 } }, 0])
})

test('a watch that is not read stops receiving, even across connections, and is closed once it is dropped', async () => {
  const program = new Program()
  const { member } = program
  const held = [program.cluster.watch()]
  for (let i = 0; i < 1200; i++) {
    member.put('a')
    await program.pass(0)
  }
  const { events } = member.watching.counts
  program.disconnect()
  await program.pass(500)
  expect([events < 1100, member.watching.counts.events]).toEqual([true, events])
  held[0] = program.cluster.watch()
  await program.pass(0)
  expect(member.watching.count).toBe(1)
  held.pop()
  await expect.poll(() => (collectGarbage(), member.watching.count)).toBe(0)
})

/** The member in memory remembers its calls, so it is dropped too. */
async function endedWatch(): Promise<WeakRef<object>> {
  const program = new Program()
  program.member.put('a')
  const changes = program.cluster.watch({ since: 1 })
  const read = (async () => {
    await changes.next()
    await changes.return()
  })()
  await program.pass(0)
  await read
  return new WeakRef(changes)
}

test('a watch that has ended is garbage collected', async () => {
  expect(await countHeld([await endedWatch()])).toBe(0)
})

test('a quiet watch survives a compaction that is followed at once by a lost connection', async () => {
  const program = new Program()
  const { member } = program
  const { seen, outcome } = collect(program.cluster.watch({ prefix: 'quiet' }))
  await program.pass(0)
  for (let i = 0; i < 3; i++) member.put('busy')
  member.compact()
  await program.pass(0)
  program.disconnect()
  member.put('quiet', 'new')
  await program.pass(200)
  expect([seen, outcome]).toEqual([['+quiet=new'], {}])
})

test.each([
  [{ prefix: 'p/' }, ['+p/changed=new', '+p/new=', '-p/gone', '-p/later', '+p/gone=back']],
  [{ key: 'p/gone' }, ['-p/gone', '+p/gone=back']],
])(
  "a watch of %j with missed: 'reload' yields the difference and continues",
  async (range, all) => {
    const program = new Program()
    const { member } = program
    for (const key of ['p/changed', 'p/gone', 'p/same', 'p/seen']) member.put(key)
    const options = { ...range, currentValuesFirst: true, missed: 'reload' } as const
    const { seen, outcome } = collect(program.cluster.watch(options))
    await program.pass(0)
    member.put('p/later')
    member.delete('p/seen')
    await program.pass(0)
    seen.length = 0
    program.disconnect()
    for (const key of ['p/gone', 'p/later']) member.delete(key)
    member.put('p/changed', 'new')
    member.put('p/new')
    member.compact()
    // The outage is longer than the timeout of a read.
    const { intercept } = program
    program.intercept = async () => ({ status: NO_LEADER })
    await program.pass(11_000)
    program.intercept = intercept
    await program.pass(1000)
    member.put('p/gone', 'back')
    await program.pass(0)
    expect([seen, outcome]).toEqual([all, {}])
  },
)

test("a watch with missed: 'reload' finishes its first values although they are compacted meanwhile", async () => {
  const program = new Program()
  const { member } = program
  for (let i = 0; i < 2500; i++) member.put(`k${1000 + i}`)
  const changes = program.cluster.watch({ currentValuesFirst: true, missed: 'reload' })
  await program.pass(0)
  for (const key of ['k1000', 'k3499']) member.delete(key)
  member.compact()
  const { seen } = collect(changes)
  await program.pass(500)
  expect([seen.length, new Set(seen).size]).toEqual([2500, 2500])
  expect(seen.slice(-2)).toEqual(['+k3498=', '-k1000'])
})

test('a watch with currentValuesFirst and since yields the values, and then the changes after since', async () => {
  const program = new Program()
  const { kv } = program.cluster
  const { revision: since } = await kv.put('gone', '')
  await kv.delete('gone')
  await kv.put('a', '1')
  const { seen } = collect(program.cluster.watch({ currentValuesFirst: true, since }))
  await program.pass(0)
  expect(seen).toEqual(['+a=1', '-gone', '+a=1'])
})

test('1,000 watches read their current values in turns, and a write neither waits for all nor is missed', async () => {
  const program = new Program()
  const { cluster, rpc, member } = program
  member.put('a', 'old')
  const reads = { running: 0, peak: 0 }
  program.intercept = async (method, send) => {
    if (method !== 'Range') return send()
    reads.peak = Math.max(reads.peak, ++reads.running)
    await rpc.pause(100)
    reads.running--
    return send()
  }
  const watches = Array.from({ length: 1000 }, (_, i) =>
    collect(cluster.watch({ [i % 2 === 0 ? 'key' : 'prefix']: 'a', currentValuesFirst: true })),
  )
  const write = outcomeOf(cluster.kv.put('a', 'new'))
  await program.pass(1100)
  expect([write, reads]).toEqual([{ value: { revision: 3 } }, { running: 64, peak: 65 }])
  await program.pass(1000)
  expect(new Set(watches.map(({ seen }) => seen.join()))).toEqual(new Set(['+a=old,+a=new']))
})

test('watches that wait for their turn to read outlast a compaction', async () => {
  const program = new Program()
  const { cluster, rpc, member } = program
  member.put('a', 'old')
  program.intercept = (_method, send) => rpc.pause(100).then(send)
  const watches = Array.from({ length: 1000 }, () =>
    collect(cluster.watch({ key: 'a', currentValuesFirst: true })),
  )
  await program.pass(500)
  for (let i = 0; i < 3; i++) member.put('busy')
  member.compact()
  await program.pass(4000)
  expect(watches.at(-1)!.seen).toEqual(['+a=old'])
})

test('watches share one listener on their signal, which ends them all', async () => {
  const program = new Program()
  const stop = new AbortController()
  const { signal } = stop
  const watches = ['a', 'b'].map((key) => collect(program.cluster.watch({ key, signal })))
  expect(getEventListeners(signal, 'abort')).toHaveLength(1)
  stop.abort('enough')
  await program.pass(0)
  for (const { outcome } of watches) expect(outcome).toEqual({ error: 'enough' })
  expect(getEventListeners(signal, 'abort')).toEqual([])
})
