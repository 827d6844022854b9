// Every kind of call that the library and its adapters offer, for tests and benchmarks of their pairs.
// The tables are typed by the lists of methods, so a new method does not compile until it has a row.

import type { EventEmitter } from 'node:events'
import { promisify } from 'node:util'
import { KeyvRaftbase } from '../../member/src/sdk/adapters/keyv/keyv.ts'
import { Counters } from '../../member/src/sdk/adapters/rate-limit/counters.ts'
import { SessionStore } from '../../member/src/sdk/adapters/session/session.ts'
import type { Cluster } from '../../member/src/sdk/cluster.ts'
import type { Keys } from '../../member/src/sdk/keys.ts'

export type Call = (key: string, prefix: string) => Promise<unknown>
export type Calls = Readonly<Record<string, Call>>
type AllOf<T, Except extends keyof T> = Calls & Record<Exclude<keyof T, Except>, Call>

const TTL = { ttlSeconds: 3600 }
const HOUR_MS = 3_600_000
const ADAPTER = { timeoutMs: HOUR_MS }

export function keyCalls({
  kv,
}: {
  readonly kv: Keys
}): AllOf<Keys, 'pages' | 'trimHistory' | 'usage'> {
  return {
    get: (key) => kv.get(key),
    list: (_key, prefix) => Array.fromAsync(kv.list({ prefix })),
    expiry: (key) => kv.expiry(key),
    put: (key) => kv.put(key, 1),
    expiringPut: (key) => kv.put(key, 1, TTL),
    touch: (key) => kv.touch(key, TTL),
    increment: (key) => kv.increment(key, TTL),
    delete: (key) => kv.delete(key),
    deletePrefix: (_key, prefix) => kv.delete({ prefix }),
    write: (key) => kv.write([{ type: 'put', key, value: 1 }]),
    // A transaction that reads what it writes runs again after each conflict.
    transaction: (key) => kv.transaction((keys) => keys.put(key, 1)),
  }
}

/** A program makes these calls once, to start something or to change the membership. */
type Rare =
  'watchInstances' | 'schedule' | 'partitions' | 'machine' | 'removeMember' | 'transferLeadership'

function clusterCalls(
  cluster: Cluster,
): AllOf<
  Cluster,
  | Rare
  | 'kv'
  | 'registration'
  | 'serverAddress'
  | 'isClosing'
  | 'times'
  | 'finishBeforeClose'
  | 'closeWaits'
> {
  let count = 0
  // The holders of one lock are meant to take turns, so these share only the key that they write.
  const name = () => String(count++)
  return {
    lock: (key) => cluster.lock(name(), ({ kv }) => kv.put(key, 1)),
    lead: (key) => cluster.lead(name(), ({ kv }) => kv.put(key, 1)),
    tryLock: (key) => cluster.tryLock(key, ({ kv }) => kv.put(key, 1)),
    semaphore: (key) => cluster.semaphore(key, 10_000, ({ kv }) => kv.put(key, 1)),
    publish: (key) => cluster.publish(key, 1),
    subscribe: (key) => firstOf(cluster.subscribe(key), cluster.publish(key, 1)),
    watch: (key, prefix) => firstOf(cluster.watch({ prefix }), cluster.kv.put(key, 1)),
    mirror: async (_key, prefix) => (await cluster.mirror({ prefix }))[Symbol.dispose](),
    register: (key) => cluster.register({ data: { key } }),
    instances: () => cluster.instances(),
    members: () => cluster.members(),
  }
}

async function firstOf(stream: AsyncIterator<unknown>, write: Promise<unknown>): Promise<void> {
  await Promise.all([stream.next(), write])
  await stream.return!()
}

function cacheCalls(
  cluster: Cluster,
): AllOf<KeyvRaftbase, 'namespace' | 'opts' | 'on' | 'disconnect'> {
  const store = new KeyvRaftbase(cluster, ADAPTER)
  return {
    get: (key) => store.get(key),
    has: (key) => store.has(key),
    set: (key) => store.set(key, '1', HOUR_MS),
    delete: (key) => store.delete(key),
    getMany: (key) => store.getMany([key]),
    hasMany: (key) => store.hasMany([key]),
    setMany: (key) => store.setMany([{ key, value: '1' }]),
    deleteMany: (key) => store.deleteMany([key]),
    iterator: () => store.iterator().next(),
    clear: () => store.clear(),
  }
}

/** All rate limiters are built on these. For example, `consume` is `add`, and `get` is `read`. */
function limiterCalls(cluster: Cluster): AllOf<Counters, 'prefixOf'> {
  const counters = new Counters(cluster, ADAPTER)
  return {
    add: (key) => counters.add(key, 1, HOUR_MS),
    addAndRenew: (key) => counters.addAndRenew(key, HOUR_MS, () => HOUR_MS),
    refund: (key) => counters.refund(key, HOUR_MS),
    read: (key) => counters.read(key),
    set: (key) => counters.set(key, 1, HOUR_MS),
    delete: (key) => counters.delete(key),
    deletePrefix: (_key, prefix) => counters.delete({ prefix }),
  }
}

/** The methods that are left out belong to express-session, and call the others. */
function sessionCalls(
  cluster: Cluster,
): AllOf<SessionStore, keyof EventEmitter | 'regenerate' | 'load' | 'createSession'> {
  const store = new SessionStore(cluster, ADAPTER)
  let count = 0
  const changed = () => ({ cookie: {}, count: count++ })
  const compareAndSet = promisify(store.compareAndSet.bind(store))
  return {
    get: (key) => store.get(key),
    set: (key) => store.set(key, changed()),
    compareAndSet: (key) =>
      compareAndSet(key, key, changed()).catch((error: { readonly code?: string }) => {
        if (error.code !== 'ENOENT') throw error
      }),
    touch: (key) => store.touch(key, { cookie: {} }),
    destroy: (key) => store.destroy(key),
    all: () => store.all(),
    ids: () => store.ids(),
    length: () => store.length(),
    clear: () => store.clear(),
  }
}

export const GROUPS = {
  cluster: (cluster) => ({ ...keyCalls(cluster), ...clusterCalls(cluster) }),
  cache: cacheCalls,
  limiter: limiterCalls,
  session: sessionCalls,
} satisfies Record<string, (cluster: Cluster) => Calls>

/** Returns each pair once, including that of a call with itself. */
export function pairsOf(calls: Calls): (readonly [string, string])[] {
  const names = Object.keys(calls)
  return names.flatMap((first, i) => names.slice(i).map((second) => [first, second] as const))
}
