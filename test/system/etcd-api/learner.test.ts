// A learner has no vote and may be far behind, so it refuses watches, leases and locks, and clients
// must use other members.

import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { pollReady } from '../../support/poll.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { memberList, memberStatus } from './support/administration-client.ts'
import { campaign, leaderOf, lockKey, observe } from './support/coordination-client.ts'
import { EtcdCluster, IS_ETCD, SYSTEM } from './support/etcd-cluster.ts'
import { EtcdClient, refusalOf, text } from './support/etcd-client.ts'
import { ask } from './support/http-client.ts'
import { get } from './support/operations.ts'

const REFUSED = '9 etcdserver: rpc not supported for learner'

interface Server {
  /** The client ports of the learner and of the voter. */
  readonly clientPort: number
  readonly voterPort: number
}

/**
 * Clusters are recorded before anything starts, so that a failed setup leaves no process behind.
 */
const clusters: { destroy(): Promise<void> }[] = []

async function startOurs(): Promise<Server> {
  const cluster = await ProcessCluster.create(2)
  clusters.push(cluster)
  const [voter, learner] = [cluster.members[0]!, cluster.members[1]!]
  cluster.bootstrapMembers = [voter]
  cluster.startAll()
  // A leader changes no membership before it has committed an entry of its term.
  await eventually('a ready leader', () => pollReady(voter.api))
  await post(`${voter.api}/cluster/members`, {
    name: learner.name,
    incarnation: 1,
    peerUrls: [`http://127.0.0.1:${learner.peerPort}`],
  })
  cluster.joining.set(learner, cluster.describe(cluster.members))
  cluster.start(learner)
  const { clientPort } = learner
  return { clientPort, voterPort: voter.clientPort }
}

async function startEtcd(): Promise<Server> {
  const cluster = await EtcdCluster.create(2)
  clusters.push(cluster)
  const [voter, learner] = [cluster.members[0]!, cluster.members[1]!]
  cluster.bootstrapMembers = [voter]
  cluster.startAll()
  await cluster.agreedLeader()
  await post(`http://127.0.0.1:${voter.clientPort}/v3/cluster/member/add`, {
    peerURLs: [`http://127.0.0.1:${learner.peerPort}`],
    isLearner: true,
  })
  cluster.start(learner)
  const { clientPort } = learner
  return { clientPort, voterPort: voter.clientPort }
}

async function post(url: string, body: object): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
  expect([response.status, response.ok ? '' : await response.text()]).toEqual([200, ''])
}

describe(`on ${SYSTEM}`, () => {
  let server: Server | undefined
  let client: EtcdClient | undefined
  beforeAll(async () => {
    server = await (IS_ETCD ? startEtcd() : startOurs())
  })
  afterAll(async () => {
    client?.close()
    for (const cluster of clusters.splice(0)) await cluster.destroy()
  })

  test('a learner reports its status, and serves no watches, leases, locks or elections', async () => {
    const asked = await eventually(
      'a learner that answers',
      async () => {
        const next = new EtcdClient(`http://127.0.0.1:${server!.clientPort}`)
        if ((await refusalOf(next.grant({ TTL: 60n }))) === REFUSED) return next
        next.close()
        return undefined
      },
      { everyMs: 100 },
    )
    client = asked
    expect((await memberStatus(asked)).isLearner).toBe(true)
    const name = 'name'
    const calls = {
      put: asked.put({ key: 'a' }),
      range: asked.range({ key: 'a' }),
      txn: asked.txn({ success: [get({ key: 'a', serializable: true })] }),
      revoke: asked.revoke(1n),
      timeToLive: asked.timeToLive(1n),
      leases: asked.leases(),
      lock: lockKey(asked, name, 1n),
      campaign: campaign(asked, { name, lease: 1n, value: '' }),
      leader: leaderOf(asked, name),
      members: memberList(asked),
      membersAsKnownHere: memberList(asked, { linearizable: false }),
    }
    const refusals = Object.entries(calls).map(async ([method, call]) => [
      method,
      await refusalOf(call),
    ])
    expect(await Promise.all(refusals)).toEqual(
      Object.keys(calls).map((method) => [method, REFUSED]),
    )
    const streams = {
      watch: asked.watch().call,
      keepAlive: asked.keepAlive().call,
      observe: observe(asked, name),
    }
    for (const [method, call] of Object.entries(streams)) {
      const { code, message } = await call.ended()
      expect([method, `${code} ${message}`]).toEqual([method, REFUSED])
    }
  })

  test('a learner serves serializable reads, and reports that it is not ready', async () => {
    const voter = new EtcdClient(`http://127.0.0.1:${server!.voterPort}`)
    await voter.put({ key: 'a', value: 'known' })
    voter.close()
    await eventually('the value', async () => {
      const { kvs } = await client!.range({ key: 'a', serializable: true })
      return text(kvs[0]?.value) === 'known' || undefined
    })
    const url = `http://127.0.0.1:${server!.clientPort}`
    expect((await ask(`${url}/livez`)).status).toBe(200)
    const { status, body } = await ask(`${url}/readyz`)
    expect([status, body.split('\n')]).toEqual([
      503,
      expect.arrayContaining(['[-]non_learner failed: not supported for learner']),
    ])
  })
})
