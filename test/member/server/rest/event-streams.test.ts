// Tests server-sent events with clients that read, stall or disconnect. Each client costs bounded
// memory for a bounded time.

import { createServer, type ServerResponse } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import type { KeyListener, KeyNode } from '../../../../member/src/store/node/key-node.ts'
import type { KeyValue } from '../../../../member/src/store/node/types.ts'
import { EventStream } from '../../../../member/src/server/rest/event-stream.ts'
import { KeyStreams } from '../../../../member/src/server/rest/key-streams.ts'
import { StatusStreams } from '../../../../member/src/server/rest/status-stream.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { eventually } from '../../../support/eventually.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { MemoryMemberNode } from '../../../support/memory-member-node.ts'

/** Larger than all the buffers between the server and the client. */
const LARGE = 'x'.repeat(12 * 1024 * 1024)
const REQUEST = 'GET / HTTP/1.1\r\nhost: x\r\n\r\n'

/** A client that records everything it receives except LARGE. */
class Reader {
  readonly socket: Socket
  heard = ''

  constructor(port: number) {
    this.socket = connect(port, '127.0.0.1').setEncoding('latin1')
    this.socket.on('data', (text: string) => (this.heard += text.replaceAll(/x{9,}/g, '')))
    this.socket.on('error', () => undefined)
    this.socket.write(REQUEST)
    onTestFinished(() => void this.socket.destroy())
  }

  async until(text: string): Promise<string> {
    await eventually(() => this.heard.includes(text))
    return this.heard
  }
}

/** Starts a server that passes each response to `serve`, and returns its port. */
async function listen(serve: (response: ServerResponse) => void): Promise<number> {
  const server = createServer((_request, response) => serve(response))
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => {
    server.closeAllConnections()
    server.close()
  })
  return (server.address() as AddressInfo).port
}

test('a client is disconnected after reading nothing for three heartbeats in a row', async () => {
  let stream: EventStream | undefined
  let response: ServerResponse | undefined
  let [drains, ends] = [0, 0]
  const port = await listen((opened) => {
    response = opened
    stream = new EventStream(opened, { onDrain: () => drains++, onClose: () => ends++ })
  })
  const { socket } = new Reader(port)
  await eventually(() => stream !== undefined)
  stream!.beat()
  for (const round of [1, 2]) {
    socket.pause()
    stream!.write(LARGE)
    expect(stream!.isBlocked).toBe(true)
    const heldBytes = response!.writableLength
    for (let beats = 0; beats < 2; beats++) stream!.beat()
    expect([response!.destroyed, response!.writableLength]).toEqual([false, heldBytes])
    if (round === 2) break
    socket.resume()
    await eventually(() => drains === round)
  }
  stream!.beat()
  expect(response!.destroyed).toBe(true)
  await eventually(() => ends === 1)
})

const KV: KeyValue = {
  key: Buffer.from('a'),
  value: Buffer.from('x'),
  createRevision: 2,
  lease: '',
  modRevision: 2,
  version: 1,
}

/** Returns key streams whose changes the test injects. */
async function keyStreams() {
  const timers = new ManualTimers()
  const watches: { listener: KeyListener; resumed: number }[] = []
  const keys: Pick<KeyNode, 'watch'> = {
    watch(_request, listener) {
      const watch = { listener, resumed: 0 }
      watches.push(watch)
      const close = () => void watches.splice(watches.indexOf(watch), 1)
      return {
        since: 1,
        resume: () => {
          watch.resumed++
        },
        close,
      }
    },
  }
  const streams = new KeyStreams({
    keys: keys as KeyNode,
    timers,
    streamsMax: 2,
    budget: new ByteBudget(),
  })
  const open = () => streams.open({ prefix: new Uint8Array(0) })
  const port = await listen((response) => open()(response))
  return { timers, watches, streams, open, port }
}

test('key watches get heartbeats, are limited in number, and release everything when they end', async () => {
  const { timers, watches, open, port } = await keyStreams()
  for (let round = 0; round < 2; round++) {
    const clients = [new Reader(port), new Reader(port)]
    for (const client of clients) await client.until('id: 1\n\n')
    expect(open).toThrow('too many watches')
    timers.advance(5000)
    for (const client of clients) await client.until(': heartbeat\n\n')
    for (const { socket } of clients) socket.destroy()
    await eventually(() => watches.length === 0)
    expect(timers.count).toBe(0)
  }
})

test('refused watches do not count towards the limit', () => {
  const error = new Error('compacted')
  const watch = (): never => {
    throw error
  }
  const timers = new ManualTimers()
  const streams = new KeyStreams({
    budget: new ByteBudget(),
    keys: { watch } as never,
    timers,
    streamsMax: 2,
  })
  for (let i = 0; i < 5; i++) {
    expect(() => streams.open({ prefix: new Uint8Array(0), since: 1 })).toThrow(error)
  }
  expect(timers.count).toBe(0)
})

test('a key watch applies backpressure to a slow client, and delivers changes from before the response began', async () => {
  const { watches, streams, port } = await keyStreams()
  const early = streams.open({ prefix: new Uint8Array(0) })
  const change = { key: KV.key, modRevision: 2, kv: KV }
  expect(watches[0]!.listener.changed([change])).toBe(false)
  const other = await listen((response) => early(response))
  const first = new Reader(other)
  await first.until('"key":"a"')
  expect(watches[0]!.resumed).toBe(1)

  const slow = new Reader(port)
  await slow.until('id: 1\n\n')
  const { listener } = watches[1]!
  expect(listener.changed([change])).toBe(true)
  slow.socket.pause()
  const large = { ...change, kv: { ...KV, value: Buffer.from(LARGE) } }
  // The last change of a revision carries its ID, so a client that resumes from it misses nothing.
  expect(listener.changed([large, { ...change, kv: undefined }])).toBe(false)
  slow.socket.resume()
  await eventually(() => watches[1]!.resumed === 2)
  const heard = await slow.until('event: delete\nid: 2\n')
  expect(heard.match(/^id: \d+$/gm)).toEqual(['id: 1', 'id: 2', 'id: 2'])
  listener.compacted(9)
  expect(await slow.until('\r\n0\r\n\r\n')).toContain('data: {"compactRevision":9}')
})

test('a slow client of the status stream gets the newest status, and never an older one afterwards', async () => {
  const node = new MemoryMemberNode()
  const status = node.status()
  let name = ''
  node.status = () => ({ ...status, name })
  const timers = new ManualTimers()
  const streams = new StatusStreams({ node, timers, streamsMax: 2, budget: new ByteBudget() })
  const client = new Reader(await listen((response) => streams.admit(() => true)(response)))
  await client.until('id: 1\n')
  const change = async (changed: string): Promise<void> => {
    name = changed
    node.changed()
    await Promise.resolve()
  }
  for (const [first, second] of [
    [2, 4],
    [5, 5],
  ] as const) {
    client.socket.pause()
    await change(LARGE + first)
    // Only the last of these changes is kept for the client.
    for (let id = first + 1; id <= second; id++) await change(`${id}`)
    client.socket.resume()
    await client.until(`id: ${second}\n`)
  }
  await change('last')
  const heard = await client.until('"last"')
  expect(heard.match(/^id: \d+$/gm)).toEqual([1, 2, 4, 5, 6].map((id) => `id: ${id}`))
  client.socket.destroy()
  await eventually(() => streams.count === 0)
  expect([timers.count, node.listenerCount]).toEqual([0, 0])
})
