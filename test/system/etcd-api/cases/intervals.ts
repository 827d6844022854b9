// Tests which keys a request selects: one key, a range, all from one key on, a prefix, or none. The
// rules are the same for reads, deletes and guards.

import { describe, expect, test } from 'vitest'
import { prefixEnd } from '../../../../lib/bytes.ts'
import { bytes, type EtcdClient, refusalOf } from '../support/etcd-client.ts'
import { get, guard, put, remove, ZERO } from '../support/operations.ts'
import type { Served } from '../support/servers.ts'

const NO_KEY = '3 etcdserver: key is not provided'

/** Builds a key from raw bytes, because keys need not be text. */
function key(...numbers: readonly number[]): Uint8Array {
  return Uint8Array.from(numbers)
}

async function keysIn(
  client: EtcdClient,
  interval: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array },
): Promise<string[]> {
  return (await client.range(interval)).kvs.map((record) => Buffer.from(record.key).toString('hex'))
}

export function intervalsCases(served: Served): void {
  // This test must run first in its suite, which starts empty, because it counts every key in the
  // store.
  test('the whole store is everything from the byte 0 on, in the order of unsigned bytes', async () => {
    const { client } = served
    const keys = [key(0xff, 0xff), key(0x80), key(0x61), key(0), key(0x7f), key(0, 0), key(0x61, 0)]
    for (const one of keys) await client.put({ key: one })
    const whole = { key: ZERO, rangeEnd: ZERO }
    expect(await keysIn(client, whole)).toEqual(['00', '0000', '61', '6100', '7f', '80', 'ffff'])
    expect((await client.delete(whole)).deleted).toBe(keys.length)
    expect(await client.range(whole)).toMatchObject({ count: 0, kvs: [] })
  })

  describe('an interval', () => {
    const names = ['a', 'b', 'ba', 'c', 'd']
    const cases: [string, string, string | Uint8Array, string[]][] = [
      ['without an end is one key', 'b', '', ['b']],
      ['has its start and not its end', 'b', 'd', ['b', 'ba', 'c']],
      ['may begin and end where no key is', 'aa', 'bb', ['b', 'ba']],
      ['that ends with the byte 0 has everything from its start on', 'ba', ZERO, ['ba', 'c', 'd']],
      ['that ends where it starts is empty', 'b', 'b', []],
      ['that ends before it starts is empty', 'c', 'b', []],
    ]
    test.each(cases)('%s', async (_, from, to, expected) => {
      const { client } = served
      // The prefix sorts after the keys of all other tests, so an open-ended range selects only
      // these keys.
      const prefix = `~${served.prefix()}`
      await client.delete({ key: '~', rangeEnd: ZERO })
      for (const name of names) await client.put({ key: prefix + name, value: 'x' })
      const end = typeof to === 'string' && to !== '' ? prefix + to : to
      const interval = { key: prefix + from, rangeEnd: end }
      const { kvs, count } = await client.range(interval)
      expect(kvs.map((record) => Buffer.from(record.key).toString())).toEqual(
        expected.map((name) => prefix + name),
      )
      expect(count).toBe(expected.length)
      // For an empty interval, a guard behaves as it does for a missing key.
      const isMissing = guard(prefix + from, 'version', '=', 0, end)
      const { succeeded } = await client.txn({ compare: [isMissing] })
      expect(succeeded).toBe(expected.length === 0)
      expect((await client.delete(interval)).deleted).toBe(expected.length)
      const left = await client.range({ key: prefix, rangeEnd: `${prefix}~` })
      expect(left.count).toBe(names.length - expected.length)
    })

    test('of a prefix ends with the prefix whose last byte below 255 is one higher', async () => {
      const { client } = served
      const inside = [key(0xfd, 0xff), key(0xfd, 0xff, 0), key(0xfd, 0xff, 0xff, 1)]
      for (const one of [...inside, key(0xfd), key(0xfe)]) await client.put({ key: one })
      const range = { key: key(0xfd, 0xff), rangeEnd: key(0xfe) }
      expect(range.rangeEnd).toEqual(prefixEnd(range.key))
      expect(await keysIn(client, range)).toEqual(['fdff', 'fdff00', 'fdffff01'])
      const last = key(0xff, 0xff)
      await client.put({ key: key(0xff, 0xff, 7) })
      expect(prefixEnd(last)).toEqual(ZERO)
      expect(await keysIn(client, { key: last, rangeEnd: ZERO })).toEqual(['ffff07'])
    })
  })

  test('a request without a key is refused, whatever its end, also within a transaction', async () => {
    const { client } = served
    const requests = [
      client.range({}),
      client.range({ rangeEnd: ZERO }),
      client.put({ value: 'x' }),
      client.delete({}),
      client.delete({ rangeEnd: ZERO }),
      client.txn({ compare: [guard('', 'version', '=', 0)] }),
      client.txn({ compare: [guard('', 'version', '=', 0, ZERO)] }),
      client.txn({ success: [get({})] }),
      client.txn({ success: [put({})] }),
      client.txn({ failure: [remove({ rangeEnd: bytes('x') })] }),
    ]
    expect(await Promise.all(requests.map(refusalOf))).toEqual(requests.map(() => NO_KEY))
  })
}
