// Tests streams and their connection frame by frame: windows, the end of a response, and that the
// same limits apply to long-lived and new clients.

import { Buffer } from 'node:buffer'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import type { ServerConnection } from '../../../../member/src/net/http2/connection.ts'
import { type Field, HeaderReader, encodeLiterals } from '../../../../member/src/net/http2/hpack.ts'
import {
  ACK,
  CONTINUATION,
  DATA,
  END_HEADERS,
  END_STREAM,
  frame,
  type FrameClient,
  GOAWAY,
  HEADERS,
  PADDED,
  PING,
  PRIORITY,
  REQUEST,
  RESET,
  setting,
  SETTINGS,
  uint32,
  WINDOW_UPDATE,
  WITH_PRIORITY,
} from '../../../support/http2-frames.ts'
import {
  dataBytes,
  endings,
  FRAME_SIZE,
  LIMITS,
  ofType,
  open,
  type Opened,
  serve,
  STATUS,
  STREAM_WINDOW,
  sum,
  TRAILERS,
} from './served.ts'

describe('a response', () => {
  test('is sent as far as the stream window allows, and its handler is notified when all is sent', async () => {
    const { client, opened } = await serve()
    await client.exchange(setting(STREAM_WINDOW, 10), open(1, END_STREAM))
    const { stream, events } = opened[0]!
    stream.headers(STATUS, false)
    expect(stream.send(Buffer.alloc(100))).toBe(false)
    const grow = (bytes: number) => client.exchange(frame(WINDOW_UPDATE, 0, 1, uint32(bytes)))
    expect(dataBytes(await client.exchange())).toEqual([10])
    expect(dataBytes(await grow(30))).toEqual([30])
    // A setting also applies to open streams, and can make a window negative.
    expect(dataBytes(await client.exchange(setting(STREAM_WINDOW, 50)))).toEqual([40])
    expect(dataBytes(await client.exchange(setting(STREAM_WINDOW, 0)))).toEqual([])
    expect(dataBytes(await grow(50))).toEqual([])
    stream.end(TRAILERS)
    expect(await client.exchange()).toEqual([])
    expect(events).toEqual(['<end>'])
    const last = await grow(20)
    expect(last.map(({ type, flags }) => [type, flags])).toEqual([
      [DATA, 0],
      [HEADERS, END_HEADERS | END_STREAM],
    ])
    expect(events).toEqual(['<end>', '<closed>'])
  })

  test('shares the connection window with the others, and continues when it grows', async () => {
    const { client, opened } = await serve()
    await client.exchange(setting(STREAM_WINDOW, 1_000_000), open(1), open(3))
    for (const { stream } of opened) {
      stream.headers(STATUS, false)
      stream.send(Buffer.alloc(50_000))
    }
    expect(sum(await client.exchange())).toBe(65_535)
    expect(opened[1]!.events).toEqual([])
    expect(sum(await client.exchange(frame(WINDOW_UPDATE, 0, 0, uint32(50_000))))).toBe(34_465)
    expect(opened[1]!.events).toEqual(['<drained>'])
  })

  test('waits while the socket is full, and its handler is notified when it drains', async () => {
    const { client, opened } = await serve()
    const large = uint32(2 ** 30)
    await client.exchange(
      setting(STREAM_WINDOW, 2 ** 30),
      frame(WINDOW_UPDATE, 0, 0, large),
      open(1),
    )
    const { stream, events } = opened[0]!
    stream.headers(STATUS, false)
    stream.send(Buffer.alloc(1_000_000))
    await Promise.resolve()
    expect(stream.send(Buffer.alloc(1))).toBe(false)
    expect(events).toEqual([])
    while (!events.includes('<drained>')) await client.exchange()
    expect(stream.send(Buffer.alloc(1))).toBe(true)
  })

  test('may be larger than all others together, and take its time, while its client pings', async () => {
    const { client, opened, ends } = await serve()
    const large = uint32(2 ** 30)
    await client.exchange(
      setting(STREAM_WINDOW, 2 ** 30),
      frame(WINDOW_UPDATE, 0, 0, large),
      open(1),
    )
    const { stream } = opened[0]!
    stream.headers(STATUS, false)
    stream.send(Buffer.alloc(5_000_000))
    stream.end(TRAILERS)
    for (let i = 0; i < 5; i++) {
      client.socket.write(frame(PING, 0, 0, Buffer.alloc(8)))
      await setImmediate()
      expect(client.server.writableLength).toBeLessThan(500_000)
    }
    let bytes = 0
    while (!opened[0]!.events.includes('<closed>')) {
      for (const length of dataBytes(await client.exchange())) bytes += length
    }
    expect([bytes, ends()]).toEqual([5_000_000, 0])
  })

  test("is split into frames of the client's maximum size, including its trailers", async () => {
    const { client, opened } = await serve()
    await client.exchange(setting(STREAM_WINDOW, 1_000_000), open(1, END_STREAM), open(3))
    for (const { stream } of opened) stream.headers(STATUS, false)
    opened[0]!.stream.send(Buffer.alloc(20_000))
    expect(dataBytes(await client.exchange())).toEqual([16_384, 3616])
    await client.exchange(setting(FRAME_SIZE, 20_000))
    opened[1]!.stream.send(Buffer.alloc(20_001))
    expect(dataBytes(await client.exchange())).toEqual([20_000, 1])
    const fields: readonly Field[] = [['grpc-message', 'm'.repeat(45_000)]]
    opened[0]!.stream.end(encodeLiterals(fields))
    const last = await client.exchange()
    expect(last.map(({ type, flags, payload }) => [type, flags, payload.length <= 20_000])).toEqual(
      [
        [HEADERS, END_STREAM, true],
        [CONTINUATION, 0, true],
        [CONTINUATION, END_HEADERS, true],
      ],
    )
    const block = Buffer.concat(last.map(({ payload }) => payload))
    expect(new HeaderReader().read(block, 100_000)).toEqual(fields)
  })

  test('that ends before its request lets the client stop sending', async () => {
    const { client, opened } = await serve()
    await client.exchange(open(1))
    opened[0]!.stream.headers(Buffer.concat([STATUS, TRAILERS]), true)
    expect(endings(await client.exchange())).toEqual(['1:0'])
    // Data in flight still counts against the window, and is credited back.
    let credit = 0
    for (let i = 0; i < 50; i++) {
      const said = await client.exchange(frame(DATA, 0, 1, Buffer.alloc(10_000)))
      for (const { stream, payload } of ofType(WINDOW_UPDATE, said)) {
        expect(stream).toBe(0)
        credit += payload.readUInt32BE(0)
      }
    }
    expect(credit).toBeGreaterThanOrEqual(500_000 - LIMITS.windowBytes / 2)
    expect(opened[0]!.events).toEqual(['<closed>'])
  })
})

describe('a request', () => {
  test('may arrive in fragments with padding and a priority, which its handler does not see', async () => {
    const { client, opened } = await serve()
    const fields: readonly Field[] = [
      [':method', 'POST'],
      [':scheme', 'http'],
      [':path', '/'],
      ['x', 'y'.repeat(300)],
    ]
    const block = encodeLiterals(fields)
    const first = Buffer.concat([Buffer.of(3), Buffer.alloc(5, 9), block.subarray(0, 4), uint32(0)])
    await client.exchange(
      frame(HEADERS, PADDED | WITH_PRIORITY, 1, first.subarray(0, -1)),
      frame(CONTINUATION, 0, 1, block.subarray(4, 100)),
      frame(CONTINUATION, END_HEADERS, 1, block.subarray(100)),
      frame(DATA, PADDED, 1, Buffer.from('\x02ab\0\0', 'latin1')),
      // Trailers end the request.
      frame(HEADERS, END_HEADERS | END_STREAM, 1, encodeLiterals([['late', 'x']])),
    )
    expect(opened.map((one) => [one.fields, one.events])).toEqual([[fields, ['ab', '<end>']]])
  })

  test.each<[string, readonly Buffer[], readonly string[]]>([
    [
      'more data than its window takes',
      [open(1), frame(DATA, 0, 1, Buffer.alloc(10_001))],
      ['1:3'],
    ],
    ['data behind its end', [open(1, END_STREAM), frame(DATA, 0, 1, Buffer.of(1))], ['1:5']],
    [
      'data behind the fields at its end',
      [
        open(1),
        frame(HEADERS, END_HEADERS | END_STREAM, 1, TRAILERS),
        frame(DATA, 0, 1, Buffer.of(1)),
      ],
      ['1:5'],
    ],
    ['a second head that is not its end', [open(1), open(1)], ['1:1']],
    ['the number of an earlier one', [open(3), open(1)], ['end:1']],
    ['a window that grows by nothing', [open(1), frame(WINDOW_UPDATE, 0, 1, uint32(0))], ['1:1']],
    [
      'a window that grows beyond its end',
      [open(1), frame(WINDOW_UPDATE, 0, 1, uint32(2 ** 31 - 1))],
      ['1:3'],
    ],
    ['an even number', [open(2)], ['end:1']],
    ['more padding than there is', [open(1), frame(DATA, PADDED, 1, Buffer.of(1))], ['end:1']],
  ])('with %s does not affect other requests', async (_, frames, expected) => {
    const { client, opened, ends } = await serve({ streamWindowBytes: 10_000 })
    expect(endings(await client.exchange(...frames))).toEqual(expected)
    if (ends() > 0) return
    await client.exchange(open(5), frame(DATA, END_STREAM, 5, Buffer.from('a')))
    expect(opened.at(-1)!.events).toEqual(['a', '<end>'])
  })
})

describe('a malformed request reaches no handler', () => {
  const HEAD: readonly Field[] = [
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', '/'],
  ]

  test.each<[string, readonly Field[]]>([
    ['without a path', HEAD.slice(0, 2)],
    ['with two paths', [...HEAD, [':path', '/other']]],
    ['with a response status', [...HEAD, [':status', '200']]],
    ['with a pseudo-header behind others', [...HEAD, ['x', 'y'], [':authority', 'a']]],
    ['with a capital in a name', [...HEAD, ['Token', 'y']]],
    ['with a line break in a value', [...HEAD, ['x', 'y\r\nz: 1']]],
    ['with a field of HTTP/1.1', [...HEAD, ['transfer-encoding', 'chunked']]],
    ['with a length that is no number', [...HEAD, ['content-length', '-1']]],
  ])('%s', async (_, fields) => {
    const { client, opened } = await serve()
    const said = await client.exchange(
      frame(HEADERS, END_HEADERS, 1, encodeLiterals(fields)),
      open(3),
    )
    expect([endings(said), opened.map(({ stream }) => stream.id)]).toEqual([['1:1'], [3]])
  })

  test.each([2, 4])('with 3 bytes and a content-length of %i', async (length) => {
    const { client, opened } = await serve()
    const head = encodeLiterals([...HEAD, ['content-length', String(length)]])
    const said = await client.exchange(
      frame(HEADERS, END_HEADERS, 1, head),
      frame(DATA, END_STREAM, 1, Buffer.from('abc')),
    )
    expect([endings(said), opened[0]!.events]).toEqual([['1:1'], ['<closed>']])
  })
})

describe('on a long-lived connection', () => {
  test('resets and no-op frames count against a client only in bursts', async () => {
    const { client, connection } = await serve()
    let id = 1
    const cancelled = () => [open(id), frame(RESET, 0, (id += 2) - 2, uint32(8))]
    const priority = frame(PRIORITY, 0, 1, Buffer.alloc(5))
    for (let round = 0; round < 4; round++) {
      const resets = Array.from({ length: 400 }, cancelled).flat()
      const nothings = Array.from({ length: 400 }, () => priority)
      expect(endings(await client.exchange(Buffer.concat([...resets, ...nothings])))).toEqual([])
      connection.check()
    }
    // A DATA frame also resets the count.
    await client.exchange(open((id += 2)))
    for (let round = 0; round < 4; round++) {
      const nothings = Array.from({ length: 400 }, () => priority)
      const data = frame(DATA, 0, id, Buffer.of(1))
      expect(endings(await client.exchange(Buffer.concat([...nothings, data])))).toEqual([])
    }
    id += 2
    // The stream that is still open allows one more.
    const resets = Array.from({ length: 1002 }, cancelled).flat()
    expect(endings(await client.exchange(Buffer.concat(resets)))).toEqual(['end:11'])
  })

  test('cancelled responses take no memory from later ones', async () => {
    const { client, opened } = await serve()
    await client.exchange(setting(STREAM_WINDOW, 0))
    const answer = async (id: number) => {
      await client.exchange(open(id))
      const { stream } = opened.at(-1)!
      stream.headers(STATUS, false)
      stream.send(Buffer.alloc(600))
      return endings(await client.exchange())
    }
    for (let id = 1; id < 20; id += 2) {
      expect(await answer(id)).toEqual([])
      await client.exchange(frame(RESET, 0, id, uint32(8)))
    }
    await answer(21)
    const holding = opened.filter(({ stream }) => stream.heldBytes > 0)
    expect(holding.map(({ stream }) => stream.id)).toEqual([21])
  })

  test('pings and settings are acknowledged, but acknowledgements are not', async () => {
    const { client } = await serve()
    const payload = Buffer.from('raftbase')
    const said = await client.exchange(
      frame(PING, 0, 0, payload),
      frame(PING, ACK, 0, payload),
      frame(SETTINGS, 0, 0),
      frame(SETTINGS, ACK, 0),
    )
    expect(said.map((one) => [one.type, one.flags, one.payload.toString()])).toEqual([
      [PING, ACK, 'raftbase'],
      [SETTINGS, ACK, ''],
    ])
  })

  test.each<[string, (client: FrameClient, opened: readonly Opened[]) => void]>([
    [
      'pings',
      ({ socket }) => {
        const ping = frame(PING, 0, 0, REQUEST.subarray(0, 8))
        socket.write(Buffer.concat(Array.from({ length: 2000 }, () => ping)))
      },
    ],
  ])(
    'a client that only %s and never reads is disconnected before the responses use much memory',
    async (_, act) => {
      const { client, connection, opened, ends } = await serve()
      await client.exchange(
        setting(STREAM_WINDOW, 2 ** 31 - 1),
        frame(WINDOW_UPDATE, 0, 0, uint32(2 ** 30)),
      )
      for (let i = 0; i < 100 && !client.server.writableEnded; i++) {
        act(client, opened)
        await setImmediate()
      }
      expect(client.server.writableEnded).toBe(true)
      expect(client.server.writableLength).toBeLessThan(2_000_000)
      // The client gets a moment to read the last responses.
      connection.check()
      await setImmediate()
      expect([client.server.destroyed, ends()]).toEqual([false, 0])
      connection.check()
      await setImmediate()
      expect([client.server.destroyed, ends()]).toEqual([true, 1])
    },
  )
})

describe('at the end', () => {
  test.each<[string, (connection: ServerConnection) => readonly Buffer[]]>([
    [
      'the server closes',
      (connection) => {
        connection.close()
        return []
      },
    ],
    ['its client sends GOAWAY', () => [frame(GOAWAY, 0, 0, Buffer.alloc(8))]],
  ])(
    '%s: open streams finish, new ones are refused, and then the connection closes',
    async (_, closing) => {
      const { client, connection, opened, ends } = await serve()
      await client.exchange(open(1))
      expect(endings(await client.exchange(...closing(connection)))).toEqual(['end:0'])
      expect(endings(await client.exchange(open(3)))).toEqual(['3:7'])
      expect([opened.length, ends()]).toEqual([1, 0])
      await client.exchange(frame(DATA, END_STREAM, 1, Buffer.from('a')))
      opened[0]!.stream.headers(Buffer.concat([STATUS, TRAILERS]), true)
      const last = await client.exchange()
      expect(last.map(({ type, stream }) => [type, stream])).toEqual([[HEADERS, 1]])
      expect([opened[0]!.events, ends()]).toEqual([['a', '<end>', '<closed>'], 1])
    },
  )

  test.each<[string, (client: FrameClient) => void]>([
    ['goes away', ({ socket }) => void socket.end()],
    ['is cut off', ({ server }) => void server.destroy()],
    ['breaks the rules', ({ socket }) => void socket.write(frame(DATA, 0, 0))],
  ])(
    'a client that %s leaves nothing behind, and each handler is notified once',
    async (_, leave) => {
      const { client, opened, ends } = await serve()
      await client.exchange(setting(STREAM_WINDOW, 0), open(1), open(3, END_STREAM), open(5))
      opened[0]!.stream.send(Buffer.alloc(100))
      opened[2]!.stream.headers(STATUS, true)
      leave(client)
      await client.exchange().catch(() => undefined)
      expect(opened.map(({ events }) => events)).toEqual([
        ['<closed>'],
        ['<end>', '<closed>'],
        ['<closed>'],
      ])
      expect(ends()).toBe(1)
      expect(opened.map(({ stream }) => stream.send(Buffer.of(1)))).toEqual([true, true, true])
    },
  )
})
