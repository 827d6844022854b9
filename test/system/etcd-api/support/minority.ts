// One member that has lost the other two of its cluster.

import { ProcessCluster } from '../../../support/process-cluster.ts'
import { EtcdCluster } from './etcd-cluster.ts'
import { EtcdClient } from './etcd-client.ts'

export interface Minority {
  readonly url: string
  /** A client that was created while there was a leader. */
  readonly client: EtcdClient
  /** Kills the other two members. */
  isolate(): Promise<void>
  stop(): Promise<void>
}

export async function startMinority(isEtcd: boolean): Promise<Minority> {
  const cluster = isEtcd ? await EtcdCluster.create(3) : await ProcessCluster.create(3)
  return cluster instanceof EtcdCluster ? minorityOf(cluster) : minorityOf(cluster)
}

interface Cluster<Member> {
  readonly members: readonly Member[]
  startAll(): void
  agreedLeader(options?: { readonly timeoutMs: number }): Promise<Member>
  kill(member: Member): Promise<unknown>
  destroy(): Promise<void>
}

async function minorityOf<Member extends { readonly clientPort: number }>(
  cluster: Cluster<Member>,
): Promise<Minority> {
  cluster.startAll()
  const left = await cluster.agreedLeader()
  const url = `http://127.0.0.1:${left.clientPort}`
  const client = new EtcdClient(url)
  return {
    url,
    client,
    async isolate() {
      const others = cluster.members.filter((member) => member !== left)
      await Promise.all(others.map((member) => cluster.kill(member)))
    },
    async stop() {
      client.close()
      await cluster.destroy()
    },
  }
}
