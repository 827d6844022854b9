// Tests frames on closed streams. A client's mistake gets an error, but frames that were already in
// flight are ignored (RFC 9113 §5.1).

import { Buffer } from 'node:buffer'
import { expect, test } from 'vitest'
import {
  DATA,
  END_HEADERS,
  END_STREAM,
  frame,
  HEADERS,
  RESET,
  uint32,
} from '../../../support/http2-frames.ts'
import { endings, open, serve, STATUS, TRAILERS } from './served.ts'

const data = (id: number) => frame(DATA, 0, id, Buffer.of(1))
const trailers = (id: number) => frame(HEADERS, END_HEADERS | END_STREAM, id, TRAILERS)
const cancel = frame(RESET, 0, 1, uint32(8))

test.each<[string, Buffer, readonly string[]]>([
  ['data', data(1), ['1:5']],
  ['headers', open(1), ['end:5']],
])('%s after a completed request and response are refused', async (_, late, expected) => {
  const { client, opened } = await serve()
  await client.exchange(open(1, END_STREAM))
  opened[0]!.stream.headers(STATUS, true)
  await client.exchange()
  expect(endings(await client.exchange(late))).toEqual(expected)
  expect(opened).toHaveLength(1)
})

test('data after a reset by the client is refused once (§6.1)', async () => {
  const { client } = await serve()
  const said = await client.exchange(Buffer.concat([open(1), cancel, data(1), data(1)]))
  expect(endings(said)).toEqual(['1:5'])
})

test('frames in flight when the server ends a stream are ignored, however many streams it has ended since', async () => {
  const { client, opened } = await serve()
  const ids = Array.from({ length: 1500 }, (_, i) => 2 * i + 1)
  await client.exchange(Buffer.concat(ids.map((id) => open(id))))
  for (const { stream } of opened) stream.headers(STATUS, true)
  expect(endings(await client.exchange())).toHaveLength(ids.length)
  const late = ids.flatMap((id) => [data(id), trailers(id)])
  expect(endings(await client.exchange(Buffer.concat(late)))).toEqual([])
})
