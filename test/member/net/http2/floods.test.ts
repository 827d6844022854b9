// Tests how our HTTP/2 server handles cheap frames that are costly to process (X4), and that a
// merely busy client triggers none of these defences.

import { Buffer } from 'node:buffer'
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { encodeLiterals } from '../../../../member/src/net/http2/hpack.ts'
import {
  ACK,
  DATA,
  END_HEADERS,
  END_STREAM,
  frame,
  GOAWAY,
  HEADERS,
  PING,
  REQUEST,
  RESET,
  setting,
  SETTINGS,
  uint32,
  WINDOW_UPDATE,
} from '../../../support/http2-frames.ts'
import { endings, FRAME_SIZE, ofType, open, serve, STATUS, STREAM_WINDOW } from './served.ts'

const cancelled = (id: number) => [open(id), frame(RESET, 0, id, uint32(8))]

function many(count: number, one: (index: number) => readonly Buffer[]): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, index) => one(index)).flat())
}

test.each<[string, (stream: number) => readonly Buffer[]]>([
  ['window updates', () => [frame(WINDOW_UPDATE, 0, 0, uint32(1))]],
  ['unsolicited PING acks', () => [frame(PING, ACK, 0, Buffer.alloc(8))]],
  ['unsolicited SETTINGS acks', () => [frame(SETTINGS, ACK, 0)]],
  ['GOAWAY frames', () => [frame(GOAWAY, 0, 0, Buffer.alloc(8))]],
  ['resets of a closed stream', () => [frame(RESET, 0, 1, uint32(8))]],
  ['empty ends of a closed stream', () => [frame(DATA, END_STREAM, 1)]],
  ['settings between data', () => [setting(STREAM_WINDOW, 1), frame(DATA, 0, 3, Buffer.of(1))]],
  ['streams that make us reset them', (id) => [open(id), frame(WINDOW_UPDATE, 0, id, uint32(0))]],
])('a flood of %s ends the connection (X4)', async (_, next) => {
  const { client } = await serve()
  await client.exchange(open(1), frame(RESET, 0, 1, uint32(8)), open(3))
  const said = await client.exchange(many(1500, (index) => next(5 + 2 * index)))
  expect(endings(said).at(-1)).toBe('end:11')
})

test('a small block that decompresses to megabytes of headers is refused, and the table stays in sync (X4)', async () => {
  const { client, opened } = await serve()
  const remembered = Buffer.from(encodeLiterals([['x', 'y'.repeat(4000)]])).fill(0x40, 0, 1)
  const FIRST_REMEMBERED = 0x80 + 62
  const bomb = Buffer.concat([REQUEST, remembered, Buffer.alloc(12_000, FIRST_REMEMBERED)])
  const modest = Buffer.concat([REQUEST, Buffer.of(FIRST_REMEMBERED)])
  const said = await client.exchange(
    frame(HEADERS, END_HEADERS, 1, bomb),
    frame(HEADERS, END_HEADERS, 3, modest),
  )
  expect(endings(said)).toEqual(['1:11'])
  expect(opened.map(({ fields }) => fields.at(-1)![1].length)).toEqual([4000])
})

test('a client that never reads its header-only responses is disconnected (X4)', async () => {
  const { client, opened } = await serve()
  const long = encodeLiterals([
    [':status', '404'],
    ['why', 'x'.repeat(100_000)],
  ])
  for (let id = 1; id < 400 && !client.server.writableEnded; id += 2) {
    client.socket.write(open(id, END_STREAM))
    await setImmediate()
    opened.at(-1)?.stream.headers(long, true)
  }
  expect(client.server.writableEnded).toBe(true)
  expect(client.server.writableLength).toBeLessThan(9_000_000)
})

test('a client that accepts huge frames may ping while one response fills its socket', async () => {
  const { client, opened } = await serve()
  const large = 2 ** 30
  await client.exchange(
    setting(STREAM_WINDOW, large),
    setting(FRAME_SIZE, 4 * 2 ** 20),
    frame(WINDOW_UPDATE, 0, 0, uint32(large)),
    open(1),
  )
  opened[0]!.stream.send(Buffer.alloc(5_000_000))
  await setImmediate()
  client.socket.write(frame(PING, 0, 0, Buffer.alloc(8)))
  await setImmediate()
  await setImmediate()
  expect(client.server.writableEnded).toBe(false)
})

test('a large response takes turns with the others for the connection window', async () => {
  const { client, opened } = await serve()
  await client.exchange(setting(STREAM_WINDOW, 2 ** 30), open(1), open(3))
  opened[0]!.stream.send(Buffer.alloc(1_000_000))
  opened[1]!.stream.send(Buffer.alloc(10))
  await client.exchange()
  const grow = frame(WINDOW_UPDATE, 0, 0, uint32(1000))
  const sent = ofType(DATA, await client.exchange(grow, grow))
  expect(sent.map(({ stream }) => stream)).toEqual([1, 3, 1])
})

test('a busy client may cancel as many calls as it completes, and acknowledge every frame', async () => {
  const { client, opened } = await serve()
  for (let first = 1; first < 8000; first += 1000) {
    const calls = many(250, (i) => [
      ...cancelled(first + 4 * i),
      open(first + 4 * i + 2, END_STREAM),
    ])
    expect(endings(await client.exchange(calls))).toEqual([])
    for (const { stream } of opened.splice(0)) stream.headers(STATUS, true)
    const updates = many(500, () => [frame(WINDOW_UPDATE, 0, 0, uint32(1))])
    expect(endings(await client.exchange(updates))).toEqual([])
  }
})

test('streams whose response has begun may be cancelled in bulk repeatedly, others only once', async () => {
  const { client, opened } = await serve()
  const round = async (first: number, { isAnswered = false } = {}) => {
    await client.exchange(many(1500, (i) => [open(first + 2 * i)]))
    for (const { stream } of opened.splice(0)) if (isAnswered) stream.headers(STATUS, false)
    return endings(
      await client.exchange(many(1500, (i) => [frame(RESET, 0, first + 2 * i, uint32(8))])),
    )
  }
  expect(await round(1, { isAnswered: true })).toEqual([])
  expect(await round(3001, { isAnswered: true })).toEqual([])
  expect(await round(6001)).toEqual([])
  expect(await round(9001)).toEqual(['end:11'])
})
