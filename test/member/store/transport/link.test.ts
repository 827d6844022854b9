// Tests queueing, keep-alive and closing of one link, on a socket that the test controls.

import { Buffer } from 'node:buffer'
import { EventEmitter } from 'node:events'
import { describe, expect, test } from 'vitest'
import { systemClock } from '../../../../lib/clock.ts'
import { FRAME_TYPE, FrameParser, frameOf } from '../../../../member/src/store/transport/frame.ts'
import { Link, type LinkClosure } from '../../../../member/src/store/transport/link.ts'
import {
  DEFAULT_TRANSPORT_LIMITS,
  NO_METRICS,
  type TransportLimits,
} from '../../../../member/src/store/transport/options.ts'
import type { Socket } from '../../../../member/src/store/transport/socket.ts'
import { rawFrame } from './raw-peer.ts'

/** Buffers writes until `take`, and reports backpressure above `capacityBytes`. */
class SlowSocket extends EventEmitter {
  readonly writes: Buffer[] = []
  capacityBytes = Infinity
  writableLength = 0
  bytesWritten = 0
  isEnded = false
  destroyed = false

  write(chunk: Uint8Array): boolean {
    this.writes.push(Buffer.from(chunk))
    this.writableLength += chunk.length
    this.bytesWritten += chunk.length
    return this.writableLength <= this.capacityBytes
  }

  /** Simulates the other side reading. */
  take(bytes = this.writableLength): void {
    this.writableLength -= bytes
    if (this.writableLength === 0) this.emit('drain')
  }

  end(): void {
    this.isEnded = true
  }

  destroy(): void {
    this.destroyed = true
  }

  setNoDelay(): void {}
  setTimeout(): void {}
  resume(): void {}
  cork(): void {}
  uncork(): void {}

  /** Types and sizes of the frames that were written. */
  get frames(): string[] {
    const frames: string[] = []
    const onFrame = (type: number, payload: Uint8Array): boolean => {
      const name = Object.entries(FRAME_TYPE).find(([, number]) => number === type)![0]
      frames.push(`${name} ${payload.length}`)
      return true
    }
    const parser = new FrameParser({ maxFrameBytes: 1e9, onFrame })
    const fault = parser.push(Buffer.concat(this.writes))
    if (fault !== undefined) throw new Error(fault)
    return frames
  }
}

function open(direction: 'dialled' | 'accepted', limits: Partial<TransportLimits> = {}) {
  const socket = new SlowSocket()
  const closures: LinkClosure[] = []
  const messages: number[] = []
  const parts = { count: 0 }
  const link = new Link({
    clock: systemClock,
    socket: socket as unknown as Socket,
    direction,
    limits: { ...DEFAULT_TRANSPORT_LIMITS, ...limits },
    metrics: NO_METRICS,
    onMessage: (_type, payload) => {
      messages.push(payload.length)
      return undefined
    },
    onHeard: () => undefined,
    onSending: () => parts.count++,
    onClosed: (closure) => closures.push(closure),
  })
  link.start(Buffer.alloc(0))
  return { socket, link, closures, messages, parts }
}

const message = (bytes: number) => frameOf(FRAME_TYPE.raft, Buffer.alloc(bytes))
/** The end of this turn, at which a link writes. */
const turn = () => Promise.resolve()

describe('silence', () => {
  const LIMITS = [
    { keepAliveMs: 500, keepAliveTimeoutMs: 2000, periods: 4 },
    { keepAliveMs: 500, keepAliveTimeoutMs: 1100, periods: 3 },
    { keepAliveMs: 500, keepAliveTimeoutMs: 500, periods: 2 },
  ]
  // A dialled link sends pings. Whether they are sent or stuck proves nothing about the peer.
  const KINDS = [
    { what: 'an accepted connection', direction: 'accepted', leaves: false },
    { what: 'a dialled one whose pings are sent', direction: 'dialled', leaves: true },
    { what: 'a dialled one whose pings are stuck', direction: 'dialled', leaves: false },
  ] as const

  test.each(KINDS)('closes $what after the configured periods', async (kind) => {
    for (const limits of LIMITS) {
      const { socket, link, closures } = open(kind.direction, limits)
      const pass = async (periods: number): Promise<void> => {
        for (let period = 0; period < periods; period++) {
          link.keepAlive()
          await turn()
          if (kind.leaves) socket.take()
        }
      }
      await pass(limits.periods - 1)
      // One byte is enough, because a large frame may take longer than the timeout.
      socket.emit('data', Buffer.alloc(1))
      await pass(limits.periods - 1)
      expect(closures).toEqual([])
      await pass(1)
      expect([closures, socket.destroyed]).toEqual([[{ kind: 'silent' }], true])
    }
  })

  test('does not count while the backlog drains, however slowly', async () => {
    const { socket, link, closures } = open('dialled', { writeBytes: 1000 })
    socket.capacityBytes = 1000
    for (let i = 0; i < 100; i++) link.maybeSend(message(900))
    await turn()
    for (let period = 0; period < 20; period++) {
      link.keepAlive()
      socket.take()
    }
    expect(closures).toEqual([])
    for (let period = 0; period < 6; period++) link.keepAlive()
    expect(closures).toEqual([{ kind: 'silent' }])
  })
})

test.each([
  { bytes: 100_000, partCount: 4, frames: ['pong 4', 'pong 4', 'pong 4', 'pong 4'] },
  { bytes: 100, partCount: 0, frames: [] },
])('a frame of $bytes bytes in pieces is reported and ponged $partCount times', async (row) => {
  const { socket, link, parts } = open('accepted')
  const frame = rawFrame(FRAME_TYPE.raft, Buffer.alloc(row.bytes))
  for (let period = 0; period < 6; period++) {
    if (period < 4) socket.emit('data', frame.subarray(20 * period, 20 * (period + 1)))
    link.keepAlive()
    await turn()
  }
  expect([parts.count, socket.frames]).toEqual([row.partCount, row.frames])
})

describe('a queue', () => {
  test("counts the socket's buffer, and accepts frames again once that drains", async () => {
    const { socket, link } = open('dialled', { sendQueueBytes: 10_000 })
    const fill = (): number => {
      let count = 0
      while (link.maybeSend(message(991))) count++
      return count
    }
    expect(fill()).toBe(10)
    await turn()
    expect([socket.writableLength, fill()]).toEqual([10_000, 0])
    socket.take()
    expect(fill()).toBe(10)
  })

  test('waits for a full socket and is sent in order, with the goodbye last', async () => {
    const { socket, link } = open('dialled', { writeBytes: 1000 })
    socket.capacityBytes = 0
    for (const bytes of [10, 2500, 20, 30]) link.maybeSend(message(bytes))
    await turn()
    link.end()
    expect(link.maybeSend(message(1))).toBe(false)
    let writes = 0
    while (!socket.isEnded) {
      expect(socket.writes.at(-1)!.length).toBeLessThanOrEqual(1000)
      expect(++writes).toBeLessThan(20)
      socket.take()
    }
    expect(socket.frames).toEqual(['raft 10', 'raft 2500', 'raft 20', 'raft 30', 'goodbye 0'])
  })
})

test('a burst of pings gets a few pongs, and none while the peer does not read', async () => {
  const { socket } = open('accepted')
  const pings = Buffer.concat(
    Array.from({ length: 100 }, () => rawFrame(FRAME_TYPE.ping, Buffer.alloc(4))),
  )
  socket.emit('data', pings)
  await turn()
  expect(socket.frames.length).toBeLessThanOrEqual(16)
  socket.capacityBytes = 0
  for (let i = 0; i < 10; i++) {
    socket.emit('data', pings)
    await turn()
  }
  expect(socket.frames.length).toBeLessThanOrEqual(32)
})

test('frames that arrive after `end` are not delivered, and nothing is reported', async () => {
  const { socket, link, closures, messages } = open('accepted')
  const frame = rawFrame(FRAME_TYPE.raft, Buffer.alloc(5))
  socket.emit('data', frame)
  link.end()
  socket.emit('data', frame)
  socket.emit('end')
  socket.emit('close')
  expect([messages, closures, socket.isEnded]).toEqual([[5], [], true])
})

test('a failed connection reports its cause once', () => {
  const { socket, closures } = open('dialled')
  const cause = new Error('reset')
  socket.emit('error', cause)
  socket.emit('close')
  socket.emit('close')
  expect(closures).toEqual([{ kind: 'failed', cause }])
})
