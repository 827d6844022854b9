// Tests which transactions exceed the limit on examined keys, and that the work outside this limit
// is cheap. Work is counted in steps, never in time.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import {
  type Interval,
  type RangeQuery,
  Store,
  type TxnOp,
  type TxnRequest,
  validateTxn,
} from '../../../../member/src/store/mvcc/store.ts'
import { accepted, bytes, FROM, put, text } from './support.ts'

const below = (name: string) => ({ key: bytes(`${name}/`), rangeEnd: bytes(`${name}0`) })
const txnOf = (parts: Partial<TxnRequest>) => ({ compares: [], success: [], failure: [], ...parts })
const nested = (parts: Partial<TxnRequest>): TxnOp => ({ type: 'txn', txn: txnOf(parts) })
const get = (name: string, query: Partial<RangeQuery> = {}): TxnOp => ({
  type: 'range',
  range: { ...below(name), ...query },
})
const write = (key: string, options = {}): TxnOp => ({
  type: 'put',
  put: { key: bytes(key), value: bytes(''), ...options },
})
const remove = (interval: Interval): TxnOp => ({ type: 'delete', delete: interval })
const guard = (name: string) => ({ ...below(name), target: 'version', result: 'greater' }) as const
const times = <T>(length: number, make: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i))
const OLDEST = { sortTarget: 'create', sortOrder: 'ascend', limit: 1 } as const
const UNLIMITED = { opsMax: Infinity }

const store = new Store()
for (const [name, count] of Object.entries({ many: 2000, some: 400, lock: 5000 })) {
  for (let i = 0; i < count; i++) put(store, `${name}/${i}`)
}
store.delete(below('lock'))
put(store, 'lock/last')
for (const key of ['large/1', 'large/2']) put(store, key, 'v'.repeat(1_100_000))

test.each<[string, boolean, TxnOp[]]>([
  [
    'one wide guard and a large delete',
    true,
    [nested({ compares: [guard('many')] }), remove(below('many'))],
  ],
  ['two wide guards', false, times(2, () => nested({ compares: [guard('many')] }))],
  ['counts and short pages', true, times(100, (i) => get('many', { limit: 1, countOnly: i < 50 }))],
  ['two ranges', true, times(2, () => get('some'))],
  ['three ranges', false, times(3, () => nested({ failure: [get('some')] }))],
  ['a sort', false, [get('some', OLDEST)]],
  ['a filtered page', false, [get('many', { limit: 1, minModRevision: 9 })]],
  ['a count of the past', false, [get('lock', { countOnly: true, revision: 2 })]],
  ['a lock with a long history', true, [write('lock/new'), get('lock', OLDEST)]],
  ['a sort of large values', false, [get('large', { sortTarget: 'value', keysOnly: true })]],
  ['a put that copies a large value', false, [write('large/1', { ignoreValue: true })]],
  ['ranges over its own puts', false, times(40, (i) => [write(`new/${i}`), get('new')]).flat()],
  ['ranges beside its own puts', true, times(40, (i) => [write(`new/${i}`), get('old')]).flat()],
  ['a wide delete many times', false, times(1000, () => remove(below('lock')))],
])('a transaction with %s is within 1,000 keys: %s', (_, isWithin, success) => {
  expect(store.isTxnWithin(txnOf({ success }), 1000)).toBe(isWithin)
})

test('deleted keys, and a count after a change, take no slices', () => {
  const success = [write('x'), get('many', { countOnly: true }), get('lock', OLDEST)]
  const txn = txnOf({ compares: [guard('lock')], success })
  const work = store.txnInSlices(txn, {})
  // It pauses once after the guards, and once before each range.
  expect([1, 2, 3].map(() => work.next().done)).toEqual([false, false, false])
  const { responses } = accepted(work.next().value!)
  expect(responses).toMatchObject([{}, { range: { count: 2000 } }, { range: { count: 1 } }])
})

test('the search for duplicate keys does not compare every put with every delete', () => {
  let looks = 0
  const interval = {
    get key() {
      looks++
      return bytes('other')
    },
  }
  const success = times(200, (i) => nested({ success: [write(`k${i}`), remove(interval)] }))
  expect(validateTxn(txnOf({ success }), UNLIMITED)).toBeUndefined()
  expect(looks).toBeLessThan(1000)
})

function flatten(op: TxnOp): TxnOp[] {
  return op.type === 'txn' ? [...op.txn.success, ...op.txn.failure].flatMap(flatten) : [op]
}

function collides(earlier: TxnOp, later: TxnOp): boolean {
  if (later.type !== 'put') return false
  const key = text(later.put.key)
  if (earlier.type !== 'delete') return earlier.type === 'put' && text(earlier.put.key) === key
  const { key: from, rangeEnd } = earlier.delete
  return rangeEnd === undefined ? text(from) === key : text(from) <= key && key < text(rangeEnd)
}

/** The rule by which the released versions apply their logs, checked pair by pair. */
function hasDuplicate({ success, failure }: TxnRequest): boolean {
  return [success, failure].some((branch) => {
    const ops = ['delete', 'txn', 'put'].flatMap((type) => branch.filter((op) => op.type === type))
    return ops.some((op, i) => {
      if (op.type === 'txn' && hasDuplicate(op.txn)) return true
      const before = ops.slice(0, i).flatMap(flatten)
      return flatten(op).some((later) => before.some((earlier) => collides(earlier, later)))
    })
  })
}

test('the search for duplicate keys gives the same results as the released versions', () => {
  const prng = new SeededPrng(1)
  const key = (): string => String(prng.next(20))
  const drawOp = (depth: number): TxnOp => {
    const kind = prng.next(depth < 3 ? 5 : 3)
    if (kind > 2) return nested(draw(depth + 1))
    if (kind > 0) return write(key())
    return remove({ key: bytes(key()), rangeEnd: [FROM, bytes(key())][prng.next(3)] })
  }
  const draw = (depth: number): TxnRequest => {
    const ops = (): TxnOp[] => times(prng.next(4), () => drawOp(depth))
    return txnOf({ success: ops(), failure: ops() })
  }
  const txns = times(2000, () => draw(0))
  expect(txns.map((txn) => validateTxn(txn, UNLIMITED) === 'duplicateKey')).toEqual(
    txns.map(hasDuplicate),
  )
})
