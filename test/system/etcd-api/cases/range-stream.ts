// Tests RangeStream, which returns a complete, ordered range at one revision in chunks, with the
// count in the last. etcd has it only since 3.7.

import { once } from 'node:events'
import { expect, test } from 'vitest'
import {
  decodeRangeStreamResponse,
  encodeRangeRequest,
  newRangeRequest,
  type RangeRequest,
  type RangeResponse,
} from '../../../../member/src/wire/kv.gen.ts'
import { bytes, type EtcdClient, refusalOf, text } from '../support/etcd-client.ts'
import type { Ending } from '../support/grpc-client.ts'
import { endOf, fill, put, remove } from '../support/operations.ts'
import type { Served } from '../support/servers.ts'

async function stream(
  client: EtcdClient,
  fields: Partial<RangeRequest>,
): Promise<{ readonly pieces: RangeResponse[]; readonly ending: Ending }> {
  const call = client.grpc.open('/etcdserverpb.KV/RangeStream')
  call.send(encodeRangeRequest(newRangeRequest(fields)))
  call.halfClose()
  const ending = await call.ended()
  const pieces = call.received.map((piece) => decodeRangeStreamResponse(piece).rangeResponse!)
  return { pieces, ending }
}

function all(prefix: string): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
  return { key: bytes(prefix), rangeEnd: bytes(endOf(prefix)) }
}

/** Starts streaming a range of 3 MB, and returns when the first chunk has arrived. */
async function underWay(served: Served) {
  const { client } = served
  const prefix = served.prefix()
  const names = Array.from({ length: 30 }, (_, i) => `${prefix}${String(i).padStart(2, '0')}`)
  const value = '.'.repeat(100_000)
  for (const key of names) await client.put({ key, value })
  const call = client.grpc.open('/etcdserverpb.KV/RangeStream')
  call.send(encodeRangeRequest(newRangeRequest(all(prefix))))
  call.halfClose()
  await call.next()
  return { prefix, names, value, call }
}

export function rangeStreamCases(served: Served): void {
  test('every key arrives once, in key order, with the count at the end', async () => {
    const prefix = served.prefix()
    const names = Array.from({ length: 1500 }, (_, i) => `${prefix}${String(i).padStart(5, '0')}`)
    const value = '.'.repeat(2000)
    for (let i = 0; i < names.length; i += 100) {
      await Promise.all(names.slice(i, i + 100).map((key) => served.client.put({ key, value })))
    }
    const range = { key: bytes(prefix), rangeEnd: bytes(`${prefix}~`) }
    const { pieces, ending } = await stream(served.client, range)
    expect(ending.code).toBe(0)
    expect(pieces.flatMap(({ kvs }) => kvs.map(({ key }) => text(key)))).toEqual(names)
    expect(pieces.length).toBeGreaterThan(2)
    expect(pieces.map(({ header }) => header !== undefined)).toEqual(
      pieces.map((_, i) => i === pieces.length - 1),
    )
    expect(pieces.at(-1)).toMatchObject({ count: 1500, more: false })
    for (const piece of pieces.slice(0, -1)) expect(piece).toMatchObject({ count: 0, more: false })
    const some = await stream(served.client, { ...range, limit: 700n })
    expect(some.pieces.reduce((sum, { kvs }) => sum + kvs.length, 0)).toBe(700)
    expect(some.pieces.at(-1)).toMatchObject({ count: 1500, more: true })
    const counted = await stream(served.client, { ...range, countOnly: true })
    expect(counted.pieces).toMatchObject([{ count: 1500, kvs: [] }])
  })

  test('the whole stream is at one revision, despite concurrent writes', async () => {
    const { client } = served
    const { names, value, call } = await underWay(served)
    await client.txn({ success: [put({ key: names.at(-1)! }), remove({ key: names.at(-2)! })] })
    expect((await call.ended()).code).toBe(0)
    const kvs = call.received.flatMap(
      (piece) => decodeRangeStreamResponse(piece).rangeResponse!.kvs,
    )
    expect(kvs.map(({ key }) => text(key))).toEqual(names)
    expect(new Set(kvs.map((record) => record.value.length))).toEqual(new Set([value.length]))
  })

  test('a concurrent compaction ends the stream if it has more to read', async () => {
    const { client } = served
    const { prefix, names, call } = await underWay(served)
    call.stream.pause()
    const { revision } = (await client.delete(all(prefix))).header!
    await client.compact(revision, true)
    // The stream may have ended before the pause.
    const closed = call.stream.destroyed ? undefined : once(call.stream, 'close')
    call.stream.resume()
    await closed
    const { code, message } = await call.ended()
    const pieces = call.received.map((piece) => decodeRangeStreamResponse(piece).rangeResponse!)
    const count = pieces.flatMap(({ kvs }) => kvs).length
    const outcome = code === 0 ? [count, pieces.at(-1)!.count] : `${code} ${message}`
    const compacted = '11 etcdserver: mvcc: required revision has been compacted'
    expect([[names.length, names.length], compacted]).toContainEqual(outcome)
  })

  test('keys-only reads, old revisions and serializable reads match Range', async () => {
    const { client } = served
    const prefix = served.prefix()
    const now = await fill(client, prefix, ['a', 'b', 'a', 'c'])
    const requests = [
      { keysOnly: true },
      { revision: BigInt(now - 2) },
      { serializable: true },
      { sortOrder: 1 },
      { limit: 3n, revision: BigInt(now - 1) },
      { limit: -1n },
      { key: bytes('none'), rangeEnd: bytes('') },
    ]
    for (const fields of requests) {
      const { pieces } = await stream(client, { ...all(prefix), ...fields })
      const whole = await client.range({ ...all(prefix), ...fields })
      const { count, more, header } = pieces.at(-1)!
      const kvs = pieces.flatMap((piece) => piece.kvs)
      expect({ kvs, count, more, header }).toEqual(whole)
    }
  })

  test('unreadable revisions and a missing key are refused as in Range', async () => {
    const { client } = served
    const prefix = served.prefix()
    const now = await fill(client, prefix, ['a', 'b', 'c'])
    await client.compact(now - 1)
    const requests = [
      { revision: BigInt(now + 1) },
      { revision: BigInt(now - 2) },
      { key: bytes('') },
    ]
    for (const fields of requests) {
      const { pieces, ending } = await stream(client, { ...all(prefix), ...fields })
      const refusal = await refusalOf(client.range({ ...all(prefix), ...fields }))
      expect([pieces.length, `${ending.code} ${ending.message}`]).toEqual([0, refusal])
    }
  })

  // etcd sorts each chunk and continues after its last key, so some keys repeat and others never
  // arrive.
  test.skipIf(served.isEtcd)(
    'a sort target without an order gives the same result as Range',
    async () => {
      const prefix = served.prefix()
      for (const name of 'cadb')
        await served.client.put({ key: prefix + name, value: name.repeat(800_000) })
      for (const fields of [{}, { limit: 2n }, { countOnly: true }]) {
        const request = { ...all(prefix), sortTarget: 2, ...fields }
        const { pieces } = await stream(served.client, request)
        const { kvs, count, more } = await served.client.range(request)
        const keys = pieces.flatMap((piece) => piece.kvs).map(({ key }) => text(key))
        expect(keys).toEqual(kvs.map(({ key }) => text(key)))
        expect(pieces.at(-1)).toMatchObject({ count, more })
      }
    },
  )

  test('other orders and filters are refused', async () => {
    const key = bytes(served.prefix())
    const refusals = [{ sortOrder: 2 }, { sortTarget: 1, sortOrder: 1 }, { minModRevision: 2n }]
    const endings = []
    for (const fields of refusals) {
      const { code, message } = (await stream(served.client, { key, ...fields })).ending
      endings.push(`${code} ${message}`)
    }
    expect(endings).toEqual([
      '12 RangeStream does not support custom sort orders',
      '12 RangeStream does not support custom sort orders',
      '12 RangeStream does not support revision filters',
    ])
  })
}
