// Compares random writes in batches with the same writes in entries of their own.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { fromDelete, fromTxn } from '../../../../member/src/store/apply/kv-convert.ts'
import { expiriesOf } from '../../../../member/src/store/apply/put-expiries.ts'
import {
  decodeRequest,
  decodeWrite,
  encodeRequest,
  type RequestBody,
} from '../../../../member/src/store/apply/request.ts'
import { encodeResults } from '../../../../member/src/store/apply/responses.ts'
import { isBulk, StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { atOnce } from '../../../../member/src/store/mvcc/store.ts'
import { type BatchCall, BatchCallKind as KIND } from '../../../../member/src/wire/batch.gen.ts'
import * as keys from '../../../../member/src/wire/keys.gen.ts'
import { encodeDeleteRangeRequest } from '../../../../member/src/wire/kv.gen.ts'
import { stateOf } from '../../../support/snapshot-files.ts'
import { randomTimedBody } from './random-requests.ts'

const ID = 'a'.repeat(16)
const OPEN = {
  type: 'batch',
  client: ID,
  session: 2,
  sequence: 0,
  oldestAwaited: 0,
  writes: [],
} as const

function callsOf(body: RequestBody): BatchCall[] {
  if (body.type === 'put')
    return callsOf({
      type: 'txn',
      compares: [],
      success: [{ type: 'put', put: body }],
      failure: [],
    })
  if (body.type === 'deleteRange')
    return [{ kind: KIND.DELETE_RANGE, request: encodeDeleteRangeRequest(fromDelete(body)) }]
  if (body.type === 'touch')
    return [{ kind: KIND.TOUCH, request: keys.encodeTouchRequest(keys.newTouchRequest(body)) }]
  if (body.type === 'increment')
    return [
      {
        kind: KIND.INCREMENT,
        request: keys.encodeIncrementRequest(keys.newIncrementRequest(body)),
      },
    ]
  if (body.type !== 'txn') return []
  return [
    {
      kind: KIND.EXPIRING_TXN,
      request: keys.encodeExpiringTxnRequest({ txn: fromTxn(body), expiries: expiriesOf(body) }),
    },
  ]
}

function apply(
  machine: StateMachine,
  request: RequestBody,
  timeMs: number,
  { slices = false } = {},
) {
  const data = encodeRequest({ origin: ID, sequence: 1, request, timeMs, quotaBytes: 2500 })
  const [decoded, index] = [decodeRequest(data), machine.appliedIndex + 1]
  if (!slices || !isBulk(decoded, { isCostlyTxn: () => true }))
    return machine.applyNormal(index, 1, data)!.outcome
  return atOnce(machine.applyInSlices({ index, term: 1 }, decoded, { skipsRanges: true })).outcome
}

function started(): StateMachine {
  const { members, confState } = stateOf([])
  const machine = new StateMachine({
    members: Array.from(members.values(), (one) => ({ ...one, level: 4 })),
    confState,
  })
  apply(machine, { type: 'finalize', level: 4, epoch: undefined }, 1)
  apply(machine, OPEN, 1)
  return machine
}

test('writes have the same results and effects in a batch, in slices or at once', () => {
  const prng = new SeededPrng(1)
  const [single, whole, sliced] = [started(), started(), started()]
  for (let sequence = 1; sequence < 3000; sequence++) {
    const bodies = Array.from({ length: 1 + prng.next(4) }, () =>
      randomTimedBody(prng, single.store.revision),
    )
    const writes = bodies.flatMap(callsOf).map((call) => ({ call, request: decodeWrite(call) }))
    if (writes.length === 0) continue
    const outcomes = writes.map(({ request }) => apply(single, request, 20 * sequence))
    const results = encodeResults(writes, outcomes, Infinity)
    const batch = { ...OPEN, sequence, oldestAwaited: sequence, writes }
    for (const machine of [whole, sliced, sliced]) {
      const outcome = apply(machine, batch, 20 * sequence, { slices: machine === sliced })
      expect(outcome.type === 'batch' && outcome.results?.join()).toBe(results.join())
    }
  }
  expect(single.store.revision).toBeGreaterThan(1000)
  expect(
    new Set([single, whole, sliced].map(({ store }) => atOnce(store.fingerprint(100)))).size,
  ).toBe(1)
})
