// Builds each store on Redis and on raftbase, with the same settings and a prefix of its own.

import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import KeyvRedis from '@keyv/redis'
import { createAdapter as redisAdapter } from '@socket.io/redis-adapter'
import { Emitter as RedisEmitter } from '@socket.io/redis-emitter'
import { createAdapter as streamsAdapter } from '@socket.io/redis-streams-adapter'
import { RedisStore as RedisSessions } from 'connect-redis'
import { Redis } from 'ioredis'
import { Keyv } from 'keyv'
import { RedisStore as RedisLimits } from 'rate-limit-redis'
import { RateLimiterRedis } from 'rate-limiter-flexible'
import { onTestFinished } from 'vitest'
import { KeyvRaftbase } from '../../../../../member/src/sdk/adapters/keyv/keyv.ts'
import * as limits from '../../../../../member/src/sdk/adapters/rate-limit/rate-limit.ts'
import {
  SessionStore,
  type SessionStoreOptions,
} from '../../../../../member/src/sdk/adapters/session/session.ts'
import {
  createAdapter,
  createEmitter,
} from '../../../../../member/src/sdk/adapters/socket-io/socket-io.ts'
import type { Cluster } from '../../../../../member/src/sdk/cluster.ts'
import { DEADLINE_MS as timeoutMs } from '../../../../support/eventually.ts'

export type Side = ReturnType<typeof raftbaseSide>

export function raftbaseSide(cluster: Cluster) {
  const prefix = `${randomUUID()}/`
  const options = { prefix, timeoutMs }
  return {
    sessions: (given: SessionStoreOptions = {}) =>
      new SessionStore(cluster, { ...given, ...options }),
    sessionMs: async (id: string) => (await cluster.kv.expiry(prefix + id))?.remainingMs ?? 0,
    keyv: async () => new Keyv({ store: new KeyvRaftbase(cluster, options) }),
    async express(windowMs: number) {
      const store = new limits.ExpressRateLimitStore(cluster, options)
      store.init({ windowMs })
      return store
    },
    fastify: (settings: { continueExceeding: boolean; exponentialBackoff: boolean }) =>
      new (limits.fastifyRateLimitStore(cluster, options))(settings),
    flexible: (settings: { points: number; duration: number }) =>
      limits.flexibleRateLimiter(cluster, { ...settings, ...options }),
    adapter: (_recovers: boolean) => createAdapter(cluster, { topic: prefix, timeoutMs }),
    emitter: () => createEmitter(cluster, { topic: prefix, timeoutMs }),
  }
}

/** The casts let one script call both sides. */
export function redisSide(url: string): Side {
  const prefix = `${randomUUID()}/`
  const client = new Redis(url)
  const sendCommand = (name: string, ...args: string[]) => client.call(name, ...args) as never
  const clients = [client]
  onTestFinished(async () => {
    await Promise.all(clients.map((each) => each.quit()))
  })
  return {
    sessions: (given) =>
      new RedisSessions({ client, prefix, ttl: given?.ttlSeconds, ...given } as never) as never,
    sessionMs: async (id) => Math.max(0, await client.pttl(prefix + id)),
    async keyv() {
      const store = new KeyvRedis(url)
      await store.getClient()
      onTestFinished(() => store.disconnect())
      const keyv = new Keyv({ store, namespace: prefix })
      // The first write with a TTL asks for Redis' version, and later calls would overtake it.
      await keyv.set('first', 1, 60_000)
      await keyv.delete('first')
      return keyv
    },
    async express(windowMs) {
      const store = new RedisLimits({ prefix, sendCommand })
      await store.init({ windowMs } as never)
      return store as never
    },
    fastify({ continueExceeding, exponentialBackoff }) {
      const Store = createRequire(import.meta.url)('@fastify/rate-limit/store/RedisStore.js')
      return new Store(continueExceeding, exponentialBackoff, client, prefix)
    },
    flexible: (settings) =>
      new RateLimiterRedis({ ...settings, storeClient: client, keyPrefix: prefix }),
    adapter(recovers) {
      if (recovers) return streamsAdapter(client, { streamName: prefix, channelPrefix: prefix })
      clients.push(client.duplicate())
      return redisAdapter(client, clients.at(-1), { key: prefix, requestsTimeout: timeoutMs })
    },
    emitter: () => new RedisEmitter(client, { key: prefix }) as never,
  }
}
