// Three members of each system, whose processes a test may stop, freeze and start again. Both systems are tested side by side:
// most of the time they wait.

import type { ChildProcess } from 'node:child_process'
import { afterAll, beforeAll, describe } from 'vitest'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { ETCD, ETCD_RETRIES, EtcdCluster } from './etcd-cluster.ts'
import { EtcdClient } from './etcd-client.ts'

export interface ServerProcess {
  readonly name: string
  readonly clientPort: number
  child: ChildProcess | undefined
}

interface ServerCluster {
  readonly members: readonly ServerProcess[]
  startAll(): void
  start(member: ServerProcess): ChildProcess
  kill(member: ServerProcess, signal?: NodeJS.Signals): Promise<number | null>
  agreedLeader(options?: {
    readonly among?: readonly ServerProcess[]
    readonly timeoutMs?: number
  }): Promise<ServerProcess>
  destroy(): Promise<void>
}

/** What a test knows of the cluster that it runs against. */
export interface Running {
  readonly isEtcd: boolean
  readonly cluster: ServerCluster
  /** Of a member; the same for all tests. */
  client(member: ServerProcess): EtcdClient
  /** With a connection of its own. */
  newClient(member: ServerProcess): EtcdClient
  /** Once all members run and know who leads. */
  settled(): Promise<{
    readonly leader: ServerProcess
    readonly followers: readonly ServerProcess[]
  }>
}

interface Flags {
  readonly raftbase?: readonly string[]
  readonly etcd?: readonly string[]
}

/** Defines the same tests for each system there is; those of one system run one after the other. */
export function onEachCluster(flags: Flags, define: (running: Running) => void): void {
  describe('raftbase', { concurrent: true }, () => {
    defineFor({ isEtcd: false, create: () => ProcessCluster.create(3, flags.raftbase) }, define)
  })
  describe.skipIf(ETCD === undefined)('etcd', { concurrent: true }, () => {
    defineFor({ isEtcd: true, create: () => EtcdCluster.create(3, flags.etcd) }, define)
  })
}

function defineFor(
  { isEtcd, create }: { readonly isEtcd: boolean; readonly create: () => Promise<ServerCluster> },
  define: (running: Running) => void,
): void {
  const clients = new Map<number, EtcdClient>()
  const all: EtcdClient[] = []
  let cluster: ServerCluster | undefined
  beforeAll(async () => {
    cluster = await create()
    cluster.startAll()
    await cluster.agreedLeader()
  }, 60_000)
  afterAll(async () => {
    for (const client of all) client.close()
    await cluster?.destroy()
  })
  const running: Running = {
    isEtcd,
    get cluster() {
      return cluster!
    },
    client(member) {
      const known = clients.get(member.clientPort)
      if (known !== undefined && !known.grpc.isClosed) return known
      const client = running.newClient(member)
      clients.set(member.clientPort, client)
      return client
    },
    newClient({ clientPort }) {
      const client = new EtcdClient(`http://127.0.0.1:${clientPort}`)
      all.push(client)
      return client
    },
    async settled() {
      const { members } = cluster!
      for (const member of members) {
        if (member.child === undefined) cluster!.start(member)
        else member.child.kill('SIGCONT')
      }
      const leader = await cluster!.agreedLeader({ among: members })
      return { leader, followers: members.filter((member) => member !== leader) }
    },
  }
  describe('clients', { concurrent: false, retry: isEtcd ? ETCD_RETRIES : 0 }, () => {
    define(running)
  })
}
