// Joining an existing cluster through settings (-initial-cluster-state existing): which members
// start, and which are refused with which of etcd's texts.

import { describe, expect, test } from 'vitest'
import { unnamedIdOf } from '../../../../../lib/contracts/identity.ts'
import { memberIdOf } from '../../../../../member/src/store/node/identity.ts'
import {
  type FoundCluster,
  type JoinPlan,
  planJoin,
} from '../../../../../member/src/store/node/start/join-plan.ts'
import {
  BASE_START,
  type ConfiguredStart,
} from '../../../../../member/src/store/node/start/start-plan.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'

const TOKEN = 'demo'
const CLUSTER_ID = 'c'.repeat(16)
const url = (name: string): string => `http://${name}:2380`

function member(
  name: string,
  changed: Partial<FoundCluster['members'][number]> & { readonly incarnation?: number } = {},
): FoundCluster['members'][number] {
  const { incarnation = 1, ...rest } = changed
  const id = memberIdOf(TOKEN, name, incarnation)
  return { id, name, role: 'voter', peerUrls: [url(name)], hasStarted: true, ...rest }
}

const INITIAL_MEMBERS = [member('n1'), member('n2'), member('n3')]
const NEW = member('n4', { role: 'learner', hasStarted: false })

function cluster(changed: Partial<FoundCluster> = {}): FoundCluster {
  return { clusterId: CLUSTER_ID, epoch: 9, members: [...INITIAL_MEMBERS, NEW], ...changed }
}

function join(
  answers: readonly FoundCluster[],
  { name = 'n4', names = ['n1', 'n2', 'n3', 'n4'], token = TOKEN, peerUrl = '' } = {},
): JoinPlan {
  const configured: ConfiguredStart = {
    ...BASE_START,
    name,
    token,
    advertisePeerUrls: [peerUrl === '' ? url(name) : peerUrl],
    initialCluster: names.map((one) => ({ name: one, peerUrls: [url(one)] })),
    initialClusterState: 'existing',
  }
  return planJoin(configured, answers, '/data')
}

function refusal(plan: JoinPlan): string {
  return plan.type === 'refuse' ? `${plan.error.code}: ${plan.error.message}` : plan.type
}

test('a member that was added starts under its ID, after asking a majority', () => {
  const plan = join([cluster()])
  expect(plan).toMatchObject({
    type: 'start',
    identity: {
      clusterId: CLUSTER_ID,
      memberId: NEW.id,
      name: 'n4',
      incarnation: 1,
      token: TOKEN,
      initialCluster: '',
    },
    members: [],
    peerCheck: 'majority',
  })
  const { peers, voters } = plan as Extract<JoinPlan, { type: 'start' }>
  expect(peers.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3'])
  expect(voters.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3'])
})

test('a member that replaces a lost disk under its name and address takes the incarnation it was added with', () => {
  const next = member('n3', { role: 'learner', hasStarted: false, incarnation: 4 })
  const plan = join([cluster({ members: [...INITIAL_MEMBERS, next] })], {
    name: 'n3',
    names: ['n1', 'n2', 'n3'],
  })
  expect(plan).toMatchObject({ type: 'start', identity: { memberId: next.id, incarnation: 4 } })
})

test('of several responses, the one with the newest epoch counts', () => {
  const old = cluster({ epoch: 3, members: INITIAL_MEMBERS })
  expect(join([old, cluster(), old]).type).toBe('start')
  expect(refusal(join([old]))).toMatch(/^CONFIG_INVALID/)
})

describe('a member that was added without a name', () => {
  const id = unnamedIdOf(TOKEN, 'voter', 1) as MemberId
  const waiting = cluster({ members: [...INITIAL_MEMBERS, { ...NEW, id, name: '' }], token: TOKEN })

  test.each([TOKEN, 'raftbase'])(
    'starts with the token of the cluster when it is given %s',
    (token) => {
      expect(join([waiting], { token })).toMatchObject({
        type: 'start',
        identity: { memberId: id, name: 'n4', token: TOKEN },
        peerCheck: 'majority',
      })
    },
  )

  test('is refused with the token of another cluster', () => {
    expect(refusal(join([waiting], { token: 'other' }))).toMatch(/another cluster token/)
  })

  test('takes a long name only into a cluster that cannot roll back to 0.2.0', () => {
    const long = { name: 'n'.repeat(64), peerUrl: url('n4') }
    expect(refusal(join([waiting], long))).toMatch(/^LEVEL_UNSUPPORTED.*raftbase finalize/)
    expect(join([{ ...waiting, level: 1 }], long).type).toBe('refuse')
    expect(join([{ ...waiting, level: 2 }], long).type).toBe('start')
  })

  test('is refused under the name of another member', () => {
    const plan = join([waiting], { name: 'n3', peerUrl: url('n4') })
    expect(refusal(plan)).toMatch(/^CONFIG_INVALID: the name n3 is that of the member/)
  })
})

describe('a joining member is refused', () => {
  test.each<[string, JoinPlan, string]>([
    [
      'when no peer responds',
      join([]),
      'PEER_UNREACHABLE: cannot fetch cluster info from peer urls: could not retrieve cluster information from ' +
        'the given URLs; start n1 or n2 or n3, or correct -initial-cluster',
    ],
    [
      'when it names no peer',
      join([], { names: ['n4'] }),
      'PEER_UNREACHABLE: cannot fetch cluster info from peer urls: could not retrieve cluster information from ' +
        'the given URLs; -initial-cluster names nobody but n4: give it as "raftbase member add" has shown it',
    ],
    [
      'when the peers are of two clusters',
      join([cluster(), cluster({ clusterId: 'd'.repeat(16) })]),
      'CLUSTER_MISMATCH: the peers belong to different clusters: correct -initial-cluster',
    ],
    [
      'when it was not added',
      join([cluster({ members: INITIAL_MEMBERS })]),
      'CONFIG_INVALID: error validating peerURLs n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380: member count is unequal; n4 has not been added: raftbase member add n4',
    ],
    [
      'when the list has a member too few',
      join([cluster()], { names: ['n1', 'n2', 'n4'] }),
      'CONFIG_INVALID: error validating peerURLs n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380,n4=http://n4:2380: member count is unequal; give -initial-cluster as the cluster has it, or correct that first (raftbase member update)',
    ],
    [
      'when the list has a member under another URL',
      join([
        cluster({
          members: [member('n1', { peerUrls: ['http://x:1'] }), ...INITIAL_MEMBERS.slice(1), NEW],
        }),
      ]),
      'CONFIG_INVALID: error validating peerURLs n1=http://x:1,n2=http://n2:2380,n3=http://n3:2380,n4=http://n4:2380: PeerURLs: no match found for existing member (n1, http://n1:2380); give -initial-cluster as the cluster has it, or correct that first (raftbase member update)',
    ],
    [
      'when it advertises other URLs than it was added with',
      join([cluster()], { peerUrl: 'http://elsewhere:1' }),
      'CONFIG_INVALID: error validating peerURLs n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380,n4=http://n4:2380: this member advertises http://elsewhere:1, it was added under other URLs; correct -advertise-peer-url, or the cluster (raftbase member update n4)',
    ],
    [
      'when the token is not that of the cluster',
      join([cluster()], { token: 'other' }),
      'CONFIG_INVALID: the member that was added has an id of another cluster token',
    ],
    [
      'when the cluster knows it as a voter',
      join([cluster()], { name: 'n2' }),
      `AWAITING_REPLACEMENT: member ${INITIAL_MEMBERS[1]!.id} has already been bootstrapped: ` +
        'the data directory is blank, but the cluster knows n2 as a member; it has to be replaced ' +
        'under a new id, unless its data is elsewhere: check -data-dir',
    ],
    [
      'when it has started before: it has lost its disk',
      join([cluster({ members: [...INITIAL_MEMBERS, { ...NEW, hasStarted: true }] })]),
      `AWAITING_REPLACEMENT: member ${NEW.id} has already been bootstrapped: ` +
        'the data directory is blank, but the cluster knows n4 as a member; it has to be replaced ' +
        'under a new id, unless its data is elsewhere: check -data-dir',
    ],
  ])('%s', (_when, plan, said) => {
    expect(refusal(plan)).toBe(said)
  })
})
