// Tests what a client does with its calls when a member goes silent, and that a slow member or a
// blocked program causes no error. The connections are real, and time passes only when a test says.

import { once } from 'node:events'
import { createServer, type ServerHttp2Stream } from 'node:http2'
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import type { Reply, SendOptions } from '../../../member/src/client/channel.ts'
import { Http2Channel } from '../../../member/src/client/http2-channel.ts'
import { MEMBER_LIST } from '../../../member/src/client/methods.ts'
import { TICK_MS, Watchdog } from '../../../member/src/client/watchdog.ts'
import type { Status } from '../../../member/src/net/grpc/status.ts'
import { eventually } from '../../support/eventually.ts'
import { ManualTimers } from '../../support/manual-timers.ts'

const EMPTY = new Uint8Array(0)
const READ = { isRepeatable: true }
const SILENT = { code: 14, details: { reason: 'memberSilent' } }
/** The longest time from a member's last byte until the client tries another. */
const MOVE_MS = 240

/** A server behind a relay that can stop. It ends each call with its name, unless it holds it. */
async function startMember(name: string) {
  const sockets: Socket[] = []
  const member = {
    url: '',
    /** The paths of the calls whose message has arrived. */
    received: [] as string[],
    holds: new Set(['/held']),
    held: [] as (() => void)[],
    connectionCount: 0,
    isFrozen: false,
    freeze(): void {
      member.isFrozen = true
      for (const socket of sockets) socket.pause()
    },
    thaw(): void {
      member.isFrozen = false
      for (const socket of sockets) socket.resume()
    },
  }
  const server = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
    const path = headers[':path']!
    const code = path === MEMBER_LIST.path ? 0 : path === '/refused' ? 14 : 5
    const respond = (): void => {
      if (stream.closed) return
      stream.respond({ 'grpc-status': code, 'grpc-message': name }, { endStream: true })
    }
    stream.on('error', () => undefined)
    stream.once('data', () => member.received.push(path))
    // An earlier response would be followed by a reset, which the client would hear at any time.
    stream.once('end', () => {
      if (member.holds.has(path)) member.held.push(respond)
      else respond()
    })
  })
  const relay = createTcpServer((near) => {
    member.connectionCount++
    const far = connect((server.address() as AddressInfo).port, '127.0.0.1')
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.push(from.setNoDelay())
      from.on('error', () => undefined).on('close', () => to.destroy())
      from.on('data', (chunk) => to.write(chunk))
      if (member.isFrozen) from.pause()
    }
  })
  for (const one of [server, relay]) await once(one.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
    relay.close()
  })
  member.url = `http://127.0.0.1:${(relay.address() as AddressInfo).port}`
  return member
}

/** Starts two members and a client that is connected to the first. */
async function setUp() {
  const [a, b] = [await startMember('a'), await startMember('b')]
  const timers = new ManualTimers()
  const channel = new Http2Channel({ endpoints: [a.url, b.url], credentials: {}, timers, first: 0 })
  onTestFinished(() => channel.close())
  const call = (path: string, options: SendOptions = {}): Promise<Reply> =>
    channel.call(path, EMPTY, options)
  const whoAnswers = async (): Promise<string> => (await call('/read', READ)).status.message
  await whoAnswers()
  /** Freezes `a` with a write and a read in flight, and resolves when the read has been ended. */
  const freezeWithWrite = async () => {
    const write = call('/held')
    await eventually(() => a.held.length === 1)
    a.freeze()
    const read = call('/read', READ)
    timers.advance(MOVE_MS)
    return { write, read: await read }
  }
  return { a, b, timers, channel, call, whoAnswers, freezeWithWrite }
}

test('reads and watches leave a frozen member, and a write there survives a stall of 900 ms', async () => {
  const { a, b, timers, channel, whoAnswers, freezeWithWrite } = await setUp()
  const endings = new Map<boolean, Status>()
  for (const isResumable of [true, false]) {
    const ended = (ending: Status): void => void endings.set(isResumable, ending)
    a.holds.add('/stream')
    channel.listen('/stream', EMPTY, { isResumable, message() {}, ended })
  }
  await eventually(() => a.held.length === 2)
  a.held.length = 0
  const { write, read } = await freezeWithWrite()
  expect([read.status, ...endings]).toMatchObject([SILENT, [true, SILENT]])
  timers.advance(900 - MOVE_MS)
  expect(await whoAnswers()).toBe('b')
  a.thaw()
  a.held[0]!()
  expect((await write).status.message).toBe('a')
  expect(b.received).toEqual(['/read'])
})

test('a write at a frozen member has an unknown outcome once the others serve a read (guarantee 4)', async () => {
  const { b, timers, whoAnswers, freezeWithWrite } = await setUp()
  b.holds.add(MEMBER_LIST.path)
  const { write } = await freezeWithWrite()
  timers.advance(1120 - MOVE_MS)
  await eventually(() => b.held.length === 1)
  expect(await Promise.race([write, whoAnswers()])).toBe('b')
  b.held[0]!()
  const { status, isUnsent } = await write
  expect(status).toMatchObject(SILENT)
  expect([status.isUndone, isUnsent, b.received.includes('/held')]).toEqual([
    undefined,
    undefined,
    false,
  ])
})

test('a write that waits for a probe stays unsent if the program blocks past its timeout', async () => {
  const { timers, call } = await setUp()
  timers.advance(2 * TICK_MS)
  const write = call('/write', { timeoutMs: 10 })
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
  expect((await write).status).toMatchObject({ code: 14, isUndone: true })
})

test('a write after a pause never reaches a frozen member, so it can be retried (guarantee 4)', async () => {
  const { a, timers, call } = await setUp()
  timers.advance(2 * TICK_MS)
  expect((await call('/first')).status.message).toBe('a')
  timers.advance(2 * TICK_MS)
  a.freeze()
  const write = call('/second')
  timers.advance(3 * TICK_MS)
  expect((await write).status).toMatchObject({ ...SILENT, isUndone: true })
  a.thaw()
  await eventually(() => a.received.filter((path) => path.includes('Health')).length === 2)
  expect(a.received).not.toContain('/second')
})

test('a client stays with a silent member if no other responds', async () => {
  const { a, b, timers, call, whoAnswers } = await setUp()
  for (const member of [a, b]) member.freeze()
  const calls = [call('/write'), call('/read', READ)]
  timers.advance(1900)
  await eventually(() => b.connectionCount === 1)
  a.thaw()
  expect((await Promise.all(calls)).map(({ status }) => status.message)).toEqual(['a', 'a'])
  expect(await whoAnswers()).toBe('a')
})

test('a client tolerates a longer silence after a false alarm', async () => {
  const { a, b, timers, call, whoAnswers, freezeWithWrite } = await setUp()
  const { write } = await freezeWithWrite()
  a.thaw()
  a.held[0]!()
  await write
  timers.advance(TICK_MS)
  await whoAnswers()
  b.freeze()
  const read = call('/read', READ)
  timers.advance(MOVE_MS + 2 * TICK_MS)
  // A connection that the client had begun would be accepted before this one.
  const marker = connect(Number(new URL(a.url).port), '127.0.0.1')
  await once(marker, 'data')
  marker.destroy()
  expect(a.connectionCount).toBe(2)
  timers.advance(TICK_MS)
  expect((await read).status).toMatchObject(SILENT)
})

test('a client does not fail over to the member that it has left for its silence', async () => {
  const { call, whoAnswers, freezeWithWrite } = await setUp()
  await freezeWithWrite()
  await call('/refused')
  expect(await whoAnswers()).toBe('b')
})

test('a member that answers probes is never silent, and one that does not is cut after a ping', () => {
  const timers = new ManualTimers()
  let [isRunning, probeCount, isClosed] = [true, 0, false]
  const connection = {
    receivedBytes: 0,
    isBusy: true,
    probe: () => {
      probeCount++
      if (isRunning) timers.after(1, () => connection.receivedBytes++)
      return true
    },
    close: () => void (isClosed = true),
  }
  const silences = new Set<number>()
  const watchdog: Watchdog = new Watchdog(connection, timers, () =>
    silences.add(watchdog.silentTicks),
  )
  watchdog.wake()
  timers.advance(60_000)
  expect([[...silences], probeCount]).toEqual([[0], 500])
  isRunning = false
  watchdog.pingSent()
  timers.advance(1999)
  expect(isClosed).toBe(false)
  timers.advance(1)
  expect(isClosed).toBe(true)
})

test('a program whose event loop is blocked after a ping keeps its member and its write', async () => {
  const a = await startMember('a')
  const timers = new ManualTimers()
  // After a blocked event loop, each timer that is due runs once.
  const periodic = new Set<() => void>()
  timers.every = (_periodMs, callback) => {
    periodic.add(callback)
    return { cancel: () => void periodic.delete(callback) }
  }
  const channel = new Http2Channel({ endpoints: [a.url], credentials: {}, timers, first: 0 })
  onTestFinished(() => channel.close())
  const write = channel.call('/held', EMPTY, {})
  await eventually(() => a.held.length === 1)
  for (let blocks = 0; blocks < 2; blocks++) for (const run of Array.from(periodic)) run()
  a.held[0]!()
  expect((await write).status.message).toBe('a')
})

test('a ping may wait behind data for as long as that keeps arriving', () => {
  const timers = new ManualTimers()
  let isClosed = false
  const close = (): void => void (isClosed = true)
  const connection = { receivedBytes: 0, isBusy: true, probe: () => true, close }
  new Watchdog(connection, timers, () => undefined).pingSent()
  for (; connection.receivedBytes < 10; connection.receivedBytes++) timers.advance(1000)
  expect(isClosed).toBe(false)
  timers.advance(2000)
  expect(isClosed).toBe(true)
})

test('an idle client makes a call with its ping, because etcd limits pings between calls', async () => {
  const { a, timers } = await setUp()
  timers.advance(2000)
  await eventually(() => a.received.length === 2)
  expect(a.received[1]).toContain('Health')
})
