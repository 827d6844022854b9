// After a client half-closes a keep-alive call, each renewal still gets its response, in order,
// before the call ends.

import { expect, test } from 'vitest'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { keepAlive } from '../../../../member/src/server/etcd-api/services/keep-alive.ts'
import { PREFIX_BYTES } from '../../../../member/src/net/grpc/message-reader.ts'
import { OK } from '../../../../member/src/net/grpc/status.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import type { WaitingLease } from '../../../../member/src/store/node/requests/leases.ts'
import {
  decodeLeaseKeepAliveResponse,
  encodeLeaseKeepAliveRequest,
} from '../../../../member/src/wire/lease.gen.ts'
import { loneMember } from './lone-member.ts'

test('a client that has half-closed gets its pending responses', () => {
  const { services, member } = loneMember(new Store())
  const waiting: WaitingLease[] = []
  const leases = { enter: (question: WaitingLease) => waiting.push(question), abandon() {} }
  Object.assign(member, { leases })
  const heard: unknown[] = []
  const call: Call = {
    path: '/etcdserverpb.Lease/LeaseKeepAlive',
    header: () => undefined,
    send(message) {
      const { ID, TTL } = decodeLeaseKeepAliveResponse(message.subarray(PREFIX_BYTES))
      return heard.push([ID, TTL]) > 0
    },
    end: (status) => void heard.push(status),
  }
  const handler = keepAlive(call, services)
  for (const ID of [7n, 8n]) handler.message(encodeLeaseKeepAliveRequest({ ID }))
  handler.halfClosed()
  const [first, second] = waiting as [WaitingLease, WaitingLease]
  second.responded(undefined)
  expect(heard).toEqual([])
  first.responded({ remainingMs: 5000, grantedSeconds: 5 })
  expect(heard).toEqual([[7n, 5n], [8n, 0n], OK])
})
