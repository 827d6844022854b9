// Tests concurrent streams on one connection against a client that tracks every window itself.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import {
  DATA,
  END_STREAM,
  type Frame,
  frame,
  HEADERS,
  RESET,
  setting,
  uint32,
  WINDOW_UPDATE,
} from '../../../support/http2-frames.ts'
import { endings, LIMITS, ofType, open, serve, STATUS, STREAM_WINDOW, TRAILERS } from './served.ts'

const IDS = [1, 3, 5, 7]

test.each([1, 2, 3, 4])(
  'responses arrive complete and within the windows, while other streams are cancelled and windows resized (seed %d)',
  async (seed) => {
    const prng = new SeededPrng(seed)
    const { client, opened } = await serve()
    await client.exchange(...IDS.map((id) => open(id, END_STREAM)))
    const windows = new Map([0, ...IDS].map((id) => [id, 65_535]))
    const grow = (id: number, more: number): unknown => windows.set(id, windows.get(id)! + more)
    const [sent, heard] = [IDS.map((): Uint8Array[] => []), IDS.map((): Uint8Array[] => [])]
    const ended: number[] = []
    const hear = (frames: readonly Frame[]): void => {
      for (const { type, stream, payload, flags } of frames) {
        if (type === HEADERS && (flags & END_STREAM) !== 0) ended.push(stream)
        if (type !== DATA) continue
        heard[IDS.indexOf(stream)]!.push(payload)
        for (const id of [0, stream]) grow(id, -payload.length)
        expect(Math.min(windows.get(0)!, windows.get(stream)!)).toBeGreaterThanOrEqual(0)
        expect(ended).not.toContain(stream)
      }
    }
    const update = async (id: number, more: number): Promise<void> => {
      grow(id, more)
      hear(await client.exchange(frame(WINDOW_UPDATE, 0, id, uint32(more))))
    }
    for (const { stream } of opened) stream.headers(STATUS, false)
    // After this update, only the stream windows limit sending.
    if (seed > 2) await update(0, 10_000_000)
    for (let step = 0, initial = 65_535; step < 80; step++) {
      const at = prng.next(IDS.length)
      const bytes = Buffer.alloc([1, 2000, 3000, 20_000][prng.next(4)]!, `${step} `)
      sent[at]!.push(bytes)
      opened[at]!.stream.send(bytes)
      await update([0, 0, ...IDS][prng.next(6)]!, 1 + prng.next(10_000))
      if (step === 40) hear(await client.exchange(frame(RESET, 0, 1, uint32(8))))
      if (step % 10 !== 9) continue
      const next = prng.next(80_000)
      for (const id of IDS) grow(id, next - initial)
      initial = next
      hear(await client.exchange(setting(STREAM_WINDOW, next)))
    }
    for (let i = 0; i < 5; i++) hear(await client.exchange())
    const hasRoom = (id: number): boolean => Math.min(windows.get(0)!, windows.get(id)!) > 0
    const stalled = opened.filter(({ stream }) => stream.unsentBytes > 0 && hasRoom(stream.id))
    expect(stalled.map(({ stream }) => stream.id)).toEqual([])
    for (const { stream } of opened) stream.end(TRAILERS)
    for (const id of seed % 2 === 0 ? [0, ...IDS] : [...IDS, 0]) await update(id, 1_000_000)
    for (let i = 0; i < 20 && ended.length < 3; i++) hear(await client.exchange())
    const isWhole = IDS.map((_, i) => Buffer.concat(heard[i]!).equals(Buffer.concat(sent[i]!)))
    expect([isWhole, ended.length]).toEqual([[false, true, true, true], 3])
  },
)

test('requests many times larger than the windows keep flowing, and their padding counts', async () => {
  const { client, opened } = await serve()
  await client.exchange(open(1), open(3))
  const windows = [LIMITS.windowBytes, LIMITS.streamWindowBytes, 0, LIMITS.streamWindowBytes]
  const padded = Buffer.alloc(1000, 200)
  for (let i = 0; i < 600; i++) {
    const id = 1 + 2 * (i % 2)
    for (const at of [0, id]) expect((windows[at]! -= padded.length)).toBeGreaterThanOrEqual(0)
    for (const update of ofType(
      WINDOW_UPDATE,
      await client.exchange(frame(DATA, 0x8, id, padded)),
    )) {
      windows[update.stream]! += update.payload.readUInt32BE(0)
    }
  }
  expect(opened.map(({ events }) => events.join('').length)).toEqual([300 * 799, 300 * 799])
})

test('a stream frees its slot however it ends, and a periodic check resets the count of SETTINGS frames', async () => {
  const { client, opened, connection } = await serve({ streamsMax: 1 })
  const ways: readonly ((id: number) => readonly Buffer[] | void)[] = [
    () => opened.at(-1)!.stream.headers(STATUS, true),
    () => opened.at(-1)!.stream.reset(2),
    (id) => [frame(RESET, 0, id, uint32(8))],
    (id) => [frame(WINDOW_UPDATE, 0, id, uint32(0))],
  ]
  let id = 1
  await client.exchange(open(id))
  for (const end of [...ways, ...ways]) {
    expect(endings(await client.exchange(open(id + 2)))).toEqual([`${id + 2}:7`])
    const settings = Array.from({ length: 40 }, () => setting(STREAM_WINDOW, 100))
    await client.exchange(Buffer.concat([...settings, ...(end(id) ?? []), open((id += 4))]))
    expect(opened.at(-1)!.stream.id).toBe(id)
    connection.check()
  }
})
