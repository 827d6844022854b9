// Initial members with blank disks bootstrap a new cluster at once. One that has lost its disk
// never votes for a member that is behind, whichever peers are down meanwhile (guarantees 1 and 6).

import { rm } from 'node:fs/promises'
import { expect, test } from 'vitest'
import {
  decideBootstrap,
  type PeerKnowledge,
} from '../../../../member/src/node/start/bootstrap-decision.ts'
import { eventually } from '../../../support/eventually.ts'
import { idOf, MemberGroup, type Running } from '../member-group.ts'

const KEY = new TextEncoder().encode('greeting')
const VALUE = new TextEncoder().encode('acknowledged')

/**
 * A `blank` peer has an empty log. A `used` one has a log but has never heard from the asking
 * member, and one that `knows` has.
 */
type Said = 'blank' | 'used' | 'knows'

function answers(said: readonly Said[]): readonly PeerKnowledge[] {
  return said.map((what, i) => ({
    clusterId: 'c',
    memberId: idOf(`n${i}`),
    name: `n${i}`,
    takenPart: what === 'knows',
    isBlank: what === 'blank',
  }))
}

test.each<[number, readonly Said[], string]>([
  // A majority bootstraps a new cluster.
  [2, [], 'waits'],
  [2, ['blank'], 'takesPart'],
  [3, [], 'waits'],
  [3, ['blank'], 'takesPart'],
  [5, ['blank'], 'waits'],
  [5, ['blank', 'blank'], 'takesPart'],
  // If the cluster may exist, the responses must overlap every majority that can have included this
  // member.
  [2, ['used'], 'takesPart'],
  [3, ['used'], 'waits'],
  [3, ['used', 'blank'], 'waits'],
  [3, ['used', 'used'], 'takesPart'],
  [4, ['used', 'used'], 'takesPart'],
  [5, ['used', 'blank'], 'waits'],
  [5, ['used', 'used', 'blank'], 'waits'],
  [5, ['used', 'used', 'used'], 'takesPart'],
  // One peer that knows the member is enough.
  [3, ['knows'], 'forgot'],
  [5, ['blank', 'blank', 'used', 'knows'], 'forgot'],
])(
  'with %i initial members and the responses %j, the decision for a blank one is %s',
  (count, said, expected) => {
    expect(decideBootstrap(count, answers(said)).type).toBe(expected)
  },
)

async function everyone(group: MemberGroup): Promise<void> {
  for (const { name, host } of group.running.values()) {
    await eventually(`the readiness of ${name}`, () => host.isReady() || undefined)
  }
}

/** Resolves once the blank member has received responses and acted on them. */
async function isAnswered(group: MemberGroup, { host }: Running): Promise<void> {
  const before = group.answeredCount
  const isParked = (): boolean => host.status().state === 'parked'
  await eventually('answers', () => group.answeredCount > before + 1 || isParked() || undefined)
}

test('a lost disk does not make a majority with a member that is behind (F60)', async () => {
  const group = await MemberGroup.create(['a', 'b', 'c'])
  for (const name of ['a', 'b', 'c']) await group.start(name)
  await everyone(group)
  await group.stop('c')
  const { host } = await group.leader()
  await host.mustServe().put({ key: KEY, value: VALUE }, { timeoutMs: 5000 })
  await group.stop('a')
  await group.stop('b')
  await rm(group.dataDir('b'), { recursive: true })

  // The blank member starts first, so no peer can warn it.
  const blank = await group.start('b')
  expect(blank.host.status().state).toBe('running')
  const behind = await group.start('c')
  await isAnswered(group, blank)
  expect(blank.host.status().term).toBe(0)
  expect(behind.host.status().leader).toBeUndefined()

  await group.start('a')
  await eventually('that it is parked', () => blank.host.status().state === 'parked' || undefined)
  expect(blank.host.status().dataDirectory).toMatchObject({
    state: 'AwaitingReplacement',
    detail: expect.stringContaining('knows b as a member') as string,
  })
  await group.leader()
  const read = await behind.host
    .mustServe()
    .get({ key: KEY, consistency: 'linearizable' }, { timeoutMs: 5000 })
  expect(read.kv?.value).toEqual(VALUE)
})

test('an initial member that no running peer has heard from waits for a peer that may have', async () => {
  const group = await MemberGroup.create(['a', 'b', 'c'])
  await group.start('a')
  await group.start('b')
  await everyone(group)
  await group.stop('b')
  // `c` could form a majority with `a` alone, but it cannot know what it once committed with `b`.
  const late = await group.start('c')
  await isAnswered(group, late)
  expect(late.host.status()).toMatchObject({ term: 0, role: 'follower' })
  await group.start('b')
  await everyone(group)
  expect(late.host.status().dataDirectory.state).toBe('Valid')
})
