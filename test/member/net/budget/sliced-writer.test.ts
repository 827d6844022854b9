// Responses that are sent in slices have the same bytes as whole ones, and count against the budget
// until they are sent.

import { PassThrough, Writable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import {
  SLICE_BYTES,
  SlicedWriter,
  slicesOfTexts,
} from '../../../../member/src/net/budget/sliced-writer.ts'
import { fromJson, toJson } from '../../../../member/src/server/client-url/json-messages.ts'
import { resultLine } from '../../../../member/src/server/client-url/json-pieces.ts'
import { routeOf } from '../../../../member/src/server/client-url/json-routes.ts'
import { entryJson } from '../../../../member/src/server/rest/key-json.ts'

test('a stream is given one slice at a time, in order, and the rest is charged', async () => {
  const [stream, budget] = [new PassThrough(), new ByteBudget()]
  const writer = new SlicedWriter(stream, budget.accountOf(new PassThrough()))
  stream.on('drain', () => writer.drained())
  const long = 'a'.repeat(5 * SLICE_BYTES)
  writer.write(long)
  writer.write('b')
  writer.end('c')
  writer.write('late')
  budget.measure()
  expect(stream.writableLength).toBeLessThanOrEqual(SLICE_BYTES)
  expect(budget.responseBytes).toBeGreaterThan(long.length)
  expect(await text(stream)).toBe(`${long}bc`)
  budget.measure()
  expect(budget.responseBytes).toBe(0)
})

test('an entry is split neither within a character nor within a base64 group', () => {
  const [key, value] = [Buffer.alloc(20_000, 0xff), '😀\u0001"é\ufeff'.repeat(20_000)]
  const numbers = { createRevision: 1, modRevision: 2, version: 3 }
  const slices = slicesOfTexts(entryJson({ key, value: Buffer.from(value), lease: '', ...numbers }))
  const whole = JSON.stringify({ keyBase64: key.toString('base64'), value, ...numbers })
  expect(Buffer.concat([...slices]).toString()).toBe(whole)
})

test('a watch message that is encoded field by field has the same JSON', () => {
  const { response } = routeOf({ method: 'POST', path: '/v3/watch' })!
  const kv = { key: 'YQ==', mod_revision: '2' }
  const events = [{ kv }, { type: 'DELETE', kv, prev_kv: kv }]
  const fields = { header: { revision: '2' }, watch_id: '7', fragment: true, events }
  const message = fromJson(response, JSON.stringify(fields))
  const line = [...resultLine(response, message)].join('')
  expect(line).toBe(`{"result":${toJson(response, message)}}\n`)
})

test('the event loop keeps running while a client reads a large response as fast as it is encoded (X12)', async () => {
  let count = 0
  const stream = new Writable({ write: (_chunk, _encoding, done) => done() })
  const writer = new SlicedWriter(stream, undefined)
  stream.on('drain', () => writer.drained())
  function* slices(): Generator<Uint8Array> {
    for (; count < 100; count++) yield new Uint8Array(SLICE_BYTES)
  }
  const atFirstTurn = new Promise<number>((resolve) => setImmediate(() => resolve(count)))
  writer.writeSlices(slices(), 0)
  writer.end()
  await new Promise((resolve) => stream.once('finish', resolve))
  expect(await atFirstTurn).toBeLessThan(10)
  expect(count).toBe(100)
})
