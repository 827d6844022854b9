// Every kind of call that the library and its adapters offer, for tests and benchmarks of their pairs.
// The tables are typed by the lists of methods, so a new method does not compile until it has a row.

import { KeyvRaftbase } from '../../member/src/sdk/adapters/keyv/keyv.ts'
import { Counters } from '../../member/src/sdk/adapters/rate-limit/counters.ts'
import { SessionStore } from '../../member/src/sdk/adapters/session/session.ts'
import type { Cluster } from '../../member/src/sdk/cluster.ts'
import type { Keys } from '../../member/src/sdk/keys.ts'

export type Call = (key: string, prefix: string) => Promise<unknown>
export type Calls = Readonly<Record<string, Call>>
type AllOf<T, Except extends string> = Calls & Record<Exclude<keyof T, Except>, Call>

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

export function cacheCalls(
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
export function limiterCalls(cluster: Cluster): AllOf<Counters, 'prefixOf'> {
  const counters = new Counters(cluster, ADAPTER)
  return {
    add: (key) => counters.add(key, 1, HOUR_MS),
    addAndRenew: (key) => counters.addAndRenew(key, HOUR_MS, () => HOUR_MS),
    refund: (key) => counters.refund(key, HOUR_MS),
    read: (key) => counters.read(key),
    set: (key) => counters.set(key, 1, HOUR_MS),
    delete: (key) => counters.delete(key),
  }
}

/** This leaves out `set`, which is a transaction that reads what it writes. */
export function sessionCalls(cluster: Cluster): Calls {
  const store = new SessionStore(cluster, ADAPTER)
  return {
    get: (key) => store.get(key),
    touch: (key) => store.touch(key, { cookie: {} }),
    destroy: (key) => store.destroy(key),
  }
}

/** Returns each pair once, including that of a call with itself. */
export function pairsOf(calls: Calls): (readonly [string, string])[] {
  const names = Object.keys(calls)
  return names.flatMap((first, i) => names.slice(i).map((second) => [first, second] as const))
}
