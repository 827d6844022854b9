// The start plan for each combination of data directory, settings and membership file.

import { describe, expect, test } from 'vitest'
import { unreachable } from '../../../../../lib/assert.ts'
import { clusterIdOf } from '../../../../../lib/contracts/identity.ts'
import type {
  MembershipDocument,
  MembershipEntry,
} from '../../../../../lib/contracts/membership-file.ts'
import {
  type Identity,
  identityOf,
  memberIdOf,
} from '../../../../../member/src/store/node/identity.ts'
import {
  BASE_START,
  type ConfiguredStart,
  type FoundDirectory,
  planStart,
  type StartPlan,
} from '../../../../../member/src/store/node/start/start-plan.ts'

const TOKEN = 't'
const INITIAL_MEMBERS = ['a', 'b', 'c'].map((name) => ({ name, peerUrls: [`http://${name}:2380`] }))
const INITIAL_CLUSTER = 'a=http://a:2380,b=http://b:2380,c=http://c:2380'
const CLUSTER_ID = clusterIdOf(TOKEN, INITIAL_CLUSTER)

function configured(changed: Partial<ConfiguredStart> = {}): ConfiguredStart {
  return {
    ...BASE_START,
    name: 'a',
    token: TOKEN,
    advertisePeerUrls: ['http://a:2380'],
    initialCluster: INITIAL_MEMBERS,
    initialClusterState: 'new',
    ...changed,
  }
}

function identity(changed: Partial<Identity> = {}): Identity {
  return { ...identityOf({ token: TOKEN, name: 'a', members: INITIAL_MEMBERS }), ...changed }
}

function found(changed: Partial<FoundDirectory> = {}): FoundDirectory {
  return { path: '/data', identity: undefined, isTombstoned: false, ...changed }
}

function entry(name: string, changed: Partial<MembershipEntry> = {}): MembershipEntry {
  const peerUrl = `http://${name}:2380`
  return { name, ordinal: 0, incarnation: 1, state: 'Voter', peerUrl, ...changed }
}

function file(changed: Partial<MembershipDocument> = {}): MembershipDocument {
  return {
    schema: 1,
    cluster: 'ns/demo',
    token: TOKEN,
    phase: 'Bootstrapping',
    clusterId: CLUSTER_ID,
    epoch: 1,
    initialCluster: INITIAL_CLUSTER,
    members: [entry('a'), entry('b'), entry('c')],
    ...changed,
  }
}

const used = found({ identity: identity() })
const running = (members = file().members): MembershipDocument =>
  file({ phase: 'Running', members })

function underFile(directory: FoundDirectory, document: MembershipDocument | undefined): StartPlan {
  const problem = document === undefined ? 'cannot be read (ENOENT)' : undefined
  return planStart(configured(), directory, { document, problem })
}

/** The plan in a few words. */
function summaryOf(plan: StartPlan): string {
  switch (plan.type) {
    case 'start':
      return `start with peer check ${plan.peerCheck}`
    case 'join':
      return `join by ${plan.peers.map(({ name }) => name).join(' ')}`
    case 'park':
      return `park ${plan.directory.state} ${plan.directory.code ?? '-'}`
    case 'refuse':
      return `refuse ${plan.error.code}`
    default:
      return unreachable(plan)
  }
}

describe('without a membership file', () => {
  test.each<[string, FoundDirectory, Partial<ConfiguredStart>, string]>([
    ['a blank directory', found(), {}, 'start with peer check bestEffort'],
    [
      'a blank directory in an existing cluster',
      found(),
      { initialClusterState: 'existing' },
      'join by b c',
    ],
    ['its own data', used, {}, 'start with peer check none'],
    ['data of another name', used, { name: 'b' }, 'refuse DATA_DIR_FOREIGN'],
    ['data of another token', used, { token: 'u' }, 'refuse DATA_DIR_FOREIGN'],
    [
      'data of other initial members',
      used,
      {
        initialCluster: INITIAL_MEMBERS.map(({ name }) => ({
          name,
          peerUrls: [`http://other-${name}`],
        })),
      },
      'refuse DATA_DIR_FOREIGN',
    ],
    [
      "data, and today's members as if they were to make the cluster",
      used,
      { initialCluster: INITIAL_MEMBERS.slice(0, 2) },
      'start with peer check none',
    ],
    [
      'data of the only member, which has moved',
      found({
        identity: identityOf({ token: TOKEN, name: 'a', members: INITIAL_MEMBERS.slice(0, 1) }),
      }),
      { initialCluster: [{ name: 'a', peerUrls: ['http://moved:2380'] }] },
      'start with peer check none',
    ],
    [
      "data, and today's members",
      used,
      { initialClusterState: 'existing', initialCluster: INITIAL_MEMBERS.slice(0, 1) },
      'start with peer check none',
    ],
    [
      'data of a removed member',
      found({ identity: identity(), isTombstoned: true }),
      {},
      'refuse MEMBER_REMOVED',
    ],
  ])('a member plans its start for %s', (_what, directory, settings, expected) => {
    expect(summaryOf(planStart(configured(settings), directory, undefined))).toBe(expected)
  })

  test.each<[Partial<ConfiguredStart>, string]>([
    [{ name: 'b' }, 'belongs to another member: it belongs to a: start it with -name a'],
    [
      { name: 'b', initialCluster: [{ name: 'b', peerUrls: ['http://a:2380'] }] },
      'belongs to another member: it belongs to a: start it with -name a',
    ],
    [{ token: 'u' }, 'belongs to another cluster: start it with -initial-cluster-token t'],
    [
      {
        initialCluster: [
          { name: 'a', peerUrls: ['http://x'] },
          { name: 'y', peerUrls: [] },
        ],
      },
      '-initial-cluster-state existing',
    ],
  ])('a refusal names the remedy: %j', (settings, remedy) => {
    const plan = planStart(configured(settings), used, undefined)
    expect(plan.type === 'refuse' && plan.error.message).toContain(remedy)
  })

  test('a log begins with the members recorded beside it, whatever the current settings say', () => {
    const settings = configured({
      initialClusterState: 'existing',
      initialCluster: INITIAL_MEMBERS.slice(0, 1),
    })
    expect(planStart(settings, used, undefined)).toMatchObject({ members: INITIAL_MEMBERS })
  })
})

describe('with a membership file', () => {
  const second = entry('a', { incarnation: 2 })
  test.each<[string, FoundDirectory, MembershipDocument | undefined, string]>([
    ['no file yet, blank', found(), undefined, 'park Fresh -'],
    ['no file, its own data', used, undefined, 'start with peer check none'],
    ['bootstrapping, blank', found(), file(), 'start with peer check bestEffort'],
    ['formed, blank', found(), file({ formed: true }), 'start with peer check majority'],
    ['bootstrapping, its own data', used, file(), 'start with peer check none'],
    ['running, blank voter', found(), running(), 'park AwaitingReplacement AWAITING_REPLACEMENT'],
    [
      'running, blank learner',
      found(),
      running([entry('a', { state: 'Learner', incarnation: 2 }), entry('b')]),
      'start with peer check majority',
    ],
    ['running, blank and not listed', found(), running([entry('b'), entry('c')]), 'park Fresh -'],
    ['running, its own data', used, running(), 'start with peer check none'],
    ['running, data and not listed', used, running([entry('b')]), 'start with peer check none'],
    [
      'running, data of a disk that was given up',
      used,
      running([second, entry('b')]),
      'park Tombstoned MEMBER_REMOVED',
    ],
    [
      'running, data ahead of the file',
      found({ identity: identity({ incarnation: 3 }) }),
      running(),
      'start with peer check none',
    ],
    [
      'data of another cluster',
      found({ identity: identity({ clusterId: '00000000000000ff' }) }),
      running(),
      'park ForeignCluster DATA_DIR_FOREIGN',
    ],
    [
      'data of another token',
      found({ identity: identity({ token: 'u' }) }),
      running(),
      'park ForeignCluster DATA_DIR_FOREIGN',
    ],
    [
      'data of another member',
      found({ identity: identity({ name: 'b' }) }),
      running(),
      'park ForeignCluster DATA_DIR_FOREIGN',
    ],
    [
      'data of another member, no file',
      found({ identity: identity({ name: 'b' }) }),
      undefined,
      'park ForeignCluster DATA_DIR_FOREIGN',
    ],
    ['recovering, blank', found(), file({ phase: 'Recovering' }), 'park Fresh -'],
    ['recovering, its own data', used, file({ phase: 'Recovering' }), 'park Valid -'],
    [
      'a removed member, whatever the file says',
      found({ identity: identity(), isTombstoned: true }),
      running(),
      'park Tombstoned MEMBER_REMOVED',
    ],
    [
      'an entry with another address',
      found(),
      file({ members: [entry('a', { peerUrl: 'http://x:2380' })] }),
      'park Fresh -',
    ],
  ])('a member plans its start for: %s', (_what, directory, document, expected) => {
    expect(summaryOf(underFile(directory, document))).toBe(expected)
  })

  test('a learner joins under its incarnation, with the current members as its peers', () => {
    const learner = entry('a', { state: 'Learner', incarnation: 2 })
    const other = entry('d', { incarnation: 4, state: 'Learner' })
    const plan = underFile(found(), running([learner, entry('b'), other]))
    expect(plan).toMatchObject({
      type: 'start',
      identity: { clusterId: CLUSTER_ID, memberId: memberIdOf(TOKEN, 'a', 2), incarnation: 2 },
      members: [],
      peers: [
        { id: memberIdOf(TOKEN, 'b', 1), peerUrls: ['http://b:2380'] },
        { id: memberIdOf(TOKEN, 'd', 4), peerUrls: ['http://d:2380'] },
      ],
      voters: [{ name: 'b', peerUrls: ['http://b:2380'] }],
    })
  })

  test('an initial member bootstraps the cluster under the same ID as the others', () => {
    const { clusterId: _, ...withoutId } = file()
    const plan = underFile(found(), withoutId)
    expect(plan).toMatchObject({ identity: identity(), members: INITIAL_MEMBERS })
  })
})

describe('a directory into which a snapshot was restored', () => {
  const restored = identity({ clusterId: 'feedfeedfeedfeed' })
  const directory = found({ restored })

  test('bootstraps the new cluster, after asking its peers whether it did so before', () => {
    const plan = planStart(configured(), directory, undefined)
    expect(plan).toMatchObject({ type: 'start', identity: restored, peerCheck: 'bestEffort' })
    expect(plan).toMatchObject({ voters: INITIAL_MEMBERS, members: INITIAL_MEMBERS })
  })

  test('belongs to one member and cluster, like any other directory', () => {
    const plan = planStart(configured({ token: 'other' }), directory, undefined)
    expect(plan).toMatchObject({ type: 'refuse', error: { code: 'DATA_DIR_FOREIGN' } })
  })

  const alone = identityOf({ token: TOKEN, name: 'a', members: INITIAL_MEMBERS.slice(0, 1) })

  test.each(['new', 'existing'] as const)(
    'for one member does not start among peers, in state %s',
    (initialClusterState) => {
      const plan = planStart(
        configured({ initialClusterState }),
        found({ restored: alone }),
        undefined,
      )
      expect(plan.type === 'refuse' && plan.error.message).toContain(
        'restored for a cluster of one',
      )
    },
  )

  test('for one member does not start under a membership file that lists peers', () => {
    const plan = underFile(found({ restored: alone }), file({ clusterId: alone.clusterId }))
    expect(summaryOf(plan)).toBe('park ForeignCluster DATA_DIR_FOREIGN')
  })

  test.each([
    [found({ identity: alone }), 'a founded it alone'],
    [directory, `restored with -initial-cluster ${INITIAL_CLUSTER}`],
  ])('gets no advice that would split the cluster, like any other: %#', (there, remedy) => {
    const initialCluster = ['a', 'b'].map((name) => ({ name, peerUrls: [`http://new-${name}:1`] }))
    const plan = planStart(configured({ initialCluster }), there, undefined)
    expect(plan.type === 'refuse' && plan.error.message).toContain(remedy)
  })

  test('is treated as an ordinary one once the member has a log', () => {
    const later = found({ identity: restored })
    expect(planStart(configured(), later, undefined)).toMatchObject({ peerCheck: 'none' })
  })

  test.each([
    ['bootstraps the cluster', file({ clusterId: 'feedfeedfeedfeed' }), 'start'],
    [
      'joins a formed cluster only if a majority does not know it',
      file({ clusterId: 'feedfeedfeedfeed', formed: true }),
      'start',
    ],
    ['is of another cluster', file(), 'ForeignCluster'],
    [
      'comes too late',
      file({ phase: 'Running', clusterId: 'feedfeedfeedfeed' }),
      'AwaitingReplacement',
    ],
    [
      'is not to learn from a leader',
      file({
        phase: 'Running',
        clusterId: 'feedfeedfeedfeed',
        members: [entry('a', { state: 'Learner' })],
      }),
      'Fresh',
    ],
    ['waits for a recovery', file({ phase: 'Recovering', clusterId: 'feedfeedfeedfeed' }), 'Fresh'],
    ['is not listed', file({ clusterId: 'feedfeedfeedfeed', members: [entry('b')] }), 'Fresh'],
  ])('under a membership file %s', (_, document, expected) => {
    const plan = planStart(configured(), directory, { document, problem: undefined })
    expect(plan.type === 'park' ? plan.directory.state : plan.type).toBe(expected)
    const peerCheck = document.formed === true ? 'majority' : 'bestEffort'
    expect(plan.type === 'start' ? plan.peerCheck : peerCheck).toBe(peerCheck)
  })
})
