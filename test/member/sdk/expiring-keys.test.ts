// Tests the library's TTLs and counters, with deadlines and with the leases of an older cluster.

import { describe, expect, test } from 'vitest'
import { Keys } from '../../../member/src/sdk/keys.ts'
import { NO_LEADER } from '../../../member/src/server/etcd-api/error-map.ts'
import { ApplyingMember } from '../server/etcd-api/applying-member.ts'
import { LOST, outcomeOf, Program } from './program.ts'

function programAt(level: number) {
  const program = new Program(new ApplyingMember({ level }))
  return { program, member: program.member, kv: program.cluster.kv }
}

describe.each([
  { level: 3, extraMs: 0, leaseCount: 0 },
  { level: 2, extraMs: 1000, leaseCount: 1 },
])('at feature level $level', ({ level, extraMs, leaseCount }) => {
  test('every kind of put takes a TTL, and rewrites leave no lease each', async () => {
    const { member, kv } = programAt(level)
    const ttl = { ttlSeconds: 5 }
    await Promise.all(Array.from({ length: 50 }, () => kv.put('a', '', ttl)))
    await kv.put('b', '', { ...ttl, ifRevision: 0 })
    await kv.transaction((transaction) => {
      transaction.delete('gone')
      transaction.put('lasting', '')
      transaction.put('c', '', ttl)
    })
    const expiries = await Promise.all(
      ['a', 'b', 'c', 'lasting', 'gone'].map((key) => kv.expiry(key)),
    )
    const ms = 5000 + extraMs
    expect(expiries.map((expiry) => expiry?.remainingMs)).toEqual([
      ms,
      ms,
      ms,
      undefined,
      undefined,
    ])
    expect(member.stateMachine.leases.size).toBe(leaseCount)
    await kv.put('a', '')
    expect(await kv.expiry('a')).toBeUndefined()
  })

  test('keepTtl changes the value of an existing key, and keeps its TTL', async () => {
    const { kv } = programAt(level)
    const keep = { keepTtl: true }
    await kv.put('a', 1, { ttlSeconds: 5 })
    await kv.put('a', 2, keep)
    await kv.transaction((transaction) => {
      transaction.put('a', 3, keep)
      transaction.put('b', 3, { ttlSeconds: 60 })
    })
    const missing = { code: 'NOT_FOUND', details: { field: 'keepTtl' } }
    await expect(kv.put('gone', 4, keep)).rejects.toMatchObject(missing)
    const partlyMissing = kv.transaction((transaction) => {
      transaction.put('a', 4)
      transaction.put('gone', 4, keep)
    })
    await expect(partlyMissing).rejects.toMatchObject(missing)
    const both = { ...keep, ttlSeconds: 9 }
    const invalid = { code: 'INVALID_ARGUMENT', details: { field: 'ttlSeconds' } }
    await expect(kv.put('a', 5, both)).rejects.toMatchObject(invalid)
    await expect(kv.transaction((one) => one.put('a', 5, both))).rejects.toMatchObject(invalid)
    expect([(await kv.get('a')).value, (await kv.get('gone')).value]).toEqual(['3', undefined])
    expect((await kv.expiry('a'))?.remainingMs).toBe(5000 + extraMs)
  })

  test('a touch changes the TTL of an existing key only', async () => {
    const { kv } = programAt(level)
    await kv.put('a', 'value', { ttlSeconds: 5 })
    const expiry = { expiresAt: new Date(60_000), remainingMs: 60_000 }
    expect(await kv.touch('a', { ttlSeconds: 60 })).toEqual(expiry)
    expect((await kv.expiry('a'))?.remainingMs).toBe(60_000 + extraMs)
    expect(await kv.touch('b', { ttlSeconds: 60 })).toBeUndefined()
    expect([(await kv.get('a')).value, (await kv.get('b')).value]).toEqual(['value', undefined])
  })

  test('concurrent increments are exact, and only the first sets the TTL', async () => {
    const { program, kv } = programAt(level)
    await kv.increment('n', { by: -1, ttlSeconds: 60 })
    const calls = Array.from({ length: 40 }, () => kv.increment('n', { ttlSeconds: 900 }))
    await program.pass(9000)
    const results = await Promise.all(calls)
    expect(results.map(({ value }) => value).toSorted((a, b) => a - b)).toEqual([...calls.keys()])
    expect(results[0]!.expiry?.remainingMs).toBe(60_000 + extraMs)
  })

  test('an increment gives its TTL to an existing counter that has none', async () => {
    const { kv } = programAt(level)
    await kv.increment('n', { by: -1 })
    const incremented = await kv.increment('n', { ttlSeconds: 60 })
    expect(incremented).toMatchObject({ value: 0, expiry: { remainingMs: 60_000 } })
    await kv.increment('n')
    expect((await kv.expiry('n'))?.remainingMs).toBe(60_000 + extraMs)
  })

  test.each([
    ['1.5', 'notCounter'],
    ['', 'notCounter'],
    ['007', 'notCounter'],
    ['9007199254740992', 'notCounter'],
    ['9007199254740991', 'counterOverflow'],
  ])('an increment of "%s" is refused as %s', async (value, reason) => {
    const { kv } = programAt(level)
    await kv.put('n', value)
    const refusal = { code: 'INVALID_ARGUMENT', details: { reason } }
    await expect(kv.increment('n')).rejects.toMatchObject(refusal)
    expect((await kv.get('n')).value).toBe(value)
  })

  test('the writes of a lock holder are fenced', async () => {
    const { program, member } = programAt(level)
    const kv = new Keys(program.rpc, { key: Buffer.from('lock'), token: member.put('lock') })
    const ttl = { ttlSeconds: 5 }
    const writes = [() => kv.put('a', 1, ttl), () => kv.touch('a', ttl), () => kv.increment('a')]
    for (const write of writes) await write()
    member.delete('lock')
    member.put('lock')
    for (const write of writes) await expect(write()).rejects.toMatchObject({ code: 'LOCK_LOST' })
    expect((await kv.get('a')).value).toBe('2')
  })
})

test('an increment is retried only if it was certainly not applied', async () => {
  const { program, kv } = programAt(3)
  program.once('Increment', async () => ({ status: NO_LEADER }))
  const retried = outcomeOf(kv.increment('n'))
  await program.pass(1000)
  program.once('Increment', (send) => send().then(() => LOST))
  const lost = outcomeOf(kv.increment('n'))
  await program.pass(1000)
  expect([retried, lost]).toMatchObject([{ value: { value: 1 } }, { error: 'OUTCOME_UNKNOWN' }])
  expect((await kv.get('n')).value).toBe('2')
})

test('below feature level 3, disposable keys are ordinary ones that stop at half of the quota', async () => {
  const { member, kv } = programAt(2)
  member.quotaBytes = 20_000
  const options = { disposable: 'cache', ttlSeconds: 5 } as const
  const names = Array.from({ length: 100 }, (_, i) => `k${i}`)
  await Promise.allSettled(names.map((name) => kv.put(name, 'v', options)))
  expect(member.store.keyCount).toBe(22)
  const refusal = { code: 'NO_SPACE', details: { reason: 'cannotEvict' } }
  await expect(kv.increment('n', { disposable: 'counter' })).rejects.toMatchObject(refusal)
  await kv.put('durable', 'v', { ttlSeconds: 5 })
  await kv.delete({ prefix: 'k' })
  member.timers.advance(1000)
  await kv.put('k', 'v', options)
  expect((await kv.expiry('k'))?.remainingMs).toBe(6000)
})
