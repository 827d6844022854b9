// What the tests of the etcd API run against: three members of ours, and an etcd where one is found. Where etcd answers
// otherwise the test is wrong, and so are we.

import { afterAll, beforeAll, describe, expect } from 'vitest'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { ETCD, ETCD_RETRIES, EtcdCluster } from './etcd-cluster.ts'
import { EtcdClient, refusalOf } from './etcd-client.ts'
import { ZERO } from './operations.ts'

interface Server {
  /** A client URL of each member. */
  readonly urls: readonly string[]
  stop(): Promise<void>
}

/** What tests know of the server they run against. */
export interface Served {
  readonly isEtcd: boolean
  /** A client URL of each member. */
  readonly urls: readonly string[]
  /** A client of each member, the same for all tests of a subject. */
  readonly clients: readonly EtcdClient[]
  readonly client: EtcdClient
  /** A prefix that no other test uses. */
  prefix(): string
}

type Cases = (served: Served) => void
/** By their names. */
type Subjects = Readonly<Record<string, Cases>>

let prefixes = 0

/** Defines the same tests for each server there is; both know `flags`. */
export function onEachServer(define: Cases, flags: readonly string[] = []): void {
  onEach({ concurrent: false, flags }, { clients: define })
}

/** The same for tests that wait most of the time: the servers are tested side by side. */
export function onEachServerAtOnce(define: Cases): void {
  onEach({ concurrent: true, flags: [] }, { clients: define })
}

/** Subjects that share the servers, whose start costs more than their tests. Each finds no key and no lease. */
export function inTurnOnEachServer(subjects: Subjects): void {
  onEach({ concurrent: false, flags: [] }, subjects)
}

function onEach(
  { concurrent, flags }: { readonly concurrent: boolean; readonly flags: readonly string[] },
  subjects: Subjects,
): void {
  describe('raftbase', { concurrent }, () => {
    defineFor({ isEtcd: false, start: () => startMembers(flags) }, subjects)
  })
  describe.skipIf(ETCD === undefined)('etcd', { concurrent }, () => {
    defineFor({ isEtcd: true, start: () => startEtcd(flags) }, subjects)
  })
}

function defineFor(
  { isEtcd, start }: { readonly isEtcd: boolean; readonly start: () => Promise<Server> },
  subjects: Subjects,
): void {
  const clients: EtcdClient[] = []
  let server: Server | undefined
  let isUsed = false
  beforeAll(async () => {
    server = await start()
  }, 60_000)
  afterAll(() => server?.stop())
  const served: Served = {
    isEtcd,
    clients,
    get urls() {
      return server?.urls ?? []
    },
    get client() {
      return clients[0]!
    },
    prefix: () => `t${++prefixes}/`,
  }
  // Whatever runs beside it: the tests of one server run one after the other.
  const options = { concurrent: false, retry: isEtcd ? ETCD_RETRIES : 0 }
  describe.each(Object.entries(subjects))('%s', options, (_, define) => {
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
    // It may have run out meanwhile.
    expect(await refusalOf(client.revoke(id))).toMatch(/^accepted$|lease not found$/)
  }
  await client.delete({ key: ZERO, rangeEnd: ZERO })
}

async function startMembers(flags: readonly string[]): Promise<Server> {
  const cluster = await ProcessCluster.create(3, flags)
  cluster.startAll()
  await cluster.agreedLeader()
  return {
    urls: cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`),
    stop: () => cluster.destroy(),
  }
}

async function startEtcd(flags: readonly string[]): Promise<Server> {
  const cluster = await EtcdCluster.create(1, flags)
  cluster.startAll()
  await cluster.agreedLeader()
  return {
    urls: cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`),
    stop: () => cluster.destroy(),
  }
}
