// Tests the status and member list of the etcd API field by field, and the errors of a failed
// leadership transfer.

import { expect, test } from 'vitest'
import { GRPC_SETTINGS } from '../../../support/grpc-settings.ts'
import { type ErrorCode, RaftbaseError } from '../../../../lib/errors.ts'
import { Alarms } from '../../../../member/src/store/apply/alarms.ts'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { PREFIX_BYTES } from '../../../../member/src/net/grpc/message-reader.ts'
import { METHODS } from '../../../../member/src/server/etcd-api/methods.ts'
import { Services } from '../../../../member/src/server/etcd-api/service-context.ts'
import type { Status } from '../../../../member/src/net/grpc/status.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import type { Admission } from '../../../../member/src/store/node/requests/admission.ts'
import { etcdMemberViews } from '../../../../member/src/store/node/cluster/change-rules.ts'
import type { NodeStatus } from '../../../../member/src/store/node/types.ts'
import { decodeMemberListResponse } from '../../../../member/src/wire/cluster.gen.ts'
import {
  decodeStatusResponse,
  encodeMoveLeaderRequest,
} from '../../../../member/src/wire/maintenance.gen.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { MEMBER_IDS, MemoryMemberNode } from '../../../support/memory-member-node.ts'
import { loneMember } from './lone-member.ts'

interface Answer {
  readonly ending: Status
  readonly message: Uint8Array
}

/**
 * Calls a method on a member that has this status and transfers leadership with `transferLeader`.
 */
function ask(
  path: string,
  status: Partial<NodeStatus>,
  request: Uint8Array = new Uint8Array(0),
  transferLeader = (): Promise<string> => Promise.resolve(''),
): Promise<Answer> {
  const { member, timers } = loneMember(new Store())
  const [memberId] = MEMBER_IDS
  const whole = { ...new MemoryMemberNode().status(), ...status }
  Object.assign(member, { memberId, leader: memberId, status: () => whole, transferLeader })
  const members = new Map(whole.members.map((one) => [one.id, { ...one, level: 1 }]))
  const learners = whole.members.filter(({ role }) => role === 'learner').map(({ id }) => id)
  const confState = { voters: [], votersOutgoing: [], learners, learnersNext: [], autoLeave: false }
  const clusterChanges = { listedMembers: () => etcdMemberViews({ members, confState }, 'token') }
  Object.assign(member, { clusterChanges, isLearner: whole.role === 'learner' })
  Object.assign(member.stateMachine, { alarms: new Alarms() })
  const services = new Services({
    budget: new ByteBudget(),
    ...GRPC_SETTINGS,
    node: { serving: member },
    admission: {
      maybeRefuse: () => false,
      maybeEnter: () => true,
      leave() {},
    } as unknown as Admission,
    clock: timers,
    timers,
    log: { error: () => undefined },
    requestTimeoutMs: 1000,
    messageBytesMax: () => 1000,
  })
  return new Promise((resolve) => {
    const call: Call = {
      path,
      header: () => undefined,
      send: () => true,
      end: (ending, message = new Uint8Array(PREFIX_BYTES)) =>
        resolve({ ending, message: message.subarray(PREFIX_BYTES) }),
    }
    METHODS.get(path)!(call, services).message(request)
  })
}

test('every numeric field of the status has the corresponding value', async () => {
  const path = '/etcdserverpb.Maintenance/Status'
  const figures = { committed: 9, applied: 8, lastIndex: 7, term: 6, revision: 5 }
  const sizes = { stateBytes: 30_000, quotaUsedBytes: 20_000, quotaBytes: 40_000 }
  const { message } = await ask(path, {
    ...figures,
    ...sizes,
    role: 'learner',
    alarms: ['NOSPACE'],
  })
  expect(decodeStatusResponse(message)).toMatchObject({
    raftIndex: 9,
    raftAppliedIndex: 8,
    raftTerm: 6,
    dbSize: 30_000,
    dbSizeInUse: 20_000,
    dbSizeQuota: 40_000,
    leader: 0xa1n,
    isLearner: true,
    errors: ['memberID:161 alarm:NOSPACE '],
  })
  const alone = await ask(path, {
    leader: undefined,
    quotaBytes: undefined,
    stateBytes: 0,
    quotaUsedBytes: 0,
  })
  expect(decodeStatusResponse(alone.message)).toMatchObject({
    leader: 0n,
    dbSize: 4096,
    dbSizeInUse: 4096,
    dbSizeQuota: -1,
    errors: ['etcdserver: no leader'],
  })
})

test('members are listed by id, and one that has never started has no name yet', async () => {
  const { members } = new MemoryMemberNode().status()
  const [one, two, three] = members
  const told = { members: [three!, { ...two!, version: '' }, one!] }
  const { message } = await ask('/etcdserverpb.Cluster/MemberList', told)
  const list = decodeMemberListResponse(message).members
  expect(list.map(({ ID, name, isLearner }) => [ID, name, isLearner])).toEqual([
    [0xa1n, 'n1', false],
    [0xa2n, '', false],
    [0xa3n, 'n3', true],
  ])
  expect(list[0]).toMatchObject({ peerURLs: one!.peerUrls, clientURLs: one!.clientUrls })
})

test.each<[ErrorCode, bigint, string]>([
  ['NOT_LEADER', 0xa2n, '9 etcdserver: not leader'],
  ['NO_LEADER', 0xa2n, '9 etcdserver: not leader'],
  ['NOT_READY', 0xa2n, '9 etcdserver: bad leader transferee: that member does not answer'],
  ['INVALID_ARGUMENT', 0xa2n, '9 etcdserver: bad leader transferee'],
  ['TIMEOUT', 0xa2n, '14 etcdserver: request timed out'],
  // The target is a learner, so no transfer is attempted.
  ['INTERNAL', 0xa3n, '9 etcdserver: bad leader transferee'],
])(
  'a leadership transfer that fails with %s for target %d returns %s',
  async (code, targetID, said) => {
    const { ending } = await ask(
      '/etcdserverpb.Maintenance/MoveLeader',
      {},
      encodeMoveLeaderRequest({ targetID }),
      () => Promise.reject(new RaftbaseError(code, 'x')),
    )
    expect(`${ending.code} ${ending.message}`).toBe(said)
  },
)
