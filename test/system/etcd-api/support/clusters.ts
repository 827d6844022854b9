// Three members of the system under test, whose processes a test may stop, freeze and start again.

import type { ChildProcess } from 'node:child_process'
import { afterAll, beforeAll, describe } from 'vitest'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { EtcdCluster, IS_ETCD, RETRIES, SYSTEM } from './etcd-cluster.ts'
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

/** A test's handle on the cluster that it runs against. */
export interface Running {
  readonly isEtcd: boolean
  readonly cluster: ServerCluster
  /** Returns the member's client, which all tests share. */
  client(member: ServerProcess): EtcdClient
  /** Returns a client with its own connection. */
  newClient(member: ServerProcess): EtcdClient
  /** Starts or resumes all members, and resolves once they agree on a leader. */
  settled(): Promise<{
    readonly leader: ServerProcess
    readonly followers: readonly ServerProcess[]
  }>
}

interface Flags {
  readonly raftbase?: readonly string[]
  readonly etcd?: readonly string[]
}

/** Defines tests that share a cluster and run one after the other. */
export function onCluster(flags: Flags, define: (running: Running) => void): void {
  describe(`on ${SYSTEM}`, { retry: RETRIES }, () => {
    defineTests(flags, define)
  })
}

function defineTests(flags: Flags, define: (running: Running) => void): void {
  const clients = new Map<number, EtcdClient>()
  const all: EtcdClient[] = []
  let cluster: ServerCluster | undefined
  beforeAll(async () => {
    cluster = await (IS_ETCD ? EtcdCluster : ProcessCluster).create(3, flags[SYSTEM])
    cluster.startAll()
    await cluster.agreedLeader()
  })
  afterAll(async () => {
    for (const client of all) client.close()
    await cluster?.destroy()
  })
  const running: Running = {
    isEtcd: IS_ETCD,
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
  define(running)
}
