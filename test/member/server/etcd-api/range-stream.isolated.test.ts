// Tests RangeStream during writes. A slow client gets the keys as they were at the time of its
// request.

import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { PREFIX_BYTES } from '../../../../member/src/net/grpc/message-reader.ts'
import { rangeStream } from '../../../../member/src/server/etcd-api/services/range-stream.ts'
import { OK, type Status } from '../../../../member/src/net/grpc/status.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import {
  decodeRangeStreamResponse,
  encodeRangeRequest,
  newRangeRequest,
  type RangeResponse,
} from '../../../../member/src/wire/kv.gen.ts'
import { loneMember } from './lone-member.ts'

const KEYS = 600
const [OLD, NEW] = [Buffer.from('old'), Buffer.from('new')]

function keyOf(number: number): Buffer {
  return Buffer.from(`a${String(number).padStart(4, '0')}`)
}

test('all chunks come from one revision, whatever is written between them', async () => {
  const store = new Store()
  for (let i = 0; i < KEYS; i++) store.put({ key: keyOf(i), value: OLD })
  const { revision } = store
  const pieces: RangeResponse[] = []
  const endings: Status[] = []
  const take = (message: Uint8Array): void => {
    pieces.push(decodeRangeStreamResponse(message.subarray(PREFIX_BYTES)).rangeResponse!)
  }
  const call: Call = {
    path: '/etcdserverpb.KV/RangeStream',
    header: () => undefined,
    // The client reads each chunk before it accepts the next.
    send(message) {
      take(message)
      return false
    },
    end(status, message) {
      if (message !== undefined) take(message)
      endings.push(status)
    },
  }
  const handler = rangeStream(call, loneMember(store).services)
  handler.message(
    encodeRangeRequest(newRangeRequest({ key: keyOf(0), rangeEnd: Buffer.from('b') })),
  )
  await setImmediate()
  expect(pieces).toHaveLength(1)
  store.delete({ key: keyOf(KEYS - 1) })
  store.put({ key: keyOf(KEYS - 2), value: NEW })
  store.put({ key: keyOf(KEYS), value: NEW })
  while (endings.length === 0) {
    handler.ready()
    await setImmediate()
  }
  expect(endings).toEqual([OK])
  const kvs = pieces.flatMap((piece) => piece.kvs)
  expect(kvs.map(({ key }) => Buffer.from(key))).toEqual(
    Array.from({ length: KEYS }, (_, i) => keyOf(i)),
  )
  expect(kvs.every(({ value }) => OLD.equals(value))).toBe(true)
  expect(pieces.at(-1)).toMatchObject({ header: { revision }, count: KEYS, more: false })
})

test('nothing more is read for a client that has disconnected', async () => {
  const store = new Store()
  for (let i = 0; i < 5 * KEYS; i++) store.put({ key: keyOf(i), value: OLD })
  const read = vi.spyOn(store, 'range')
  const call: Call = { path: '', header: () => undefined, send: () => false, end: () => undefined }
  const handler = rangeStream(call, loneMember(store).services)
  handler.message(
    encodeRangeRequest(newRangeRequest({ key: keyOf(0), rangeEnd: Buffer.from('b') })),
  )
  await setImmediate()
  const reads = read.mock.calls.length
  expect(reads).toBeGreaterThan(0)
  handler.closed()
  await setImmediate()
  expect(read).toHaveBeenCalledTimes(reads)
})

test.each([
  [false, '14 etcdserver: no leader'],
  [true, '0 '],
])(
  'a streamed range skips the read confirmation only if it is serializable (%s)',
  async (serializable, said) => {
    const { member, services } = loneMember(new Store())
    const confirm = vi
      .fn<() => Promise<void>>()
      .mockRejectedValue(new RaftbaseError('NO_LEADER', 'x'))
    Object.assign(member.requests, { confirm })
    const ending = await new Promise<Status>((resolve) => {
      const call: Call = { path: '', header: () => undefined, send: () => true, end: resolve }
      const request = newRangeRequest({ key: keyOf(0), serializable })
      rangeStream(call, services).message(encodeRangeRequest(request))
    })
    expect([`${ending.code} ${ending.message}`, confirm.mock.calls.length]).toEqual([
      said,
      serializable ? 0 : 1,
    ])
  },
)

test('a chunk has at most ten thousand keys, however small they are', async () => {
  const store = new Store()
  for (let i = 0; i < 31_000; i++) store.put({ key: keyOf(i), value: OLD })
  const sizes: number[] = []
  const send = (message: Uint8Array): boolean =>
    sizes.push(
      decodeRangeStreamResponse(message.subarray(PREFIX_BYTES)).rangeResponse!.kvs.length,
    ) > 0
  await new Promise<Status>((end) => {
    const call: Call = { path: '', header: () => undefined, send, end }
    const request = newRangeRequest({ key: keyOf(0), rangeEnd: Buffer.from('b') })
    rangeStream(call, loneMember(store).services).message(encodeRangeRequest(request))
  })
  expect(sizes).toEqual([256, 10_000, 10_000, 10_000, 744])
})
