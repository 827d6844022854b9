// Tests mirrors on an in-memory member, whose time and connection the test controls.

import { expect, test } from 'vitest'
import type { Entry, Keys, Mirror, MirrorOptions } from '../../../member/src/sdk/index.ts'
import { startTestCluster } from '../../../member/src/sdk/testing/testing.ts'
import { ApplyingMember } from '../server/etcd-api/applying-member.ts'
import { LOST, outcomeOf, Program } from './program.ts'

const shown = (mirror: Mirror) =>
  Array.from(mirror, ({ key, value }) => `${key}=${value}`).join(' ')

async function setUp(options: Partial<MirrorOptions> = {}, level = 3) {
  const program = new Program(new ApplyingMember({ level }))
  const other = new Program(program.member).cluster.kv
  await other.put('f/a', 1)
  const warnings: string[] = []
  program.rpc.warn = (_key, message) => void warnings.push(message)
  const mirror = await program.cluster.mirror({ prefix: 'f/', ...options })
  return { program, kv: program.cluster.kv, other, mirror, warnings }
}

const WRITES: readonly (readonly [string, (kv: Keys) => Promise<unknown>, string])[] = [
  ['put', (kv) => kv.put('f/a', 2), 'f/a=2'],
  ['put with a TTL', (kv) => kv.put('f/a', 2, { ttlSeconds: 60 }), 'f/a=2'],
  ['compare-and-swap', (kv) => kv.put('f/', 2, { ifRevision: 0 }), 'f/=2 f/a=1'],
  ['write', (kv) => kv.write([{ type: 'put', key: 'f/a', value: 2 }]), 'f/a=2'],
  ['increment', (kv) => kv.increment('f/a'), 'f/a=2'],
  ['delete', (kv) => kv.delete('f/a'), ''],
  ['delete of a wider prefix', (kv) => kv.delete({ prefix: 'f' }), ''],
  [
    'transaction',
    (kv) => kv.transaction((t) => (t.put('x', 1), t.delete('f/a'), t.put('f/b', 2))),
    'f/b=2',
  ],
]

test.each(WRITES)('a write resolves once the mirror shows it: %s', async (_, write, expected) => {
  for (const [level, isLocked] of [
    [2, false],
    [3, false],
    [4, false],
    [4, true],
  ] as const) {
    const { program, kv, mirror } = await setUp({}, level)
    const run = (keys: Keys) => write(keys).then(() => shown(mirror))
    program.messagesLeft = 0
    const outcome = outcomeOf(
      isLocked ? program.cluster.lock('l', (held) => run(held.kv)) : run(kv),
    )
    await program.pass(1000)
    program.disconnect()
    await program.pass(1000)
    expect(outcome).toEqual({ value: expected })
    expect(mirror.isCurrent).toBe(true)
  }
})

test('a delete that finds nothing moves the mirror to its revision without an event', async () => {
  const { program, kv, other, mirror } = await setUp()
  program.messagesLeft = 0
  await other.put('f/b', 1)
  const { revision } = await other.delete('f/b')
  const outcome = outcomeOf(kv.delete('f/b').then(() => [mirror.revision, mirror.isCurrent]))
  await program.pass(100)
  expect(outcome).toEqual({ value: [revision, true] })
})

test('a mirror notices that its watch lags, although reads succeed', async () => {
  const { program, other, mirror } = await setUp()
  program.messagesLeft = 0
  await other.put('elsewhere', 1)
  await program.pass(13_000)
  expect(mirror.isCurrent).toBe(true)
  await other.put('f/a', 2)
  await program.pass(13_000)
  expect([shown(mirror), mirror.isCurrent]).toEqual(['f/a=1', false])
})

test('a stalled mirror delays only writes in its prefix, briefly, and says that it is behind', async () => {
  const { program, kv, mirror } = await setUp()
  program.messagesLeft = 0
  for (const key of ['f', 'f0']) await kv.put(key, 1)
  const outcome = outcomeOf(kv.put('f/a', 2).then(() => mirror.isCurrent))
  await program.pass(2200)
  expect(outcome).toEqual({ value: false })
  await program.pass(10_000)
  expect([shown(mirror), mirror.isCurrent]).toEqual(['f/a=1', false])
  program.disconnect()
  await program.pass(2000)
  expect([shown(mirror), mirror.isCurrent]).toEqual(['f/a=2', true])
})

test('a mirror is not current while its member serves no reads, although its watch is open', async () => {
  const { program, mirror } = await setUp()
  program.intercept = () => Promise.resolve(LOST)
  await program.pass(3300)
  expect([shown(mirror), mirror.isCurrent]).toEqual(['f/a=1', false])
  program.intercept = (_method, send) => send()
  await program.pass(2000)
  expect(mirror.isCurrent).toBe(true)
})

test('a mirror reloads after the changes that it missed were compacted', async () => {
  const { program, other, mirror } = await setUp()
  program.messagesLeft = 0
  await other.delete('f/a')
  const { revision } = await other.put('f/b', 2)
  program.member.apply({ type: 'compaction', revision })
  program.disconnect()
  await program.pass(1500)
  expect([shown(mirror), mirror.isCurrent]).toEqual(['f/b=2', true])
})

test('a mirror goes back with a restored cluster, and shows the first write there', async () => {
  const { program, kv, mirror } = await setUp()
  for (const key of ['f/b', 'f/c']) await kv.put(key, 1)
  program.moveTo(new ApplyingMember({ level: 3 }))
  expect(mirror.isCurrent).toBe(false)
  const outcome = outcomeOf(kv.put('f/a', 'new').then(() => shown(mirror)))
  await program.pass(1500)
  expect([outcome.value, mirror.revision, mirror.isCurrent]).toEqual(['f/a=new', 2, true])
})

test('a mirror that outgrows its bound keeps its last whole revision, warns and recovers', async () => {
  const { program, kv, mirror, warnings } = await setUp({ maxBytes: 2000 })
  await kv.transaction((t) => (t.put('f/a', 2), t.put('f/b', 'x'.repeat(1000))))
  expect([shown(mirror), mirror.isCurrent]).toEqual(['f/a=1', false])
  expect(warnings).toEqual([expect.stringContaining('raise maxBytes')])
  const full = { code: 'NO_SPACE', details: { reason: 'mirrorFull' } }
  await expect(program.cluster.mirror({ prefix: '', maxBytes: 2000 })).rejects.toMatchObject(full)
  await kv.delete('f/b')
  await program.pass(11_000)
  expect([shown(mirror), mirror.isCurrent]).toEqual(['f/a=2', true])
})

test('readers cannot change a mirror, binary keys stay apart, and a loop sees one revision', async () => {
  const { kv, mirror } = await setUp()
  const loop = mirror[Symbol.iterator]()
  const keys = [0xfe, 0xff].map((byte) => Uint8Array.of(...Buffer.from('f/'), byte))
  for (const key of keys) await kv.put(key, key)
  await kv.put('f/a', [1])
  for (const entry of mirror) for (const bytes of [entry.bytes, entry.keyBytes]) bytes.fill(0)
  const list = () => (mirror.get('f/a') as Entry).json<number[]>()
  list().push(2)
  expect(list()).toEqual([1])
  expect(keys.map((key) => mirror.get(key).bytes)).toEqual(keys)
  expect(Array.from(loop, ({ value }) => value)).toEqual(['1'])
  expect([mirror.size, mirror.has('f/a'), mirror.has('f/b')]).toEqual([3, true, false])
  expect(() => mirror.get('a')).toThrow('a whole key, which begins with "f/"')
})

test('closing releases waiting writes, stops all requests and keeps the values', async () => {
  const { program, kv, mirror, warnings } = await setUp()
  program.messagesLeft = 0
  const writing = kv.put('f/a', 2)
  await program.pass(300)
  mirror.close()
  await writing
  const methods: string[] = []
  program.intercept = (method, send) => (methods.push(method), send())
  program.disconnect()
  await program.pass(20_000)
  expect([shown(mirror), mirror.isCurrent, methods, warnings]).toEqual(['f/a=1', false, [], []])
})

test('a load ends with its timeout, its signal or the cluster', async () => {
  const program = new Program()
  program.intercept = () => Promise.resolve(LOST)
  const outcomes = [
    { timeoutMs: 500 },
    { signal: AbortSignal.abort('no') },
    {},
    { maxBytes: 0 },
  ].map((options) => outcomeOf(program.cluster.mirror({ prefix: 'f/', ...options })))
  await program.pass(1000)
  await program.cluster.close()
  await program.pass(0)
  expect(outcomes.map(({ error }) => error)).toEqual([
    'TIMEOUT',
    'no',
    'SHUTTING_DOWN',
    'INVALID_ARGUMENT',
  ])
})

test("keys expire with a test cluster's clock, and closing the cluster ends the updates", async () => {
  await using cluster = await startTestCluster()
  const mirror = await cluster.mirror({ prefix: 'f/' })
  await cluster.kv.put('f/a', 1, { ttlSeconds: 600 })
  await cluster.clock.advance(601_000)
  expect(mirror.size).toBe(0)
  await cluster.close()
  expect(mirror.isCurrent).toBe(false)
})
