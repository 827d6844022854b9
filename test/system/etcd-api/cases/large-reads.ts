// Tests reads that are large enough to be computed in slices and sent in chunks, over gRPC and as
// JSON.

import { beforeAll, expect, test } from 'vitest'
import { toJson } from '../../../../member/src/server/client-url/json-messages.ts'
import * as kv from '../../../../member/src/wire/kv.gen.ts'
import { encoded } from '../support/etcd-client.ts'
import { ask } from '../support/http-client.ts'
import { below, get, guard, namesOf, nested, put, remove } from '../support/operations.ts'
import type { Served } from '../support/servers.ts'

const NAMES = Array.from({ length: 5000 }, (_, i) => String(10_000 + i))
const ALL = below('large/')

/** Returns the JSON without the header, whose term may change. */
function bodyOf(json: string): string {
  return JSON.stringify({ ...(JSON.parse(json) as object), header: undefined })
}

export function largeReadsCases(served: Served): void {
  const fill = async (): Promise<void> => {
    const puts = NAMES.map((name, i) => put({ key: ALL.key + name, value: NAMES.at(-1 - i)! }))
    while (puts.length > 0) await served.client.txn({ success: puts.splice(0, 125) })
  }
  beforeAll(fill, 60_000)

  test('thousands of keys are sorted by value, cut at the limit and counted', async () => {
    const found = await served.client.range({ ...ALL, sortTarget: 4, sortOrder: 1, limit: 4999n })
    expect(namesOf(found)).toEqual(NAMES.slice(1).toReversed())
    expect(found).toMatchObject({ count: 5000, more: true })
  })

  test('thousands of keys are streamed once each', async () => {
    const call = served.client.grpc.open('/etcdserverpb.KV/RangeStream')
    call.send(kv.encodeRangeRequest(kv.newRangeRequest(encoded<kv.RangeRequest>(ALL))))
    call.halfClose()
    await call.ended()
    const pieces = call.received.map((piece) => kv.decodeRangeStreamResponse(piece).rangeResponse!)
    expect(pieces.flatMap((piece) => namesOf(piece))).toEqual(NAMES)
  })

  test.each([
    ['only reads', [get(ALL), get({ key: 'none' }), get({ ...ALL, keysOnly: true, limit: 9n })]],
    [
      'goes through the log',
      [nested({ success: [get(ALL), nested({})] }), remove({ key: 'none' })],
    ],
  ])(
    'a large transaction that %s returns the same as JSON and over gRPC',
    async (_what, success) => {
      const compare = [guard(ALL.key, 'version', '=', 1, ALL.rangeEnd)]
      const request = kv.encodeTxnRequest(kv.newTxnRequest({ compare, success }))
      const answer = await served.client.ask('etcdserverpb.KV/Txn', request)
      const body = toJson('etcdserverpb.TxnRequest', request)
      const json = await ask(`${served.urls[0]}/v3/kv/txn`, { method: 'POST', body })
      expect(kv.decodeTxnResponse(answer).succeeded).toBe(true)
      expect(bodyOf(json.body)).toBe(bodyOf(toJson('etcdserverpb.TxnResponse', answer)))
    },
  )

  // This test comes last in the file, because it deletes the keys.
  test('a large delete returns every key that it removed, also in a transaction', async () => {
    const { deleted, prevKvs } = await served.client.delete({ ...ALL, prevKv: true })
    expect([deleted, namesOf({ kvs: prevKvs })]).toEqual([5000, NAMES])
    await fill()
    const { responses } = await served.client.txn({ success: [remove({ ...ALL, prevKv: true })] })
    const inner = responses[0]!.response!.value as kv.DeleteRangeResponse
    expect([inner.deleted, namesOf({ kvs: inner.prevKvs })]).toEqual([5000, NAMES])
  })
}
