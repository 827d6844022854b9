// Clients that ask for the member list reach real members through TCP proxies, as they would through
// the NodePorts of two nodes.

import { expect, onTestFinished, test } from 'vitest'
import { startProxy } from '../../member/store/transport/raw-peer.ts'
import { OperatedCluster } from '../../support/operated-cluster.ts'
import { ask } from '../etcd-api/support/http-client.ts'
import { ETCDCTL, Session } from './support/etcdctl.ts'

/** Returns the distinct URLs that Patroni would use from now on. */
async function listedOverJson(url: string): Promise<readonly string[]> {
  const { body } = await ask(`${url}/v3/cluster/member/list`, { method: 'POST', body: '{}' })
  const { members } = JSON.parse(body) as { members: readonly { clientURLs?: string[] }[] }
  return [...new Set(members.flatMap(({ clientURLs = [] }) => clientURLs))].toSorted()
}

/** Returns the distinct URLs at which `etcdctl --cluster` has reached a member. */
async function reachedByEtcdctl(url: string): Promise<readonly string[]> {
  const args = ['endpoint', 'status', '--cluster', '--write-out=json']
  const { out, code, complaints } = await new Session(url, args).ended()
  expect({ code, complaints }).toMatchObject({ code: 0 })
  const rows = JSON.parse(out) as readonly { Endpoint: string }[]
  return [...new Set(rows.map((row) => row.Endpoint))].toSorted()
}

test.skipIf(ETCDCTL === undefined)(
  'clients outside get external addresses without a restart, and clients inside keep the members',
  async () => {
    const operated = await OperatedCluster.create(3)
    onTestFinished(() => operated.cluster.destroy())
    const { members } = operated.cluster
    const own = members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`).toSorted()
    const proxies = await Promise.all(members.map(({ clientPort }) => startProxy(clientPort)))
    for (const proxy of proxies) onTestFinished(() => proxy.close())
    const [tunnel = '', ...nodes] = proxies.map(({ url }) => url)
    await operated.publish(operated.document())
    operated.start(...members)
    for (const member of members) await operated.until(member, 'ready', ({ ready }) => ready)
    await expect.poll(() => listedOverJson(tunnel)).toEqual(own)

    const exposure = { internalHosts: [], alternatives: nodes.map((url) => new URL(url).host) }
    await operated.publish(operated.document({ exposure }))
    for (const member of members) {
      await operated.until(member, 'exposed', ({ membershipFile }) => membershipFile?.epoch === 2)
    }
    for (const list of [listedOverJson, reachedByEtcdctl]) {
      expect(await list(nodes[0]!)).toEqual(nodes.toSorted())
      expect(await list(tunnel)).toEqual([tunnel])
      expect(await list(own[0]!)).toEqual(own)
    }
  },
)
