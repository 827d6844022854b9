// Values are stored without loss or refused with a path, and lossless conversions stay allowed.

import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { valueBytes } from '../../../member/src/sdk/entry.ts'
import { Transaction } from '../../../member/src/sdk/transaction.ts'

class Point {
  x = 1
}

class Money {
  readonly #cents = 5
  currency = 'EUR'
  get cents(): number {
    return this.#cents
  }
}

const cycle: Record<string, unknown> = {}
cycle['self'] = cycle
const shared = { a: 1 }

const refusalAt = (path: string): Error =>
  expect.objectContaining({ code: 'INVALID_ARGUMENT', details: expect.objectContaining({ path }) })

test.each<[string, unknown, string?]>([
  ['a Map', new Map([[1, 2]])],
  ['a Set that toJSON returns', { toJSON: () => new Set([1]) }],
  ['an Error', new Error('x')],
  ['a RegExp', /x/],
  ['a promise', Promise.resolve()],
  ['a typed array', new Uint8Array(1)],
  ['NaN', NaN],
  ['Infinity', Infinity],
  ['a bigint', 1n],
  ['a function', () => 1],
  ['a symbol', Symbol('s')],
  ['an invalid Date', new Date(NaN)],
  ['a private field', new Money()],
  ['an inherited field', Object.create(shared)],
  ['undefined in an array', [1, undefined], '[1]'],
  ['a property of an array', Object.assign([1], { total: 1 }), '.total'],
  ['a symbol key', { [Symbol('s')]: 1 }, '[Symbol(s)]'],
  ['a cycle', cycle, '.self'],
])('%s inside a value is refused with its path', (_, item, rest = '') => {
  const value = { before: [{}], list: [[], { item }] }
  expect(() => valueBytes(value)).toThrow(refusalAt(`value.list[1].item${rest}`))
})

test('text that ends in half a character is refused', () => {
  expect(() => valueBytes('😀'.slice(0, 1))).toThrow(refusalAt('value'))
})

test('conversions that lose no data give the bytes of JSON.stringify', () => {
  const value = {
    absent: undefined,
    converted: [new Date(0), Buffer.from('a'), new URL('http://localhost/'), new Point(), -0],
    plain: [shared, shared, Object.create(null), runInNewContext('({ a: [1] })'), null, '\ud800'],
    wrapped: [new Proxy(shared, {}), Object('text')],
    get computed() {
      return 1
    },
  }
  expect(valueBytes(value)).toEqual(Buffer.from(JSON.stringify(value)))
})

test('a transaction keeps what a reused buffer held at each put', () => {
  const transaction = new Transaction(() => Promise.reject(new Error('nothing is read')))
  const buffer = Buffer.alloc(1)
  for (const byte of [1, 2]) transaction.put(buffer.fill(byte), buffer)
  expect(transaction.finish().writes.map(({ request }) => request?.value)).toMatchObject(
    [1, 2].map((byte) => ({ key: Buffer.of(byte), value: Buffer.of(byte) })),
  )
})
