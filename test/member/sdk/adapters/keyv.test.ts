// Tests the Keyv store with Keyv 5, Keyv 6 and cache-manager, on an in-memory member.

import { setTimeout as sleep } from 'node:timers/promises'
import { createCache } from 'cache-manager'
import { createCache as createCache7 } from 'cache-manager7'
import { Keyv as Keyv5, type KeyvStoreAdapter } from 'keyv5'
import { Keyv as Keyv6 } from 'keyv'
import { describe, expect, test } from 'vitest'
import { status } from '../../../../member/src/net/grpc/status.ts'
import { KeyvRaftbase } from '../../../../member/src/sdk/adapters/keyv/keyv.ts'
import { collectWarnings, FailingProgram } from './support/failing-program.ts'

const TOO_LARGE = status('invalidArgument', 'etcdserver: request is too large')

function storeOf({ cluster, options }: FailingProgram): KeyvRaftbase {
  return new KeyvRaftbase(cluster, options) satisfies KeyvStoreAdapter
}

describe.each([
  // The calls below have the same signatures in both versions.
  { version: 5, Keyv: Keyv5 as unknown as typeof Keyv6 },
  { version: 6, Keyv: Keyv6 },
])('Keyv $version', ({ version, Keyv }) => {
  const keyvOf = (program: FailingProgram, namespace = 'app') =>
    new Keyv({ store: storeOf(program), namespace })

  test.each([3, 2])('a TTL has milliseconds, and frees the key at level %i', async (level) => {
    const program = new FailingProgram(level)
    const keyv = keyvOf(program)
    await keyv.setMany(['a', 'b'].map((key) => ({ key, value: 1, ttl: 300.5 })))
    await keyv.set('long', 2, 60_999.5)
    await keyv.set('lasting', 3, 10)
    await keyv.set('lasting', 3)
    await keyv.set('beyond', 4, Number.MAX_SAFE_INTEGER)
    await sleep(320)
    expect(await keyv.hasMany(['a', 'long'])).toEqual([false, true])
    expect(await keyv.delete('b')).toBe(false)
    expect(await keyv.getMany(['a', 'long', 'lasting', 'beyond'])).toEqual([undefined, 2, 3, 4])
    const keys = await program.keys()
    const expiries = await Promise.all(keys.map((key) => program.cluster.kv.expiry(key)))
    // A lease lasts a second longer.
    const extraMs = level === 3 ? 0 : 1000
    const expected = [1000 + extraMs, undefined, undefined, 61_000 + extraMs]
    expect(expiries.map((expiry) => expiry?.remainingMs)).toEqual(expected)
  })

  test('clear and the iterator keep to their namespace, whatever the others are called', async () => {
    const program = new FailingProgram()
    await program.cluster.kv.put('session/1', 'durable')
    const names = ['users', 'users2', 'users/a', 'users%2Fa', 'users*', '']
    const caches = names.map((name) => keyvOf(program, name))
    for (const [i, keyv] of caches.entries()) await keyv.set('a/b', i)
    expect(await Array.fromAsync(caches[0]!.iterator())).toEqual([['a/b', 0]])
    for (const i of [0, 2, 5]) await caches[i]!.clear()
    const values = await Promise.all(caches.map((keyv) => keyv.get('a/b')))
    expect(values).toEqual([undefined, 1, undefined, 3, 4, undefined])
    expect(await program.keys()).toContain('session/1')
  })

  test('any key is stored under a short name, and the iterator returns the original', async () => {
    const program = new FailingProgram()
    const keyv = keyvOf(program)
    const keys = ['k'.repeat(5000), `${'k'.repeat(5000)}2`, '\ud800', '\ud801', '#x', 'a\nb:c', 'é']
    for (const key of keys) await keyv.set(key, `${key}\n`)
    const entries = await Array.fromAsync(keyv.iterator())
    expect(new Map(entries)).toEqual(new Map(keys.map((key) => [key, `${key}\n`])))
    expect(Math.max(...(await program.keys()).map((key) => key.length))).toBeLessThan(60)
  })

  test('the methods for many keys take more than a transaction or a page holds', async () => {
    const keyv = keyvOf(new FailingProgram())
    const keys = Array.from({ length: 1100 }, (_, i) => `k${i}`)
    const results = await keyv.setMany(keys.map((key) => ({ key, value: key })))
    expect(results).toEqual(keys.map(() => true))
    expect(await keyv.getMany([...keys, 'none'])).toEqual([...keys, undefined])
    expect(await Array.fromAsync(keyv.iterator())).toHaveLength(keys.length)
    expect(await keyv.deleteMany(['k0', 'none'])).toEqual(version === 5 ? true : [true, false])
    expect(await keyv.deleteMany(['k1', 'k2'])).toEqual(version === 5 ? true : [true, true])
  })

  test('a value that is too large is declined, and does not leave the old one', async () => {
    const program = new FailingProgram()
    const keyv = keyvOf(program)
    await keyv.set('a', 'old')
    program.once('Txn', async () => ({ status: TOO_LARGE }))
    expect(await keyv.set('a', 'huge', 1000)).toBe(false)
    expect(await program.keys()).toEqual([])
    expect(program.logged).toEqual(['a call to the cluster failed'])
  })

  test('an outage is a miss, and the values that it kept from changing never come back', async () => {
    const program = new FailingProgram()
    const [keyv, cleared] = [keyvOf(program), keyvOf(program, 'cleared')]
    const errors: unknown[] = []
    for (const one of [keyv, cleared]) one.on('error', (error) => errors.push(error))
    const keys = ['set', 'deleted', 'many', 'rewritten', 'kept']
    for (const key of keys) await keyv.set(key, 'old')
    await cleared.set('a', 'old')

    program.isDown = true
    expect([await keyv.get('kept'), await keyv.has('kept')]).toEqual([undefined, false])
    expect([await keyv.set('set', 'new'), await keyv.set('rewritten', 1)]).toEqual([false, false])
    expect(errors).toEqual([])
    await keyv.delete('deleted')
    await keyv.deleteMany([...Array.from({ length: 100 }, String), 'many'])
    await cleared.clear()
    // Only the last call was sent, because its store has a circuit breaker of its own.
    expect(errors).toMatchObject(
      ['NO_LEADER', 'NO_LEADER', 'OUTCOME_UNKNOWN'].map((code) => ({ code })),
    )

    await program.recover()
    await keyv.set('rewritten', 'new')
    const expected = [undefined, undefined, undefined, 'new', 'old']
    expect([await keyv.getMany(keys), await cleared.get('a')]).toEqual([expected, undefined])
    await expect.poll(() => program.keys()).toHaveLength(2)
    expect(await keyvOf(program).getMany(keys)).toEqual(expected)
  })
})

test('a call for many keys delays only the calls on those keys', async () => {
  const store = storeOf(new FailingProgram())
  const many = store.setMany(Array.from({ length: 1000 }, (_, i) => ({ key: `k${i}`, value: 'v' })))
  const last = store.get('k999')
  expect(await Promise.race([many, store.has('other')])).toBe(false)
  expect(await last).toBe('v')
})

test('a burst that fails as a whole leaves the other entries', async () => {
  const program = new FailingProgram(4)
  const store = storeOf(program)
  await Promise.all([store.set('untouched', 'old'), store.set('k10000', 'old')])
  program.isDown = true
  await Promise.all(Array.from({ length: 10_001 }, (_, i) => store.set(`k${i}`, '')))
  await program.recover()
  await store.disconnect()
  expect(await program.keys()).toEqual([expect.stringMatching(/untouched$/)])
})

test('after too many refused writes to remember, the namespace is deleted', async () => {
  const program = new FailingProgram()
  const store = storeOf(program)
  await store.set('untouched', 'old')
  await program.cluster.kv.put('cache/other/a', '')
  program.isDown = true
  await store.setMany(Array.from({ length: 101_000 }, (_, i) => ({ key: `k${i}`, value: '' })))
  await program.recover()
  await store.disconnect()
  expect(await program.keys()).toEqual(['cache/other/a'])
})

/** cache-manager 7 has its own copy of Keyv 5, whose type differs from ours. */
const manager7 = (keyv: unknown) => createCache7({ stores: [keyv as never], ttl: 60_000 })
const manager8 = (keyv: Keyv6) => createCache({ stores: [keyv], ttl: 60_000 })

test.each([
  [7, (store: KeyvRaftbase) => manager7(new Keyv5({ store }))],
  [8, (store: KeyvRaftbase) => manager8(new Keyv6({ store }))],
])('cache-manager %i computes once, and every time during an outage', async (_, cacheOn) => {
  const program = new FailingProgram()
  // The calls below have the same signatures in both versions.
  const cache = cacheOn(storeOf(program)) as ReturnType<typeof manager8>
  let count = 0
  const wrapped = () => cache.wrap('a', () => ++count)
  expect([await wrapped(), await wrapped()]).toEqual([1, 1])
  expect(await cache.ttl('a')).toBeGreaterThan(Date.now())
  program.isDown = true
  expect([await wrapped(), await wrapped()]).toEqual([2, 3])
  expect(program.logged).toEqual(['the cluster is unavailable, so the cache misses'])
})

test("cache-manager 7's del rejects during an outage only if Keyv passes the error on", async () => {
  const program = new FailingProgram()
  const keyvs = [
    new Keyv5({ store: storeOf(program), throwOnErrors: true }),
    new Keyv5({ store: storeOf(program) }),
    new Keyv6({ store: storeOf(program) }),
    new Keyv6({ store: storeOf(program) }).on('error', () => undefined),
  ]
  program.isDown = true
  const deletes = keyvs.map((keyv) => manager7(keyv).del('a'))
  const results = await Promise.all(deletes.map((call) => call.catch(() => 'rejected')))
  expect(results).toEqual(['rejected', true, 'rejected', true])
})

test("cache-manager 8's del hides an outage, and the entry goes afterwards", async () => {
  const program = new FailingProgram()
  const cache = manager8(new Keyv6({ store: storeOf(program) }))
  await cache.set('a', 1)
  program.isDown = true
  expect(await cache.del('a')).toBe(true)
  await program.recover()
  expect(await cache.get('a')).toBeUndefined()
  await expect.poll(() => program.keys()).toEqual([])
})

test('mistakes are named: a shared store, a foreign key, no serialization, an unknown option', async () => {
  const warnings = collectWarnings()
  const program = new FailingProgram()
  const store = storeOf(program)
  const [, keyv] = ['one', 'two'].map((namespace) => new Keyv6({ store, namespace }))
  await expect.poll(() => warnings).toContainEqual(expect.stringMatching(/share one store/))
  await program.cluster.kv.put('cache/two/a', 'text')
  await expect(keyv!.get('a')).rejects.toThrow(/a prefix of its own/)
  await expect(store.set('b', {})).rejects.toThrow(/serialization/)
  expect(() => new KeyvRaftbase(program.cluster, { timeout: 1 } as object)).toThrow(/timeoutMs/)
})

test('a new cluster that still waits for a member fails no request that sets a value', async () => {
  const program = new FailingProgram(0)
  expect(await storeOf(program).set('a', '1', 1000)).toBe(false)
  expect(program.logged).toEqual(['a call to the cluster failed'])
})
