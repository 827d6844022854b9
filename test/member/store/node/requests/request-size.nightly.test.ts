// The largest request and the most leases and roles that any settings accept fit the limits of
// peer frames, log records and snapshots.

import { expect, test } from 'vitest'
import { encodeRequest, type RequestBody } from '../../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../../member/src/store/apply/state-restorer.ts'
import { REQUEST_BYTES_MAX } from '../../../../../member/src/config/limits.ts'
import { initialMembershipOf } from '../../../../../member/src/store/node/start/recovery.ts'
import { FRAME_HEADER_BYTES } from '../../../../../member/src/store/transport/frame.ts'
import { DEFAULT_TRANSPORT_LIMITS } from '../../../../../member/src/store/transport/options.ts'
import { RecordEncoder } from '../../../../../member/src/store/wal/record.ts'
import { encodeNodeMessage } from '../../../../../member/src/store/transport/node-codec.ts'
import { encodePeerMessage } from '../../../../../member/src/wire/raft-codec.ts'
import { defaultSettings } from '../../../../support/member-cluster.ts'
import { MEMBER_IDS, ORIGIN } from '../../apply/random-requests.ts'

test('the largest entry fits a peer frame and a log record', () => {
  const most = Number.MAX_SAFE_INTEGER
  const data = new Uint8Array(REQUEST_BYTES_MAX + defaultSettings().requestOverheadBytes)
  const entries = [{ index: most, term: most, type: 'normal', data, change: undefined } as const]
  const header = { from: MEMBER_IDS[0]!, to: MEMBER_IDS[1]!, term: most }
  for (const payload of [
    encodeNodeMessage({
      type: 'Forward',
      term: most,
      origin: ORIGIN,
      requests: [{ sequence: most, data }],
    }),
    encodePeerMessage({
      ...header,
      type: 'MsgApp',
      prevIndex: most - 1,
      prevTerm: most,
      commit: most,
      entries,
    }),
  ]) {
    expect(payload.length + FRAME_HEADER_BYTES).toBeLessThan(DEFAULT_TRANSPORT_LIMITS.maxFrameBytes)
  }
  const record = new RecordEncoder().encode({ entries, hardState: undefined, snapshot: undefined })
  expect(record.length).toBeGreaterThan(data.length)
})

test('a state at every limit is restored from its snapshot', () => {
  const { members, confState } = initialMembershipOf('token', [{ name: 'n1', peerUrls: [] }])
  const machine = new StateMachine({ members: [{ ...members[0]!, level: 1 }], confState })
  const apply = (request: RequestBody): string => {
    const data = encodeRequest({ origin: ORIGIN, sequence: 1, request })
    const { outcome } = machine.applyNormal(machine.appliedIndex + 1, 1, data)!
    return outcome.type === 'refused' ? outcome.reason : 'done'
  }
  const fill = (requestOf: (id: string) => RequestBody): string => {
    for (let i = 1; ; i++) {
      const outcome = apply(requestOf(i.toString(16).padStart(16, '0')))
      if (outcome !== 'done') return outcome
    }
  }
  const [short, long] = [Buffer.of(1), Buffer.alloc(REQUEST_BYTES_MAX - 1, 1)]
  expect([
    apply({ type: 'finalize', level: 1, epoch: undefined }),
    apply({ type: 'put', key: short, value: long }),
    apply({ type: 'put', key: long.subarray(0, 2 ** 24 - 1), value: short }),
    fill((id) => ({ type: 'leaseGrant', id, ttlSeconds: Number.MAX_SAFE_INTEGER })),
    fill((id) => ({ type: 'auth', change: { action: 'addRole', role: id.repeat(1000) } })),
  ]).toEqual(['done', 'done', 'done', 'tooManyLeases', 'authFull'])
  const restorer = new StateMachineRestorer()
  for (const chunk of machine.capture().chunks()) restorer.addChunk(chunk)
  expect(restorer.finish().hash()).toBe(machine.hash())
})
