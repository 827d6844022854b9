// Tests a program's reads, writes and watches when responses are lost, connections end and other
// clients write in between.

import { getEventListeners } from 'node:events'
import { describe, expect, test } from 'vitest'
import type { WatchOptions } from '../../../member/src/sdk/changes.ts'
import type { Reply } from '../../../member/src/client/channel.ts'
import type { Keys } from '../../../member/src/sdk/keys.ts'
import { NO_LEADER, STOPPED } from '../../../member/src/server/etcd-api/error-map.ts'
import { TOO_MANY_REQUESTS } from '../../../member/src/net/grpc/status.ts'
import { LOST, outcomeOf, Program } from './program.ts'

const WRITES: readonly (readonly [string, (kv: Keys) => Promise<unknown>])[] = [
  ['a put', (kv) => kv.put('a', 'new')],
  ['a put with a condition', (kv) => kv.put('a', 'new', { ifRevision: 2 })],
  ['a deletion', (kv) => kv.delete('a')],
  ['a deletion with a condition', (kv) => kv.delete('a', { ifRevision: 2 })],
  ['a transaction', (kv) => kv.transaction((transaction) => transaction.put('a', 'new'))],
]

describe.each(WRITES)('%s', (_, write) => {
  test('whose response is lost is not retried below level 4, and has an unknown outcome (guarantee 4)', async () => {
    const program = new Program()
    program.member.put('a')
    let count = 0
    program.intercept = (method, send) =>
      method === 'Batch' ? send() : send().then(() => (count++, LOST))
    const outcome = outcomeOf(write(program.cluster.kv))
    await program.pass(1000)
    expect([outcome, count]).toEqual([{ error: 'OUTCOME_UNKNOWN' }, 1])
  })

  test('that was certainly not applied is retried until it is applied once', async () => {
    const program = new Program()
    program.member.put('a')
    const replies: Reply[] = [
      ...[NO_LEADER, STOPPED, TOO_MANY_REQUESTS].map((status) => ({ status })),
      { status: { ...LOST.status, isUndone: true } },
      { ...LOST, isUnsent: true },
    ]
    program.intercept = async (_method, send) => replies.shift() ?? send()
    const outcome = outcomeOf(write(program.cluster.kv))
    await program.pass(2000)
    expect([outcome.error, program.member.store.revision]).toEqual([undefined, 3])
  })
})

test('a read is retried twice a second until its timeout, and leaves no listener', async () => {
  const program = new Program()
  const { timers } = program.member
  const timesMs: number[] = []
  program.intercept = async () => (timesMs.push(timers.monotonicMs()), { status: NO_LEADER })
  const { signal } = new AbortController()
  const outcome = outcomeOf(program.cluster.kv.get('a', { timeoutMs: 8000, signal }))
  await program.pass(7000)
  expect([outcome, timesMs.at(-1)! - timesMs.at(-2)!]).toEqual([{}, 500])
  await program.pass(1000)
  expect([outcome, getEventListeners(signal, 'abort')]).toEqual([{ error: 'NO_LEADER' }, []])
})

test('only a local read may be stale', async () => {
  const { member, cluster } = new Program()
  const { kv } = cluster
  const reads = [
    async (options = {}) => (await kv.get('a', options)).value,
    async (options = {}) => (await Array.fromAsync(kv.list(options)))[0]?.value,
  ]
  for (const read of reads) {
    member.put('a', 'old')
    member.behind.push({ type: 'put', key: Buffer.from('a'), value: Buffer.from('new') })
    expect([await read({ isLocal: true }), await read()]).toEqual(['old', 'new'])
  }
})

test('every page of a list at a past revision is read at that revision', async () => {
  const { member, cluster } = new Program()
  // The second page begins with the immediate successor of the first page's last key.
  const keys = Array.from({ length: 1000 }, (_, i) => `k${1000 + i}`).concat('k1999\0', 'k2')
  for (const key of keys) member.put(key)
  const { revision } = member.store
  member.delete('k2')
  const listed = await Array.fromAsync(cluster.kv.list({ revision }), ({ key }) => key)
  expect(listed).toEqual(keys)
})

describe('a transaction', () => {
  test('reads everything at the revision of its first read, even concurrent reads', async () => {
    const program = new Program()
    const { member, cluster } = program
    program.intercept = async (_method, send) => {
      const reply = await send()
      for (const key of ['a', 'b', 'c']) member.put(key, 'later')
      return reply
    }
    const values = await cluster.kv.transaction(async (transaction) => {
      const together = await Promise.all([transaction.get('a'), transaction.get('b')])
      return [...together, await transaction.get('c')].map(({ value }) => value)
    })
    expect(values).toEqual([undefined, undefined, undefined])
  })

  test.each(['there', 'missing'])(
    'runs again, without its earlier writes, when a key that was %s and only read changes',
    async (key) => {
      const { member, cluster } = new Program()
      member.put('there')
      let attempt = 0
      await cluster.kv.transaction(async (transaction) => {
        for (const read of [key, 'other']) await transaction.get(read)
        if (++attempt === 1) member.put(key, 'changed')
        transaction.put(`result ${attempt}`, '')
      })
      const results = await Array.fromAsync(cluster.kv.list({ prefix: 'result' }), (one) => one.key)
      expect(results).toEqual(['result 2'])
    },
  )

  test('distinguishes binary keys, and commits the last write to each key', async () => {
    const { cluster } = new Program()
    await cluster.kv.transaction((transaction) => {
      for (const byte of [253, 254, 255]) transaction.put(Uint8Array.of(byte), 'first')
      transaction.delete(Uint8Array.of(253))
      transaction.put(Uint8Array.of(254), 'last')
    })
    expect(await Array.fromAsync(cluster.kv.list(), ({ value }) => value)).toEqual([
      'last',
      'first',
    ])
  })
})

function watching(program: Program, options: WatchOptions = {}) {
  const keys: string[] = []
  const read = async (): Promise<void> => {
    for await (const { key } of program.cluster.watch(options)) keys.push(key)
  }
  return { keys, outcome: outcomeOf(read()) }
}

describe('a watch', () => {
  test('that has received no change yet misses none, however often its connection ends', async () => {
    const program = new Program()
    program.member.put('before')
    const { keys } = watching(program)
    await program.pass(0)
    for (const key of ['a', 'b', 'c']) {
      program.disconnect()
      program.member.put(key)
      // The next connection ends right after the response that confirms the watch.
      program.messagesLeft = 1
      await program.pass(200)
      program.disconnect()
      await program.pass(200)
    }
    expect([keys, program.member.watching.count]).toEqual([['a', 'b', 'c'], 1])
  })

  test.each([{ key: 'a' }, { prefix: 'a' }])(
    'of %j that begins with the current values misses no change after that read',
    async (options) => {
      for (const before of [[], ['a']]) {
        const program = new Program()
        for (const key of before) program.member.put(key)
        program.once('Range', (send) => send().finally(() => program.member.put('a')))
        const { keys } = watching(program, { ...options, currentValuesFirst: true })
        await program.pass(0)
        expect(keys).toEqual([...before, 'a'])
      }
    },
  )

  test('of one key ignores keys that have it as a prefix', async () => {
    const program = new Program()
    program.member.put('ab')
    const { keys } = watching(program, { key: 'a', isComplete: true })
    await program.pass(0)
    for (const key of ['ab', 'a']) program.member.put(key)
    await program.pass(0)
    expect(keys).toEqual(['a'])
  })

  test('whose reader repeatedly falls far behind delivers everything, and ends with its loop', async () => {
    const program = new Program()
    const { member } = program
    const changes = program.cluster.watch({ since: 1 })
    let revision = 1
    for (let round = 0; round < 2; round++) {
      const first = outcomeOf(changes.next())
      for (let i = 0; i < 1200; i++) {
        member.put('a')
        await program.pass(0)
      }
      expect(first.value).toMatchObject({ value: { revision: ++revision } })
      while (revision < member.store.revision) {
        expect((await changes.next()).value?.revision).toBe(++revision)
      }
    }
    await changes.return()
    await program.pass(0)
    expect(member.watching.count).toBe(0)
  })

  test('yields the buffered changes before it reports that the rest is compacted', async () => {
    const program = new Program()
    const { member } = program
    const changes = program.cluster.watch({ since: 1 })
    member.put('a')
    await changes.next()
    member.put('b')
    await program.pass(0)
    program.disconnect()
    for (const key of ['c', 'd']) member.put(key)
    member.compact()
    await program.pass(200)
    expect((await changes.next()).value).toMatchObject({ key: 'b' })
    await expect(changes.next()).rejects.toMatchObject({ code: 'REVISION_COMPACTED' })
  })

  test.each([
    ['its signal', 'given up'],
    ['its client', undefined],
  ])('that %s ends between two connections is not restarted', async (what, error) => {
    const program = new Program()
    const aborter = new AbortController()
    const { outcome } = watching(program, { signal: aborter.signal })
    await program.pass(0)
    program.disconnect()
    if (what === 'its signal') aborter.abort('given up')
    else program.rpc.close()
    await program.pass(500)
    const { member } = program
    expect([outcome, member.watching.count, member.timers.count]).toEqual([{ error }, 0, 0])
  })
})
