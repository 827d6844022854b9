// A read waits for the leader's confirmation unless all of its parts are serializable (guarantee
// 2).

import { expect, test } from 'vitest'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { range, txn } from '../../../../member/src/server/etcd-api/services/kv.ts'
import type { Method } from '../../../../member/src/server/etcd-api/service-context.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import type { WaitingRead } from '../../../../member/src/store/node/requests/reads.ts'
import * as kv from '../../../../member/src/wire/kv.gen.ts'
import { get } from '../../../system/etcd-api/support/operations.ts'
import { loneMember } from './lone-member.ts'

/** Returns true if the response came only after the read was confirmed. */
function waits(method: Method, request: Uint8Array): boolean {
  const { member, services } = loneMember(new Store())
  const waiting: WaitingRead[] = []
  Object.assign(member.requests, { enterRead: (read: WaitingRead) => waiting.push(read) })
  Object.assign(services, {
    admission: { maybeRefuse: () => false, maybeEnter: () => true, leave: () => undefined },
  })
  const codes: number[] = []
  const call: Call = {
    path: '',
    header: () => undefined,
    send: () => true,
    end: ({ code }) => void codes.push(code),
  }
  method(call, services).message(request)
  const isAnswered = codes.length > 0
  for (const read of waiting) read.confirmed()
  expect(codes).toEqual([0])
  return !isAnswered
}

test.each([false, true])('a range waits unless it is serializable (%s)', (serializable) => {
  const request = kv.newRangeRequest({ key: Buffer.from('a'), serializable })
  expect(waits(range, kv.encodeRangeRequest(request))).toBe(!serializable)
})

/** Each branch lists the `serializable` flags of its ranges. */
const BRANCHES = [[], [false], [true], [false, true], [true, false], [true, true]]

function readsOf(branch: readonly boolean[]): kv.RequestOp[] {
  return branch.map((serializable) => get({ key: 'a', serializable }))
}

test.each(BRANCHES.flatMap((success) => BRANCHES.map((failure) => [success, failure])))(
  'a transaction with the ranges %j, or else %j, waits unless all are serializable',
  (success, failure) => {
    const request = kv.newTxnRequest({ success: readsOf(success), failure: readsOf(failure) })
    expect(waits(txn, kv.encodeTxnRequest(request))).toBe([...success, ...failure].includes(false))
  },
)
