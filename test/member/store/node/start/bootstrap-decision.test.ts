// Initial members with blank disks bootstrap a new cluster at once. One that has lost its disk
// never votes for a member that is behind, whichever peers are down meanwhile (guarantees 1 and 6).

import { rm } from 'node:fs/promises'
import { expect, test } from 'vitest'
import {
  decideBootstrap,
  type PeerKnowledge,
} from '../../../../../member/src/store/node/start/bootstrap-decision.ts'
import { eventually } from '../../../../support/eventually.ts'
import type { MemberHost } from '../../../../../member/src/store/node/host.ts'
import { memberIdOf } from '../../../../../member/src/store/node/identity.ts'
import type { DiskCluster, DiskHost } from '../../../../support/member-cluster.ts'
import { managedCluster } from '../../../../support/managed-cluster.ts'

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
    memberId: memberIdOf('token', `n${i}`, 1),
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
    expect(decideBootstrap(count, answers(said), { isListFromDns: false }).type).toBe(expected)
  },
)

async function everyone(cluster: DiskCluster): Promise<void> {
  for (const { name, booted } of cluster.running) {
    await eventually(`the readiness of ${name}`, () => booted!.node.isReady())
  }
}

/** Resolves once the blank member has received responses and acted on them. */
async function isAnswered(cluster: DiskCluster, node: MemberHost): Promise<void> {
  const before = cluster.answerCount
  const isParked = (): boolean => node.status().state === 'parked'
  await eventually('answers', () => cluster.answerCount > before + 1 || isParked() || undefined)
}

test('a lost disk does not make a majority with a member that is behind (F60)', async () => {
  const { cluster, readFile } = await managedCluster(3)
  const [a, b, c] = cluster.hosts as [DiskHost, DiskHost, DiskHost]
  for (const host of cluster.hosts) await cluster.boot(host, readFile)
  await everyone(cluster)
  await cluster.stop(c)
  const { booted } = await cluster.readyLeader()
  await booted!.node.mustServe().put({ key: KEY, value: VALUE }, { timeoutMs: 5000 })
  await cluster.stop(a)
  await cluster.stop(b)
  await rm(b.dataDir, { recursive: true })

  // The blank member starts first, so no peer can warn it.
  const blank = await cluster.boot(b, readFile)
  expect(blank.status().state).toBe('running')
  const behind = await cluster.boot(c, readFile)
  await isAnswered(cluster, blank)
  expect(blank.status().term).toBe(0)
  expect(behind.status().leader).toBeUndefined()

  await cluster.boot(a, readFile)
  await eventually('that it is parked', () => blank.status().state === 'parked' || undefined)
  expect(blank.status().dataDirectory).toMatchObject({
    state: 'AwaitingReplacement',
    detail: expect.stringContaining('knows n2 as a member') as string,
  })
  await cluster.readyLeader()
  const read = await behind
    .mustServe()
    .get({ key: KEY, consistency: 'linearizable' }, { timeoutMs: 5000 })
  expect(read.kv?.value).toEqual(VALUE)
})

test('an initial member that no running peer has heard from waits for a peer that may have', async () => {
  const { cluster, readFile } = await managedCluster(3)
  const [a, b, c] = cluster.hosts as [DiskHost, DiskHost, DiskHost]
  await cluster.boot(a, readFile)
  await cluster.boot(b, readFile)
  await everyone(cluster)
  await cluster.stop(b)
  // `c` could form a majority with `a` alone, but it cannot know what it once committed with `b`.
  const late = await cluster.boot(c, readFile)
  await isAnswered(cluster, late)
  expect(late.status()).toMatchObject({ term: 0, role: 'follower' })
  await cluster.boot(b, readFile)
  await everyone(cluster)
  expect(late.status().dataDirectory.state).toBe('Valid')
})
