// Starts the system that the etcd API tests run against: three raftbase members, or etcd in the
// nightly run. If etcd responds differently, both the test and raftbase are wrong.

import { afterAll, beforeAll, describe, expect } from 'vitest'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { EtcdCluster, IS_ETCD, RETRIES, SYSTEM } from './etcd-cluster.ts'
import { EtcdClient, refusalOf } from './etcd-client.ts'
import { ZERO } from './operations.ts'

interface Server {
  /** A client URL of each member. */
  readonly urls: readonly string[]
  stop(): Promise<void>
}

/** A test's handle on the server that it runs against. */
export interface Served {
  readonly isEtcd: boolean
  /** A client URL of each member. */
  readonly urls: readonly string[]
  /** One client for each member, shared by all tests of a subject. */
  readonly clients: readonly EtcdClient[]
  readonly client: EtcdClient
  /** A prefix that no other test uses. */
  prefix(): string
}

type Cases = (served: Served) => void
/** Groups of tests by name. */
type Subjects = Readonly<Record<string, Cases>>

let prefixes = 0

/** Defines tests on a server with `flags`, which both systems must support. */
export function onServer(define: Cases, flags: readonly string[] = []): void {
  onSharedServer({ clients: define }, flags)
}

/**
 * The subjects share one server, because its start costs more than their tests. Each subject starts
 * without keys or leases.
 */
export function onSharedServer(subjects: Subjects, flags: readonly string[] = []): void {
  describe(`on ${SYSTEM}`, { retry: RETRIES }, () => {
    defineSubjects(subjects, flags)
  })
}

function defineSubjects(subjects: Subjects, flags: readonly string[]): void {
  const clients: EtcdClient[] = []
  let server: Server | undefined
  let isUsed = false
  beforeAll(async () => {
    server = await start(flags)
  })
  afterAll(() => server?.stop())
  const served: Served = {
    isEtcd: IS_ETCD,
    clients,
    get urls() {
      return server?.urls ?? []
    },
    get client() {
      return clients[0]!
    },
    prefix: () => `t${++prefixes}/`,
  }
  describe.each(Object.entries(subjects))('%s', (_, define) => {
    beforeAll(async () => {
      clients.push(...served.urls.map((url) => new EtcdClient(url)))
      if (isUsed) await empty(served.client)
      isUsed = true
    })
    afterAll(() => {
      for (const client of clients.splice(0)) client.close()
    })
    define(served)
  })
}

async function empty(client: EtcdClient): Promise<void> {
  for (const id of await client.leases()) {
    // The lease may have expired in the meantime.
    expect(await refusalOf(client.revoke(id))).toMatch(/^accepted$|lease not found$/)
  }
  await client.delete({ key: ZERO, rangeEnd: ZERO })
}

async function start(flags: readonly string[]): Promise<Server> {
  const cluster = await (IS_ETCD ? EtcdCluster.create(1, flags) : ProcessCluster.create(3, flags))
  cluster.startAll()
  await cluster.agreedLeader()
  return {
    urls: cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`),
    stop: () => cluster.destroy(),
  }
}
