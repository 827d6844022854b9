// Tests which transactions are refused, and that a refused one changes nothing.

import { describe, expect, test } from 'vitest'
import type { Compare, RequestOp, TxnRequest } from '../../../../member/src/wire/kv.gen.ts'
import { refusalOf } from '../support/etcd-client.ts'
import {
  below,
  fill,
  get,
  guard,
  namesOf,
  nested,
  put,
  remove,
  revisionOf,
  ZERO,
} from '../support/operations.ts'
import type { Served } from '../support/servers.ts'

const DUPLICATE = '3 etcdserver: duplicate key given in txn request'
const TOO_MANY = '3 etcdserver: too many operations in txn request'
const NO_KEY = '3 etcdserver: key is not provided'
const NO_SUCH_KEY = '3 etcdserver: key not found'
const NO_SUCH_LEASE = '5 etcdserver: requested lease not found'
const FUTURE = '11 etcdserver: mvcc: required revision is a future revision'
const COMPACTED = '11 etcdserver: mvcc: required revision has been compacted'

function times(count: number): RequestOp[] {
  return Array.from({ length: count }, () => get({ key: 'x' }))
}

function guards(count: number): Compare[] {
  return Array.from({ length: count }, () => guard('x', 'version', '=', 0))
}

export function txnRefusalsCases(served: Served): void {
  const outcomeOf = (fields: Partial<TxnRequest>): Promise<string> =>
    refusalOf(served.client.txn(fields))

  /**
   * Returns the distinct outcomes of these operations in either branch and in a nested transaction.
   */
  const outcomesOf = async (...ops: RequestOp[]): Promise<string[]> => {
    const requests = [{ success: ops }, { failure: ops }, { failure: [nested({ success: ops })] }]
    return [...new Set(await Promise.all(requests.map(outcomeOf)))]
  }

  describe('a transaction may have', () => {
    test('128 guards, and as many operations in each branch', async () => {
      const most = { compare: guards(128), success: times(128), failure: times(128) }
      expect(await outcomeOf(most)).toBe('accepted')
      expect(await outcomeOf({ ...most, compare: guards(129) })).toBe(TOO_MANY)
      expect(await outcomeOf({ ...most, success: times(129) })).toBe(TOO_MANY)
      expect(await outcomeOf({ ...most, failure: times(129) })).toBe(TOO_MANY)
    })

    test('as many nested operations as the outer levels leave, at each depth', async () => {
      const with100 = (inner: RequestOp) => ({ success: [...times(99), inner] })
      expect(await outcomeOf(with100(nested({ failure: times(28) })))).toBe('accepted')
      expect(await outcomeOf(with100(nested({ failure: times(29) })))).toBe(TOO_MANY)
      const byGuards = { compare: guards(100), success: [nested({ success: times(29) })] }
      expect(await outcomeOf(byGuards)).toBe(TOO_MANY)
      const deep = (count: number) =>
        with100(nested({ success: [...times(19), nested({ success: times(count) })] }))
      expect(await outcomeOf(deep(8))).toBe('accepted')
      expect(await outcomeOf(deep(9))).toBe(TOO_MANY)
    })
  })

  test('each operation is checked as it would be alone, also where it would not run', async () => {
    const key = `${served.prefix()}a`
    expect(await outcomesOf(get({ key, sortOrder: 9 }))).toEqual([
      '3 etcdserver: invalid sort option',
    ])
    expect(await outcomesOf(get({}))).toEqual([NO_KEY])
    expect(await outcomesOf(put({}))).toEqual([NO_KEY])
    expect(await outcomesOf(remove({}))).toEqual([NO_KEY])
    expect(await outcomesOf(put({ key, value: 'x', ignoreValue: true }))).toEqual([
      '3 etcdserver: value is provided',
    ])
    expect(await outcomesOf(put({ key, lease: 1n, ignoreLease: true }))).toEqual([
      '3 etcdserver: lease is provided',
    ])
    expect(await outcomeOf({ failure: [nested({ compare: [guard('', 'mod', '=', 0)] })] })).toBe(
      NO_KEY,
    )
  })

  test('an empty operation is refused as a missing key', async () => {
    expect(await outcomesOf({ request: undefined })).toEqual([NO_SUCH_KEY])
  })

  describe('a branch that writes a key twice is refused', () => {
    test('by puts, or by a put and a delete in whichever order', async () => {
      const prefix = served.prefix()
      const key = `${prefix}b`
      const covering = [{ key }, below(prefix), { key, rangeEnd: `${prefix}c` }]
      expect(await outcomesOf(put({ key }), put({ key }))).toEqual([DUPLICATE])
      for (const interval of covering) {
        expect(await outcomesOf(put({ key }), remove(interval))).toEqual([DUPLICATE])
        expect(await outcomesOf(remove(interval), put({ key }))).toEqual([DUPLICATE])
      }
    })

    test('but not by deletes alone, nor where a delete ends before the key', async () => {
      const prefix = served.prefix()
      const key = `${prefix}b`
      expect(await outcomesOf(remove({ key }), remove(below(prefix)), remove({ key }))).toEqual([
        'accepted',
      ])
      expect(await outcomesOf(remove({ key: prefix, rangeEnd: key }), put({ key }))).toEqual([
        'accepted',
      ])
      expect(await outcomeOf({ success: [put({ key })], failure: [put({ key })] })).toBe('accepted')
    })

    test('also in nested transactions, but the two branches of one may write the same key', async () => {
      const key = `${served.prefix()}a`
      const putting = nested({ success: [put({ key })] })
      const removing = nested({ failure: [remove({ key })] })
      const either = nested({ success: [put({ key })], failure: [put({ key })] })
      const eitherWay = nested({ success: [put({ key })], failure: [remove({ key })] })
      expect(await outcomesOf(put({ key }), putting)).toEqual([DUPLICATE])
      expect(await outcomesOf(putting, put({ key }))).toEqual([DUPLICATE])
      expect(await outcomesOf(putting, putting)).toEqual([DUPLICATE])
      expect(await outcomesOf(remove({ key }), putting)).toEqual([DUPLICATE])
      expect(await outcomesOf(putting, remove({ key }))).toEqual([DUPLICATE])
      expect(await outcomesOf(put({ key }), removing)).toEqual([DUPLICATE])
      expect(await outcomesOf(removing, put({ key }))).toEqual([DUPLICATE])
      expect(await outcomesOf(removing, putting)).toEqual([DUPLICATE])
      expect(await outcomesOf(either)).toEqual(['accepted'])
      expect(await outcomesOf(eitherWay)).toEqual(['accepted'])
    })

    test('but not where a transaction deletes what one before it put: both happen, in order', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const putting = nested({ success: [put({ key })] })
      const removing = nested({ success: [remove({ key })] })
      const { responses } = await client.txn({ success: [putting, removing] })
      expect(responses[1]!.response).toMatchObject({
        value: { responses: [{ response: { value: { deleted: 1 } } }] },
      })
      expect((await client.range({ key })).count).toBe(0)
    })

    test('but not where a delete is open-ended: both happen, in order', async () => {
      const { client } = served
      const prefix = `~${served.prefix()}`
      await fill(client, prefix, ['a', 'b'])
      const success = [remove({ key: prefix, rangeEnd: ZERO }), put({ key: `${prefix}b` })]
      expect(await outcomeOf({ success })).toBe('accepted')
      const { kvs } = await client.range(below(prefix))
      expect(kvs).toMatchObject([{ version: 1 }])
      expect(await outcomeOf({ success: success.toReversed() })).toBe('accepted')
      expect((await client.range(below(prefix))).count).toBe(0)
    })
  })

  describe('the chosen branch is validated before anything is changed:', () => {
    test('the revisions that it reads, its leases, and the keys whose value or lease it keeps', async () => {
      const { client } = served
      const prefix = served.prefix()
      const now = await fill(client, prefix, ['a', 'b', 'c'])
      await client.compact(now - 1)
      const key = `${prefix}new`
      const cases: [RequestOp, string][] = [
        [get({ key, revision: BigInt(now + 1) }), FUTURE],
        [get({ key, revision: BigInt(now - 2) }), COMPACTED],
        [put({ key, lease: 4711n }), NO_SUCH_LEASE],
        [put({ key, ignoreValue: true }), NO_SUCH_KEY],
        [put({ key, ignoreLease: true }), NO_SUCH_KEY],
      ]
      for (const [op, refusal] of cases) {
        for (const last of [op, nested({ success: [op] })]) {
          const success = [put({ key: `${prefix}d` }), remove({ key: `${prefix}a` }), last]
          expect(await outcomeOf({ success })).toBe(refusal)
          // The branch that does not run needs nothing.
          const compare = [guard(`${prefix}a`, 'version', '=', 0)]
          expect(await outcomeOf({ compare, success })).toBe('accepted')
          expect(await outcomeOf({ failure: success })).toBe('accepted')
        }
      }
      expect(namesOf(await client.range(below(prefix)))).toEqual(['a', 'b', 'c'])
      expect(await revisionOf(client)).toBe(now)
    })

    test('but only after the checks that do not need the store', async () => {
      const key = `${served.prefix()}a`
      const needing = put({ key, lease: 4711n })
      expect(await outcomeOf({ success: [needing], failure: [put({}), get({})] })).toBe(NO_KEY)
      expect(await outcomeOf({ success: [needing, put({ key })] })).toBe(DUPLICATE)
    })
  })
}
