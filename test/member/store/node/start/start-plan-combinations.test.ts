// Starts in which two things interact: the settings and the disk, a member without a name and its
// cluster, or a log and the snapshot before it.

import { describe, expect, test } from 'vitest'
import { clusterIdOf, DEFAULT_TOKEN, unnamedIdOf } from '../../../../../lib/contracts/identity.ts'
import { StateMachine } from '../../../../../member/src/store/apply/state-machine.ts'
import { identityOf } from '../../../../../member/src/store/node/identity.ts'
import { isMembersOwn } from '../../../../../member/src/store/node/snapshots/restore.ts'
import {
  describeCluster,
  type FoundCluster,
  planJoin,
} from '../../../../../member/src/store/node/start/join-plan.ts'
import { refuseMisplaced } from '../../../../../member/src/store/node/start/misplaced-data.ts'
import { initialMembershipOf } from '../../../../../member/src/store/node/start/recovery.ts'
import { ReplayedTail } from '../../../../../member/src/store/node/start/replayed-tail.ts'
import {
  BASE_START,
  type ConfiguredStart,
  type FoundDirectory,
  membersOf,
  planStart,
  type StartPlan,
} from '../../../../../member/src/store/node/start/start-plan.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import {
  METADATA_FILE,
  RESTORED_FILE,
  RESTORING_FILE,
  writeMetadata,
  writeTombstone,
} from '../../../../../member/src/store/wal/metadata.ts'
import { MemoryFileSystem } from '../../../../../member/src/simulator/environment/memory-file-system.ts'

const TOKEN = 'cases'
const at = (name: string, ...more: string[]) => ({
  name,
  peerUrls: [name, ...more].map((host) => `http://${host}:2380`),
})
const INITIAL_MEMBERS = [at('a'), at('b')]
const OWN = identityOf({ token: TOKEN, name: 'a', members: INITIAL_MEMBERS })
const SETTINGS: ConfiguredStart = {
  ...BASE_START,
  name: 'a',
  token: TOKEN,
  advertisePeerUrls: at('a').peerUrls,
  initialCluster: INITIAL_MEMBERS,
  initialClusterState: 'new',
}
const BLANK: FoundDirectory = { path: '/data', identity: undefined, isTombstoned: false }
const unnamed = (role: 'voter' | 'learner', number: number) =>
  unnamedIdOf(TOKEN, role, number) as MemberId

function summaryOf(plan: StartPlan): string {
  if (plan.type === 'start')
    return `${plan.identity.name} of ${plan.identity.token} with peer check ${plan.peerCheck}`
  if (plan.type === 'refuse')
    return (plan.error.details['reason'] as string | undefined) ?? plan.error.code
  return plan.type
}

const TRUSTING = { name: 'x', token: 'other', initialCluster: [at('x')], trustsDataDir: true }
const JOINED = { ...OWN, initialCluster: '' }
const JOINED_UNNAMED = { ...JOINED, memberId: unnamed('voter', 1) }

test.each<readonly [string, Partial<ConfiguredStart>, Partial<FoundDirectory>, string]>([
  [
    'that trusts its data ignores its settings',
    TRUSTING,
    { identity: OWN },
    'a of cases with peer check none',
  ],
  [
    'that trusts a restored snapshot asks all the same',
    TRUSTING,
    { restored: OWN },
    'a of cases with peer check bestEffort',
  ],
  [
    'that trusts a snapshot restored for one member is refused among several',
    { trustsDataDir: true },
    { restored: identityOf({ token: TOKEN, name: 'a', members: [at('a')] }) },
    'DATA_DIR_FOREIGN',
  ],
  [
    'that trusts the data of a removed one is refused',
    TRUSTING,
    { identity: OWN, isTombstoned: true },
    'MEMBER_REMOVED',
  ],
  [
    'that trusts a blank directory follows its settings',
    TRUSTING,
    {},
    'x of other with peer check bestEffort',
  ],
  [
    'that was restored with other initial members is refused',
    { initialCluster: [at('a')] },
    { restored: OWN },
    'DATA_DIR_FOREIGN',
  ],
  [
    'that was restored joins no cluster',
    { initialClusterState: 'existing' },
    { restored: OWN },
    'a of cases with peer check bestEffort',
  ],
  [
    'that has joined may be started as new',
    {},
    { identity: JOINED },
    'a of cases with peer check none',
  ],
  [
    'that has joined by name needs its token',
    { token: DEFAULT_TOKEN },
    { identity: JOINED },
    'DATA_DIR_FOREIGN',
  ],
  [
    'that has joined without a name needs no token',
    { token: DEFAULT_TOKEN },
    { identity: JOINED_UNNAMED },
    'a of cases with peer check none',
  ],
  [
    'that has joined without a name accepts no other token',
    { token: 'other' },
    { identity: JOINED_UNNAMED },
    'DATA_DIR_FOREIGN',
  ],
  [
    'of several is not moved alone',
    { initialCluster: [{ ...at('x'), name: 'a' }] },
    { identity: OWN },
    'DATA_DIR_FOREIGN',
  ],
])('a member %s', (_, settings, found, expected) => {
  expect(
    summaryOf(planStart({ ...SETTINGS, ...settings }, { ...BLANK, ...found }, undefined)),
  ).toBe(expected)
})

test('initial members with several addresses are the same after a restart', () => {
  const members = [at('a', 'a2'), at('b')]
  const recorded = membersOf(identityOf({ token: TOKEN, name: 'a', members }).initialCluster)
  expect(recorded.map(({ name, peerUrls }) => [name, new Set(peerUrls)])).toEqual(
    members.map(({ name, peerUrls }) => [name, new Set(peerUrls)]),
  )
})

describe('under a membership file', () => {
  const members = INITIAL_MEMBERS.map(({ name, peerUrls }, ordinal) => ({
    name,
    ordinal,
    incarnation: 1,
    state: 'Voter' as const,
    peerUrl: peerUrls[0]!,
  }))
  const { initialCluster } = OWN
  const file = {
    schema: 1,
    cluster: 'test/a',
    token: TOKEN,
    epoch: 1,
    initialCluster,
    clusterId: clusterIdOf(TOKEN, initialCluster),
    members,
  } as const

  test('a blank initial member bootstraps no empty cluster where one is to be restored', () => {
    const document = { ...file, phase: 'Bootstrapping', restored: true } as const
    const plans = [{}, { restored: OWN }, { identity: OWN }].map((found) =>
      planStart(SETTINGS, { ...BLANK, ...found }, { document, problem: undefined }),
    )
    expect(plans.map(({ type }) => type)).toEqual(['park', 'start', 'start'])
  })

  test('a joined member that has received nothing yet finds its peers in the file after a restart', () => {
    const document = { ...file, phase: 'Running' } as const
    expect(
      planStart(SETTINGS, { ...BLANK, identity: JOINED }, { document, problem: undefined }),
    ).toMatchObject({ members: [], peers: [at('b')] })
  })
})

describe('a member that was added without a name', () => {
  type Found = FoundCluster['members'][number]
  const initialMember: Found = { ...at('a'), id: OWN.memberId, role: 'voter', hasStarted: true }
  const waiting = (host: string, id: MemberId): Found => ({
    ...at(host),
    name: '',
    id,
    role: 'learner',
    hasStarted: false,
  })
  const own = waiting('n', unnamed('learner', 1))
  const STARTS = 'n of cases with peer check majority'

  test.each<readonly [string, readonly Found[], Partial<ConfiguredStart>, string]>([
    [
      'is found by its address among others that wait',
      [waiting('m', unnamed('voter', 2)), own],
      { learnersMax: 1 },
      STARTS,
    ],
    [
      'does not join more learners than it allows',
      [waiting('m', unnamed('learner', 2)), own],
      { learnersMax: 1 },
      'tooManyLearners',
    ],
    [
      'takes any token if it trusts its data',
      [own],
      { token: 'other', trustsDataDir: true },
      STARTS,
    ],
    [
      'advertises all addresses that it was added with',
      [{ ...own, ...at('n', 'n2'), name: '' }],
      {},
      'peerUrls',
    ],
    [
      'advertises them in any order',
      [{ ...own, ...at('n2', 'n'), name: '' }],
      { advertisePeerUrls: at('n', 'n2').peerUrls },
      STARTS,
    ],
    ['is given every member', [own], { initialCluster: [at('n')] }, 'peerUrls'],
    ['is given no other in its place', [own], { initialCluster: [at('x'), at('n')] }, 'peerUrls'],
    [
      'does not start blank again under another name',
      [{ ...own, name: 'old', hasStarted: true }],
      {},
      'AWAITING_REPLACEMENT',
    ],
  ])('%s', (_, others, settings, expected) => {
    const members = [initialMember, ...others]
    const configured = {
      ...SETTINGS,
      name: 'n',
      advertisePeerUrls: at('n').peerUrls,
      initialCluster: members,
      ...settings,
    }
    const plan = planJoin(
      configured,
      [{ clusterId: OWN.clusterId, epoch: 1, members, token: TOKEN }],
      '/data',
    )
    expect([summaryOf(plan), plan.type === 'start' ? plan.identity.memberId : own.id]).toEqual([
      expected,
      own.id,
    ])
  })

  test('is sent the token, which is no longer sent once it has a name', () => {
    const tokenBeside = (name: string) =>
      describeCluster(new StateMachine(initialMembershipOf(TOKEN, [at('a'), at(name)])), TOKEN)!
        .token
    expect([tokenBeside(''), tokenBeside('n')]).toEqual([TOKEN, undefined])
  })
})

test.each([
  ['its own', METADATA_FILE, {}, true],
  ['one that was restored for it', RESTORED_FILE, {}, true],
  ['one whose restore was not finished', RESTORING_FILE, {}, false],
  ['that of another member', METADATA_FILE, { name: 'b' }, false],
  ['that of another cluster', METADATA_FILE, { token: 'other' }, false],
])(
  'a restore and the search for misplaced data agree on a directory that is %s',
  async (_, file, other, isOwn) => {
    const fs = new MemoryFileSystem()
    for (const path of ['/top', '/top/data', '/top/data/below']) await fs.makeDirectory(path)
    await writeMetadata(
      fs,
      '/top/data',
      identityOf({ token: TOKEN, name: 'a', members: INITIAL_MEMBERS, ...other }),
      file,
    )
    // The in-memory disk lists only files.
    const filesIn = fs.readDirectory.bind(fs)
    fs.readDirectory = async (path) => [
      ...(await filesIn(path)),
      ...(path === '/top' ? ['data'] : []),
    ]
    const isRefused = (path: string) =>
      refuseMisplaced(fs, path, OWN).then(
        () => false,
        () => true,
      )
    const options = { fs, directory: '/top/data', name: 'a', token: TOKEN }

    expect([
      await isMembersOwn(options),
      await isRefused('/top'),
      await isRefused('/top/data/below'),
    ]).toEqual([isOwn, isOwn, isOwn])
    await writeMetadata(fs, '/top', OWN, RESTORED_FILE)
    await writeTombstone(fs, '/top/data', OWN.memberId)
    expect([await isMembersOwn(options), await isRefused('/top')]).toEqual([false, false])
  },
)

test.each([
  ['an earlier term', 2, { term: 3, vote: undefined }],
  ['its term', 3, { term: 3, vote: OWN.memberId }],
  ['a later term', 4, { term: 4, vote: OWN.memberId }],
])('after a snapshot, a vote of %s is kept for that term alone (§5.2)', (_, term, expected) => {
  const stateMachine = new StateMachine(initialMembershipOf(TOKEN, INITIAL_MEMBERS))
  stateMachine.applyNormal(1, 3, new Uint8Array(0))
  const after = { index: 1, term: 3, confState: stateMachine.confState }
  const tail = new ReplayedTail({
    stateMachine,
    after,
    tailBytesMax: () => 0,
    log: { error: () => undefined },
  })
  expect(tail.initialState({ term, vote: OWN.memberId, commit: 0 }).hardState).toEqual({
    ...expected,
    commit: 1,
  })
})
