// A state comes out of the codec exactly as it went in, with the same bytes on every Node.js, or it
// is refused with its path.

import { createHash } from 'node:crypto'
import { inspect, isDeepStrictEqual } from 'node:util'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { type Prng, SeededPrng } from '../../../../lib/prng.ts'
import { BINARY_KINDS } from '../../../../member/src/sdk/machine/state-codec/kinds.ts'
import {
  copyValue,
  encodeState,
  findNonJson,
  StateDecoder,
} from '../../../../member/src/sdk/machine/state-codec/state-codec.ts'
import { SEED } from '../../../support/nightly.ts'

const NUMBERS = [0, -0, -1, 127, 128, 2 ** 32 + 1, 2 ** 53 - 1, -(2 ** 53), 0.1, NaN, -Infinity]
const TEXTS = [
  '',
  'b',
  'a',
  '7',
  '__proto__',
  'constructor',
  'é😀',
  '\ud800',
  '\ufeffx',
  'k'.repeat(70),
]
const PRIMITIVES = [...NUMBERS, ...TEXTS, undefined, null, true, false, 0n, -(2n ** 70n)]

const encode = (state: unknown): Buffer => Buffer.concat([...encodeState(state, 'state')])
const digest = (state: unknown): string => createHash('sha256').update(encode(state)).digest('hex')

function decode(bytes: Uint8Array, pieceBytes = 50_000): unknown {
  const decoder = new StateDecoder()
  for (let at = 0; at < bytes.length; at += pieceBytes)
    decoder.push(bytes.subarray(at, at + pieceBytes))
  return decoder.finish()
}

function randomState(prng: Prng): unknown {
  const objects: object[] = []
  const pick = <T>(list: readonly T[]): T => list[prng.next(list.length)]!
  const binary = (): object => {
    const kind = pick(BINARY_KINDS)
    const { buffer } = Uint8Array.from({ length: 8 * prng.next(5) }, () => prng.next(100))
    if (kind === 'Buffer') return Buffer.from(new Uint8Array(buffer))
    return kind === 'ArrayBuffer' ? buffer : Reflect.construct(globalThis[kind], [buffer])
  }
  const next = (depth: number): unknown => {
    if (depth > prng.next(6)) return pick<unknown>(pick([PRIMITIVES, PRIMITIVES, objects]))
    if (prng.next(4) === 0) {
      objects.push(prng.next(3) === 0 ? new Date(pick(NUMBERS)) : binary())
      return objects.at(-1)
    }
    const made = pick<object>([{}, Object.create(null), [], new Map(), new Set()])
    objects.push(made)
    for (let left = prng.next(6); left > 0; left--) {
      const value = next(depth + 1)
      if (made instanceof Map) made.set(next(depth + 1), value)
      else if (made instanceof Set) made.add(value)
      else if (Array.isArray(made)) made.length = made.push(value) + pick([0, 0, 0, 2, 1500])
      else Object.defineProperties(made, Object.getOwnPropertyDescriptors({ [pick(TEXTS)]: value }))
    }
    if (prng.next(5) > 0) return made
    return pick<(it: object) => object>([Object.freeze, Object.seal, Object.preventExtensions])(
      made,
    )
  }
  return next(0)
}

/** Spells out what deep equality ignores: order, identity and the attributes of properties. */
function spell(value: unknown, seen = new Map<object, number>()): string {
  if (typeof value !== 'object' || value === null) return inspect(value)
  if (seen.has(value)) return `#${seen.get(value)}`
  seen.set(value, seen.size)
  if (value instanceof Date || value instanceof ArrayBuffer || ArrayBuffer.isView(value))
    return inspect(value)
  const items =
    value instanceof Map || value instanceof Set
      ? [...value.entries()].flat()
      : Object.entries(Object.getOwnPropertyDescriptors(value)).flatMap(([key, it]) => [
          key,
          ...Object.values(it),
        ])
  const kind = `${Object.getPrototypeOf(value)?.constructor.name} ${Object.isExtensible(value)}`
  return `${kind}(${items.map((item) => spell(item, seen)).join()})`
}

test(`random states are decoded and copied exactly, seed ${SEED}`, () => {
  const prng = new SeededPrng(SEED)
  for (let round = 0; round < 200; round++) {
    const state = randomState(prng)
    const expected = [spell(state), digest(state)]
    for (const result of [decode(encode(state), 1 + prng.next(40)), copyValue(state, 'state')]) {
      expect([spell(result), digest(result)]).toEqual(expected)
    }
  }
})

test('the stored bytes never change', () => {
  expect(encode({ a: [1] }).toString('hex')).toBe('010c0000000e00020c0801610e02010401')
  const prng = new SeededPrng(1)
  expect(digest(Array.from({ length: 100 }, () => randomState(prng)))).toBe(
    'cab55214a229999cfb1107ebb73f6871b02281a4d193a7ddaf36be9f78a30001',
  )
})

test('large parts of every kind are cut into bounded pieces, always at the same places', () => {
  const state = {
    text: `a${'😀€'.repeat(30_000)}`,
    bigint: -(7n ** 9000n),
    bytes: Buffer.alloc(200_000, 'abc'),
    names: Array.from({ length: 10_000 }, (_, i) => ({ [`key${i % 5000}`]: i, same: 0 })),
  }
  const pieces = [...encodeState(state, 'state')]
  expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(80 * 1024)
  expect(isDeepStrictEqual(decode(Buffer.concat(pieces)), state)).toBe(true)
  expect(digest(state)).toBe('d7d54c43a562c0497bfd960f53b1411ddf0e2b936fa29e12061aaa91bf3482f4')
})

test('neither depth nor the length of a sparse array is limited', () => {
  let state: unknown = Object.assign([], { 4_000_000_000: 'last' })
  for (let i = 0; i < 30_000; i++) state = [state]
  let result = decode(encode(state)) as unknown[]
  for (let i = 0; i < 30_000; i++) result = result[0] as unknown[]
  expect(Object.entries(result)).toEqual([['4000000000', 'last']])
})

test('the bytes depend neither on the realm nor on the bits of a NaN', () => {
  const foreign: unknown = runInNewContext('[{}, new Map(), new Date(1), new Int8Array(1)]')
  expect(encode(foreign)).toEqual(encode([{}, new Map(), new Date(1), new Int8Array(1)]))
  const odd = new Float64Array(new Uint8Array(8).fill(0xff).buffer)
  expect(encode([odd, odd[0]])).toEqual(encode([Float64Array.of(NaN), NaN]))
})

test('changing a copy leaves its source alone', () => {
  const source = new Map([['a', [Buffer.of(1)]]])
  copyValue(source, 'result').get('a')![0]!.fill(2)
  expect(source.get('a')).toEqual([Buffer.of(1)])
})

const memory = Buffer.alloc(8)
const withProperty = (property: PropertyDescriptor) =>
  Object.defineProperty({ x: 1 }, 'x', property)

test.each<[string, unknown, string?]>([
  ['a function', () => 1],
  ['a symbol', new Set([1, Symbol('s')]), '.values()[1]'],
  ['an instance of RegExp', new Map([[/x/, 1]]), '.keys()[0]'],
  ['an instance of SeededPrng', new SeededPrng(1)],
  ['an instance of Cache', new (class Cache extends Map {})()],
  ['an object with a custom prototype', Object.create(Object.create(null))],
  ['a Proxy', new Proxy({}, {})],
  ['a getter', withProperty({ get: () => 1 }), '.x'],
  ['a non-enumerable property', withProperty({ enumerable: false }), '.x'],
  ['a read-only property', withProperty({ writable: false }), '.x'],
  ['a property with a symbol', { [Symbol('s')]: 1 }, '[Symbol(s)]'],
  ['a property added to an instance of Map', Object.assign(new Map(), { x: 1 }), '.x'],
  [
    'a property added to an instance of Array',
    Object.assign([...Buffer.alloc(99)], { x: 1 }),
    '.x',
  ],
  ['a property added to an instance of Buffer', Object.assign(Buffer.alloc(99), { x: 1 }), '.x'],
  ['a second view', [memory.subarray(4), memory.subarray(0, 4), memory.subarray(5, 6)], '[2]'],
  ['shared, resizable or detached memory', new Uint8Array(new SharedArrayBuffer(1))],
])('%s is refused with its path', (found, item, rest = '') => {
  const path = `state.jobs.get("a")[1]${rest}`
  expect(() => encode({ jobs: new Map([['a', [{}, item]]]) })).toThrow(
    expect.objectContaining({
      message: expect.stringContaining(`${path} is ${found}`),
      details: expect.objectContaining({ path }),
    }),
  )
})

test('bytes that are truncated, have trailing data or have another format are refused', () => {
  const bytes = encode({ a: [1] })
  const [firstBlock] = encodeState(Buffer.alloc(100_000), 'state')
  const prefixes = Array.from(bytes, (_, length) => bytes.subarray(0, length))
  for (const damaged of [
    ...prefixes,
    firstBlock!,
    Buffer.concat([bytes, bytes]),
    bytes.with(0, 2),
  ]) {
    expect(() => decode(damaged)).toThrow(expect.objectContaining({ code: 'SNAPSHOT_CORRUPT' }))
  }
})

test('findNonJson names the first thing that JSON would change', () => {
  const first = { a: [1, 'b', null, true] }
  expect(findNonJson({ first, error: undefined, balance: -0 }, 'state')).toBeUndefined()
  for (const item of [first, NaN, 1n, new Date(0), new Set(), memory, () => 1]) {
    expect(findNonJson({ first, item }, 'state')?.path).toBe('state.item')
  }
})
