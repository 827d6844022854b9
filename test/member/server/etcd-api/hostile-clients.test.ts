// Tests clients that flood a connection, never finish their headers or fall silent, on both HTTP/2
// implementations. The sockets are real, but only the test advances the server's clock.

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import { GRPC_SETTINGS } from '../../../support/grpc-settings.ts'
import type { PingTimes } from '../../../../member/src/config/grpc-config.ts'
import { GrpcServer } from '../../../../member/src/server/etcd-api/server.ts'
import { encodeLiterals } from '../../../../member/src/net/http2/hpack.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import type { Admission } from '../../../../member/src/store/node/requests/admission.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { eventually } from '../../../support/eventually.ts'
import {
  ACK,
  CONTINUATION,
  DATA,
  END_HEADERS,
  END_STREAM,
  frame,
  HEADERS,
  PING,
  PREFACE,
  RESET,
  SETTINGS,
  uint32,
} from '../../../support/http2-frames.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { loneMember } from './lone-member.ts'

const LOOK_MS = 10_000
const PATIENT = { timeout: 20_000, interval: 2 }
const WATCH = request('/etcdserverpb.Watch/Watch')
const OPEN = frame(HEADERS, END_HEADERS, 1, WATCH)
const A_PING = frame(PING, 0, 0, Buffer.alloc(8))

function request(path: string): Uint8Array {
  return encodeLiterals([
    [':method', 'POST'],
    [':scheme', 'http'],
    [':authority', 'member'],
    [':path', path],
    ['content-type', 'application/grpc'],
  ])
}

async function scene(hasOwnHttp2: boolean, pings: Partial<PingTimes> = {}) {
  const timers = new ManualTimers()
  const { member } = loneMember(new Store())
  const grpc = new GrpcServer({
    budget: new ByteBudget(),
    ...GRPC_SETTINGS,
    node: { serving: member },
    admission: undefined as unknown as Admission,
    clock: timers,
    timers,
    log: { error() {}, debug() {} },
    requestTimeoutMs: 7000,
    requestBytesMax: () => 1000,
    electionMs: 1000,
    progressMs: 600_000,
    hasOwnHttp2,
    pings: { intervalMs: 0, timeoutMs: 0, spacingMs: 0, ...pings },
  })
  grpc.start()
  const server = createServer({ noDelay: true }, (socket) => grpc.serve(socket, () => undefined))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const client = connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => undefined)
  const [served] = (await once(server, 'connection')) as [Socket]
  onTestFinished(() => {
    client.destroy()
    served.destroy()
    server.close()
  })
  let heard = Buffer.alloc(0)
  client.on('data', (chunk: Buffer) => (heard = Buffer.concat([heard, chunk])))
  /** Returns the payloads of the server's pings, or of its ping acknowledgements. */
  const pingsWith = (flags: number): Buffer[] => {
    const found: Buffer[] = []
    for (let at = 0; at + 17 <= heard.length; at += 9 + heard.readUIntBE(at, 3)) {
      if (heard[at + 3] === PING && heard[at + 4] === flags)
        found.push(heard.subarray(at + 9, at + 17))
    }
    return found
  }
  /** Sends the frames, and resolves once the server has read them or closed the connection. */
  const say = async (...frames: Buffer[]): Promise<void> => {
    client.write(Buffer.concat(frames))
    await eventually(() => client.destroyed || served.bytesRead === client.bytesWritten)
  }
  const answersPing = async (): Promise<boolean> => {
    const before = pingsWith(ACK).length
    client.write(A_PING)
    await eventually(() => client.destroyed || pingsWith(ACK).length > before)
    return pingsWith(ACK).length > before
  }
  await say(PREFACE)
  await answersPing()
  return { timers, client, say, answersPing, pingsWith, heard: () => heard.toString('latin1') }
}

describe.each([
  ['Node.js', false],
  ['raftbase', true],
])('on HTTP/2 of %s', (_, isOwn) => {
  test.each<[string, Buffer, (stream: number) => Buffer[]]>([
    [
      'resets',
      OPEN,
      (stream) => [frame(HEADERS, END_HEADERS, stream, WATCH), frame(RESET, 0, stream, uint32(8))],
    ],
    ['continuations', frame(HEADERS, 0, 1, WATCH), () => [frame(CONTINUATION, 0, 1)]],
    ['pings', OPEN, () => [A_PING]],
    ['settings', OPEN, () => [frame(SETTINGS, 0, 0)]],
    ['empty frames', OPEN, () => [frame(DATA, 0, 1)]],
  ])('a flood of %s ends the connection (X4)', async (_what, first, next) => {
    const { timers, client, say } = await scene(isOwn)
    await say(first)
    for (let sent = 0; sent < 10_000 && !client.destroyed; sent += 250) {
      await say(...Array.from({ length: 250 }, (_one, i) => next(3 + 2 * (sent + i))).flat())
    }
    timers.advance(2 * LOOK_MS)
    await expect.poll(() => client.destroyed, PATIENT).toBe(true)
  })

  test('cancelling thousands of waiting calls at once does not count as a flood', async () => {
    const { say, answersPing } = await scene(isOwn)
    const streams = Array.from({ length: 2000 }, (_one, i) => 1 + 2 * i)
    await say(...streams.map((stream) => frame(HEADERS, END_HEADERS, stream, WATCH)))
    await say(...streams.map((stream) => frame(RESET, 0, stream, uint32(8))))
    expect([await answersPing(), await answersPing()]).toEqual([true, true])
  })

  test.each([
    ['between frames', frame(HEADERS, 0, 3, WATCH)],
    ['within a frame', frame(HEADERS, END_HEADERS, 3, WATCH).subarray(0, 20)],
  ])(
    'headers that stop %s end the connection at the second periodic check',
    async (_where, half) => {
      const { timers, client, say } = await scene(isOwn)
      await say(OPEN, half)
      timers.advance(2 * LOOK_MS)
      await expect.poll(() => client.destroyed, PATIENT).toBe(true)
    },
  )

  test('the headers of each call have their own timeout', async () => {
    const { timers, say, answersPing } = await scene(isOwn)
    for (const stream of [1, 3, 5]) {
      await say(frame(HEADERS, 0, stream, WATCH))
      timers.advance(LOOK_MS)
      await say(frame(CONTINUATION, END_HEADERS, stream))
    }
    timers.advance(3 * LOOK_MS)
    expect(await answersPing()).toBe(true)
  })

  test('headers that were refused do not count as unfinished', async () => {
    const { timers, say, answersPing, pingsWith } = await scene(isOwn)
    await say(frame(HEADERS, END_HEADERS, 1, encodeLiterals([[':method', 'POST']])))
    timers.advance(LOOK_MS)
    await answersPing()
    await say(...pingsWith(0).map((payload) => frame(PING, ACK, 0, payload)))
    timers.advance(3 * LOOK_MS)
    expect(await answersPing()).toBe(true)
  })

  test('a silent client is pinged, and is disconnected only when it stops responding', async () => {
    const { timers, client, say, pingsWith } = await scene(isOwn, {
      intervalMs: 4000,
      timeoutMs: 2000,
    })
    await say(OPEN)
    for (const count of [1, 2, 3]) {
      timers.advance(6000)
      await eventually(() => pingsWith(0).length === count)
      if (count < 3) await say(frame(PING, ACK, 0, pingsWith(0).at(-1)))
    }
    timers.advance(1000)
    await expect.poll(() => client.destroyed, PATIENT).toBe(true)
  })

  test('a client may ping at the minimum spacing and after each response, but not more often', async () => {
    const { timers, client, say, answersPing, heard } = await scene(isOwn, { spacingMs: 5000 })
    await say(OPEN)
    for (let i = 0; i < 6; i++) {
      timers.advance(5000)
      expect(await answersPing()).toBe(true)
    }
    for (let i = 0; i < 6; i++) {
      await say(frame(HEADERS, END_HEADERS | END_STREAM, 3 + 2 * i, request('/no/Such')))
      expect(await answersPing()).toBe(true)
    }
    for (let i = 0; i < 4 && !heard().includes('too_many_pings'); i++) await answersPing()
    await eventually(() => client.destroyed)
    expect(heard()).toContain('too_many_pings')
  })
})
