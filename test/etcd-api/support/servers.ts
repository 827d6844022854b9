// What the tests of the etcd API run against: three members of ours, and an etcd where one is found. Where etcd answers
// otherwise the test is wrong, and so are we.

import { afterAll, beforeAll, describe } from 'vitest'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { ETCD, ETCD_RETRIES, EtcdCluster } from './etcd-cluster.ts'
import { EtcdClient } from './etcd-client.ts'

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
  /** A client of each member, the same for all tests. */
  readonly clients: readonly EtcdClient[]
  readonly client: EtcdClient
  /** A prefix that no other test uses. */
  prefix(): string
}

let prefixes = 0

/** Defines the same tests for each server there is; both know `flags`. */
export function onEachServer(
  define: (served: Served) => void,
  flags: readonly string[] = [],
): void {
  onEach({ concurrent: false, flags }, define)
}

/** The same for tests that wait most of the time: the servers are tested side by side. */
export function onEachServerAtOnce(define: (served: Served) => void): void {
  onEach({ concurrent: true, flags: [] }, define)
}

function onEach(
  { concurrent, flags }: { readonly concurrent: boolean; readonly flags: readonly string[] },
  define: (served: Served) => void,
): void {
  describe('raftbase', { concurrent }, () => {
    defineFor({ isEtcd: false, start: () => startMembers(flags) }, define)
  })
  describe.skipIf(ETCD === undefined)('etcd', { concurrent }, () => {
    defineFor({ isEtcd: true, start: () => startEtcd(flags) }, define)
  })
}

function defineFor(
  { isEtcd, start }: { readonly isEtcd: boolean; readonly start: () => Promise<Server> },
  define: (served: Served) => void,
): void {
  const clients: EtcdClient[] = []
  let server: Server | undefined
  beforeAll(async () => {
    server = await start()
    clients.push(...server.urls.map((url) => new EtcdClient(url)))
  }, 60_000)
  afterAll(async () => {
    for (const client of clients) client.close()
    await server?.stop()
  })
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
  describe('clients', { concurrent: false, retry: isEtcd ? ETCD_RETRIES : 0 }, () => {
    define(served)
  })
}

async function startMembers(flags: readonly string[]): Promise<Server> {
  const cluster = await ProcessCluster.create(3, flags)
  cluster.startAll()
  await cluster.agreedLeader({ timeoutMs: 30_000 })
  return {
    urls: cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`),
    stop: () => cluster.destroy(),
  }
}

async function startEtcd(flags: readonly string[]): Promise<Server> {
  const cluster = await EtcdCluster.create(1, flags)
  cluster.startAll()
  await cluster.agreedLeader({ timeoutMs: 30_000 })
  return {
    urls: cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`),
    stop: () => cluster.destroy(),
  }
}
