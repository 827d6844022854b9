// Tests the error that a program gets for a request that was sent more than once.

import { expect, test } from 'vitest'
import { Caller, SYSTEM_DEPENDENCIES } from '../../../member/src/client/caller.ts'
import type { Channel } from '../../../member/src/client/channel.ts'
import { TXN } from '../../../member/src/client/methods.ts'
import { status } from '../../../member/src/grpc/status.ts'
import { newTxnRequest } from '../../../member/src/wire/kv.gen.ts'

test.each([
  ['request timed out', 'OUTCOME_UNKNOWN'],
  ['no leader', 'NO_SPACE'],
])('a write that met "%s" and then a refusal ends with %s', async (first, code) => {
  const endings = [
    status('unavailable', `etcdserver: ${first}`),
    status('resourceExhausted', 'etcdserver: mvcc: database space exceeded'),
  ]
  const channel = { call: () => Promise.resolve({ status: endings.shift() }) } as unknown as Channel
  const caller = new Caller(channel, SYSTEM_DEPENDENCIES)
  const written = caller.call({ ...TXN, isIdempotent: true }, newTxnRequest())
  await expect(written).rejects.toMatchObject({ code })
  expect(endings).toEqual([])
})
