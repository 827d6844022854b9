// Tests the error that a program gets once a request is no longer retried.

import { expect, test } from 'vitest'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../../member/src/client/rpc-client.ts'
import type { Channel, Reply } from '../../../member/src/client/channel.ts'
import { RANGE, TXN } from '../../../member/src/client/methods.ts'
import { status } from '../../../member/src/net/grpc/status.ts'
import { newRangeRequest, newTxnRequest } from '../../../member/src/wire/kv.gen.ts'

test.each([
  ['request timed out', 'OUTCOME_UNKNOWN'],
  ['no leader', 'NO_SPACE'],
])('a write that met "%s" and then a refusal ends with %s', async (first, code) => {
  const endings = [
    status('unavailable', `etcdserver: ${first}`),
    status('resourceExhausted', 'etcdserver: mvcc: database space exceeded'),
  ]
  const channel = { call: () => Promise.resolve({ status: endings.shift() }) } as unknown as Channel
  const rpc = new RpcClient(channel, SYSTEM_DEPENDENCIES)
  const written = rpc.call({ ...TXN, isIdempotent: true }, newTxnRequest())
  await expect(written).rejects.toMatchObject({ code })
  expect(endings).toEqual([])
})

const SILENT: Reply = {
  status: { ...status('unavailable', 'no response'), details: { reason: 'memberSilent' } },
}
const UNSENT: Reply = { status: status('unavailable', 'closed'), isUnsent: true }

test.each([
  ['a silent member', SILENT, false, ['TIMEOUT', 'OUTCOME_UNKNOWN'], 'memberSilent'],
  ['close() after sending', { status: UNSENT.status }, true, ['SHUTTING_DOWN', 'OUTCOME_UNKNOWN']],
  ['close() before sending', UNSENT, true, ['SHUTTING_DOWN', 'SHUTTING_DOWN']],
])('only a write can be in doubt after %s', async (_, reply, isClosed, codes, reason?: string) => {
  const channel = { isClosed, call: () => Promise.resolve(reply) } as unknown as Channel
  const rpc = new RpcClient(channel, SYSTEM_DEPENDENCIES)
  const results = await Promise.allSettled([
    rpc.call(RANGE, newRangeRequest(), { timeoutMs: 1 }),
    rpc.call(TXN, newTxnRequest(), { timeoutMs: 1 }),
  ])
  const details = reason === undefined ? {} : { reason }
  expect(results).toMatchObject(codes.map((code) => ({ reason: { code, details } })))
})
