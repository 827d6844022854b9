// Checks what the clients get from a stream of server-sent events, and the bound on its buffer.

import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { eventsOf } from '../../../../member/src/client/rest-client/events.ts'

function parse(text: string, chunkBytes: number) {
  const bytes = Buffer.from(text)
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, index) =>
    bytes.subarray(index * chunkBytes, (index + 1) * chunkBytes),
  )
  return Array.fromAsync(eventsOf(Readable.from(chunks), 64))
}

test.each<[string, string, readonly object[]]>([
  ['an event', 'event: a\ndata: é€\n\n', [{ event: 'a', data: 'é€' }]],
  ['CR LF', 'event: a\r\ndata: b\r\n\r\n', [{ event: 'a', data: 'b' }]],
  ['data of several lines', 'data: a\ndata: b\n\n', [{ data: 'a\nb' }]],
  ['an event without data', 'event: a\n\n', []],
  ['an unfinished event', 'id: 7\ndata: a\n', []],
  ['a heartbeat among unknown fields', 'retry: 10\nnew: 1\n\n: heartbeat\n\n', [{}]],
  [
    'a watch',
    'id: 6\n\ndata: a\n\nid: 7\ndata: b\n\n',
    [{ id: '6' }, { data: 'a' }, { id: '7', data: 'b' }],
  ],
])('%s is parsed the same however it is split into chunks', async (_what, text, events) => {
  for (const chunkBytes of [1, 5, 100]) expect(await parse(text, chunkBytes)).toEqual(events)
})

test.each(['data: a', 'data: a\n', 'data: a\n:\n', 'x'])('endless %j is refused', async (text) => {
  await expect(parse(text.repeat(100), 5)).rejects.toMatchObject({ kind: 'tooLarge' })
})

test('the bound applies to each event, not to the stream', async () => {
  expect(await parse('data: a\n\n'.repeat(100), 5)).toHaveLength(100)
})
