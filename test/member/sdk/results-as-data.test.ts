// What the library returns can be sent, copied, printed and compared like plain data.

import { inspect, isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import { Program } from './program.ts'

/** Each call has a store of its own, so the results of two calls differ only in the value. */
async function resultsWith(value: string | Buffer): Promise<unknown[]> {
  const program = new Program()
  const { cluster } = program
  const [changes, messages] = [cluster.watch({ key: 'a' }), cluster.subscribe('t')]
  await cluster.kv.put('a', value)
  await Promise.all([cluster.publish('t', value), program.pass(100)])
  using mirror = await cluster.mirror({ prefix: 'a' })
  const results = [
    await cluster.kv.get('a'),
    await Array.fromAsync(cluster.kv.list({ prefix: 'a' })),
    (await changes.next()).value,
    (await messages.next()).value,
    mirror.get('a'),
    mirror,
  ]
  await cluster.close()
  return results
}

test.for([
  ['short text', 'ada', 'bob'],
  ['long text', 'ada'.repeat(100), 'bob'.repeat(100)],
  ['bytes that decode to the same text', Buffer.of(0xfe), Buffer.of(0xff)],
] as const)('results with %s show it, and are equal only if it is', async ([, one, other]) => {
  const [first, same, different] = await Promise.all([one, one, other].map(resultsWith))
  const shown = typeof one === 'string' ? one : one.toString('base64')
  for (const [i, result] of first!.entries()) {
    expect(result).toEqual(same![i])
    expect(result).not.toEqual(different![i])
    expect(isDeepStrictEqual(result, different![i])).toBe(false)
    expect(JSON.stringify(result)).toContain(shown)
    expect(JSON.stringify(structuredClone(result))).toBe(JSON.stringify(result))
    expect(inspect(result)).toContain(shown)
  }
})

test("an entry equals its fields and can be stored, and a mirror's cannot be changed", async () => {
  await using cluster = new Program().cluster
  const { revision } = await cluster.kv.put('a', 'ada')
  const fields = { key: 'a', value: 'ada', revision, createRevision: revision, version: 1 }
  expect(await cluster.kv.get('a')).toEqual(fields)
  await cluster.kv.put('b', [await cluster.kv.get('a')])
  expect((await cluster.kv.get('b')).value).toBe(JSON.stringify([fields]))
  using mirror = await cluster.mirror({ prefix: 'a' })
  expect(() => Object.assign(mirror.get('a'), { value: 'bob' })).toThrow(TypeError)
})
