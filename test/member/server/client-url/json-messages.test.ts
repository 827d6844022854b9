// Tests protobuf's JSON mapping in both directions. Invalid input is refused with the name of the
// field.

import { describe, expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { fromJson, toJson } from '../../../../member/src/server/client-url/json-messages.ts'
import { JsonStream } from '../../../../member/src/server/client-url/json-stream.ts'
import { MESSAGES } from '../../../../member/src/wire/json-schema.gen.ts'
import {
  decodePutRequest,
  decodeTxnRequest,
  encodeRangeResponse,
  newRangeResponse,
} from '../../../../member/src/wire/kv.gen.ts'
import { decodeLeaseGrantRequest } from '../../../../member/src/wire/lease.gen.ts'
import { isMalformed } from '../../../../member/src/wire/reader.ts'
import { randomMessage } from '../../../support/random-message.ts'

const PUT = 'etcdserverpb.PutRequest'
const GRANT = 'etcdserverpb.LeaseGrantRequest'

test('zero values are omitted, 64-bit numbers are strings, and bytes are base64', () => {
  const kv = { key: Buffer.from('foo'), value: Buffer.alloc(0), lease: -1n }
  const kvs = [{ ...kv, createRevision: 2, modRevision: 2, version: 1 }]
  const bytes = encodeRangeResponse(newRangeResponse({ kvs, count: 1 }))
  expect(toJson('etcdserverpb.RangeResponse', bytes)).toBe(
    '{"kvs":[{"key":"Zm9v","create_revision":"2","mod_revision":"2","version":"1","lease":"-1"}],"count":"1"}',
  )
  expect(toJson('etcdserverpb.RangeResponse', new Uint8Array(0))).toBe('{}')
})

test('a million newlines before an invalid base64 digit are refused without catastrophic backtracking', () => {
  expect(() => fromJson(PUT, JSON.stringify({ key: `${'\n'.repeat(1e6)}!` }))).toThrow('key')
})

describe('JSON input', () => {
  test.each([
    ['etcd names', '{"key":"Zm9v","prev_kv":true}'],
    ['camel case', '{"key":"Zm9v","prevKv":true}'],
    ['base64 without its end', '{"key":"Zm9v","prevKv":true,"value":null}'],
    ['base64 in lines', '{"key":"Zm\\r\\n9v\\n","prevKv":true}'],
    ['unknown fields', '{"key":"Zm9v","prevKv":true,"other":{"a":[1]}}'],
    ['a byte-order mark and spaces', '\uFEFF {"key" : "Zm9v", "prevKv": true } '],
  ])('may have %s', (_, text) => {
    const put = decodePutRequest(fromJson(PUT, text))
    expect(put).toMatchObject({ key: new Uint8Array(Buffer.from('foo')), prevKv: true })
  })

  test('may have 64-bit integers as numbers, and loses none of their digits', () => {
    // These are the first integer that a JavaScript number cannot represent, and one of maximum
    // length.
    for (const id of [2n ** 53n + 1n, 7587848390295162372n]) {
      for (const text of [`${id}`, `"${id}"`]) {
        const grant = decodeLeaseGrantRequest(fromJson(GRANT, `{"ID":${text},"TTL":60}`))
        expect(grant).toEqual({ ID: id, TTL: 60n })
      }
    }
  })

  test('may have enums by name or by number, and a oneof whose value is zero', () => {
    const [byName, byNumber] = ['"GREATER"', '1'].map((result) =>
      decodeTxnRequest(
        fromJson(
          'etcdserverpb.TxnRequest',
          `{"compare":[{"target":"CREATE","result":${result},"create_revision":"0"}]}`,
        ),
      ),
    )
    expect(byName).toEqual(byNumber)
    expect(byName!.compare[0]!.targetUnion).toEqual({ type: 'createRevision', value: 0n })
  })
})

test.each([
  [PUT, '{"key":"not base64!"}', 'key is not text in base64'],
  [PUT, '{"key":5}', 'key is not text in base64'],
  [PUT, '{"key":"Z"}', 'key is not text in base64'],
  [PUT, '{"key":"Zm9v="}', 'key is not text in base64'],
  [PUT, '{"key":"/-8="}', 'key is not text in base64'],
  [PUT, '{"prev_kv":true,"prevKv":true}', 'prevKv conflicts with another field: set only one'],
  [PUT, '{"value":"","key":"YQ==","value":"Yg=="}', 'a field appears twice'],
  [PUT, '{"key":"YQ==","other":[{"a:\\\\\\"":":"},{"b":{"c":1,"c":1}}]}', 'a field appears twice'],
  [
    'etcdserverpb.TxnRequest',
    '{"success":[{"requestPut":{},"requestRange":{}}]}',
    'success.requestRange conflicts with another field: set only one',
  ],
  [PUT, '{"lease":1.5}', 'lease is not a whole number of 64 bits'],
  [PUT, '{"lease":"9223372036854775808"}', 'lease is not a whole number of 64 bits'],
  [PUT, '{"prev_kv":"yes"}', 'prev_kv is not true or false'],
  [PUT, '[]', 'the request is not a JSON object'],
  [PUT, '{"key": a}', 'the request is not JSON: line 1 has a where a value is expected'],
  [PUT, '{“key”: “"”}', 'key is not text in base64'],
  [PUT, '{\0"\0k\0', 'the request is not in UTF-8: save it as that'],
  ['etcdserverpb.TxnRequest', '{"compare":{}}', 'compare is not a JSON array'],
  ['etcdserverpb.TxnRequest', '{"compare":[5]}', 'compare is not a JSON object'],
  [
    'etcdserverpb.TxnRequest',
    '{"compare":[{"result":"MORE"}]}',
    'compare.result is not one of EQUAL, GREATER, LESS, NOT_EQUAL',
  ],
])('%s %s is refused: %s', (type, text, message) => {
  expect(() => fromJson(type, text)).toThrow(message)
})

test('a trailing comma after the last field is accepted', () => {
  const whole = fromJson(PUT, '{"key":"YQ==","value":"Yg=="}')
  expect(fromJson(PUT, '{"key":"YQ==","value":"Yg==",}')).toEqual(whole)
})

test('long invalid JSON is refused without a character-by-character scan', () => {
  const text = `{${'"a":1,'.repeat(20_000)}}`
  expect(() => fromJson(PUT, text)).toThrow(/^the request is not JSON$/)
})

function deep(levels: number): string {
  return `${'{"success":[{"request_txn":'.repeat(levels)}{}${'}]}'.repeat(levels)}`
}

test('excessive nesting is refused', () => {
  expect(() => fromJson('etcdserverpb.TxnRequest', deep(1000))).toThrow('nested too deep')
  expect(() => fromJson('etcdserverpb.TxnRequest', deep(100_000))).toThrow('nested too deep')
})

test('the JSON of any message round-trips, and corrupted JSON is parsed or refused (random)', () => {
  const prng = new SeededPrng(7)
  const types = Object.keys(MESSAGES)
  let refused = 0
  for (let round = 0; round < 3000; round++) {
    const type = types[prng.next(types.length)]!
    const text = JSON.stringify(randomMessage(prng, type, 3))
    const bytes = fromJson(type, text)
    const again = toJson(type, bytes)
    expect(toJson(type, fromJson(type, again))).toBe(again)
    const at = prng.next(text.length)
    const damaged = text.slice(0, at) + '{}[]",:0n'[prng.next(9)] + text.slice(at + prng.next(3))
    try {
      fromJson(type, damaged)
    } catch (error) {
      if (!isMalformed(error)) throw error
      refused++
    }
  }
  expect(refused).toBeGreaterThan(1000)
})

describe('a body is split into its objects', () => {
  const text = ' {"a":"}{\\"}"}\n{"b":[{},{"c":1}]}{} '

  test('however it arrives', () => {
    for (const size of [1, 2, 3, 7, 100]) {
      const stream = new JsonStream(1000)
      const objects: string[] = []
      for (let at = 0; at < text.length; at += size) {
        objects.push(...stream.push(Buffer.from(text.slice(at, at + size))))
      }
      expect(objects).toEqual(['{"a":"}{\\"}"}', '{"b":[{},{"c":1}]}', '{}'])
      expect(stream.isWithin).toBe(false)
    }
  })

  test('with non-objects left for the parser to refuse, and a bounded buffer', () => {
    const stream = new JsonStream(10)
    expect(stream.push(Buffer.from('}null'))).toEqual(['}'])
    expect(stream.rest()).toBe('null')
    expect(stream.push(Buffer.from('{"a":"'.padEnd(20)))).toEqual([])
    expect(stream.isTooLong).toBe(true)
  })
})
