// Tests HPACK with the examples of RFC 7541 and with invalid input.

import { describe, expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import {
  type Field,
  HeaderReader,
  encodeLiterals,
  encodeWithIndexing,
  FIRST_DYNAMIC_INDEX,
  STATUS_200,
  Unpackable,
} from '../../../../member/src/net/http2/hpack.ts'

const LIST_BYTES_MAX = 10_000

function hex(text: string): Buffer {
  return Buffer.from(text.replaceAll(' ', ''), 'hex')
}

describe('the header reader', () => {
  test.each([
    [
      'as text (C.3)',
      [
        '8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d',
        '8286 84be 5808 6e6f 2d63 6163 6865',
        '8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65',
      ],
    ],
    [
      'Huffman-encoded (C.4)',
      [
        '8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff',
        '8286 84be 5886 a8eb 1064 9cbf',
        '8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf',
      ],
    ],
  ])('decodes three requests on one connection, %s', (_, blocks) => {
    const reader = new HeaderReader()
    const first: readonly Field[] = [
      [':method', 'GET'],
      [':scheme', 'http'],
      [':path', '/'],
      [':authority', 'www.example.com'],
    ]
    expect(blocks.map((block) => reader.read(hex(block), LIST_BYTES_MAX))).toEqual([
      first,
      [...first, ['cache-control', 'no-cache']],
      [
        [':method', 'GET'],
        [':scheme', 'https'],
        [':path', '/index.html'],
        [':authority', 'www.example.com'],
        ['custom-key', 'custom-value'],
      ],
    ])
  })

  test('returns the same fields for the same block, unless the table has changed', () => {
    const reader = new HeaderReader()
    reader.read(encodeWithIndexing([['a', '1']]), LIST_BYTES_MAX)
    const last = Buffer.of(FIRST_DYNAMIC_INDEX)
    expect([reader.read(last, LIST_BYTES_MAX), reader.read(last, LIST_BYTES_MAX)]).toEqual([
      [['a', '1']],
      [['a', '1']],
    ])
    reader.read(encodeWithIndexing([['b', '2']]), LIST_BYTES_MAX)
    expect(reader.read(last, LIST_BYTES_MAX)).toEqual([['b', '2']])
  })

  test('rejects a header list above the limit, but still updates the table', () => {
    const reader = new HeaderReader()
    expect(reader.read(encodeWithIndexing([['a', 'x'.repeat(200)]]), 100)).toBeUndefined()
    expect(reader.read(Buffer.of(FIRST_DYNAMIC_INDEX), 1000)).toEqual([['a', 'x'.repeat(200)]])
  })

  test.each([
    ['is larger than the table', encodeWithIndexing([['b', 'x'.repeat(4100)]])],
    // This shrinks the table to zero and grows it back to 4096 bytes.
    [
      'makes the table smaller for a moment',
      Buffer.concat([hex('20 3fe11f'), Buffer.of(STATUS_200)]),
    ],
  ])('empties the table after a block that %s', (_, block) => {
    const reader = new HeaderReader()
    reader.read(encodeWithIndexing([['a', '1']]), LIST_BYTES_MAX)
    reader.read(block, LIST_BYTES_MAX)
    expect(() => reader.read(Buffer.of(FIRST_DYNAMIC_INDEX), LIST_BYTES_MAX)).toThrow(Unpackable)
    reader.read(encodeWithIndexing([['c', '3']]), LIST_BYTES_MAX)
    expect(reader.read(Buffer.of(FIRST_DYNAMIC_INDEX), LIST_BYTES_MAX)).toEqual([['c', '3']])
  })

  test('refuses invalid input, and throws no other error', () => {
    const prng = new SeededPrng(7)
    for (let i = 0; i < 20_000; i++) {
      const bytes = Buffer.from(Array.from({ length: 1 + prng.next(30) }, () => prng.next(256)))
      const reader = new HeaderReader()
      try {
        reader.read(bytes, LIST_BYTES_MAX)
      } catch (error) {
        if (!(error instanceof Unpackable)) throw error
      }
    }
    for (const block of ['80', 'ff', '3fe2ff7f', '4001', '00 82ffff 00', 'ffffffffffff']) {
      expect(() => new HeaderReader().read(hex(block), LIST_BYTES_MAX)).toThrow(Unpackable)
    }
  })
})

test('encoded headers decode to the same fields, for strings of every length', () => {
  const reader = new HeaderReader()
  // The lengths surround each point at which the length prefix needs another byte.
  for (const length of [...Array(300).keys(), 5000, 16_510, 16_511, 16_512]) {
    const fields: readonly Field[] = [
      ['grpc-status', '14'],
      ['grpc-message', 'm'.repeat(length)],
    ]
    expect(reader.read(encodeLiterals(fields), 2 * LIST_BYTES_MAX)).toEqual(fields)
  }
  expect(reader.read(Buffer.of(STATUS_200), LIST_BYTES_MAX)).toEqual([[':status', '200']])
})

test('the same block twice puts its field into the table twice', () => {
  const reader = new HeaderReader()
  for (const value of ['1', '2', '2'])
    reader.read(encodeWithIndexing([['a', value]]), LIST_BYTES_MAX)
  const fields = reader.read(
    Buffer.of(FIRST_DYNAMIC_INDEX, FIRST_DYNAMIC_INDEX + 1, FIRST_DYNAMIC_INDEX + 2),
    LIST_BYTES_MAX,
  )
  expect(fields?.map(([, value]) => value)).toEqual(['2', '2', '1'])
})
