// Opens Redis through ioredis with automatic pipelining, and with its usual stores for Express.

import { Redis } from 'ioredis'
import type { RedisReply } from 'rate-limit-redis'
import type { SideName } from '../side-names.ts'
import { DurableWrites } from './durable-writes.ts'
import type { LocalCopy, Store } from './store.ts'

const WAIT_MS_MAX = 10_000

/**
 * WAITAOF asks the replicas for their offsets only once. A replica that reads this question together
 * with the writes answers before its fsync, and reports again only up to a second later. WAIT
 * therefore comes first in the pipeline, and delays the question until a replica has the writes.
 */
async function waitForFsync(client: Redis): Promise<unknown> {
  const [, reply] = await Promise.all([
    client.wait(1, WAIT_MS_MAX),
    client.call('waitaof', 1, 1, WAIT_MS_MAX),
  ])
  return reply
}

async function clientSideCache(port: number): Promise<LocalCopy> {
  const { createClient } = await import('redis')
  const socket = { host: '127.0.0.1', port }
  const client = await createClient({ socket, RESP: 3, clientSideCache: {} }).connect()
  return { get: (key) => client.get(key), close: () => client.destroy() }
}

async function mapOf(client: Redis, prefix: string): Promise<LocalCopy> {
  const keys = await client.keys(`${prefix}*`)
  const map = new Map((await client.mget(keys)).map((value, i) => [keys[i]!, value!]))
  return { get: (key) => map.get(key), close() {} }
}

/** BullMQ writes through the scripts that it defines, and does not wait for replicas by itself. */
function makeScriptsDurable(client: Redis): void {
  const durable = new DurableWrites(() => waitForFsync(client))
  const define = client.defineCommand.bind(client)
  client.defineCommand = (name, definition) => {
    define(name, definition)
    const script = Reflect.get(client, name) as (...args: unknown[]) => Promise<unknown>
    Reflect.set(client, name, function (this: { isPipeline?: boolean }, ...args: unknown[]) {
      const send = () => script.apply(this, args)
      // Automatic pipelining calls this function again, on its pipeline.
      return this.isPipeline === true ? send() : durable.write(send)
    })
  }
}

export function redisStore({ port, side }: { port: number; side: SideName }): Store {
  const isDurable = side === 'durable'
  const open = () => new Redis({ host: '127.0.0.1', port, enableAutoPipelining: true })
  const writer = open()
  // Reads have their own connection, so that they do not wait behind WAITAOF.
  const reader = isDurable ? open() : writer
  const durable = new DurableWrites(() => waitForFsync(writer))
  const write = <T>(send: () => Promise<T>) => (isDurable ? durable.write(send) : send())
  const put: Store['put'] = (key, value, ttlSeconds) =>
    write(() => writer.set(key, value, 'EX', ttlSeconds))
  const sendCommand = (command: string, ...args: string[]) =>
    write(() => writer.call(command, ...args) as Promise<RedisReply>)
  let forJobs: Redis | undefined
  return {
    async localCopy(prefix) {
      if (side === 'cached') return clientSideCache(port)
      return side === 'map' ? mapOf(reader, prefix) : undefined
    },
    async useForJobs() {
      if (forJobs !== undefined) return forJobs
      forJobs = writer.duplicate({ maxRetriesPerRequest: null })
      if (isDurable) makeScriptsDurable(forJobs)
      return forJobs
    },
    put,
    get: async (key) => (await reader.get(key)) ?? undefined,
    increment: (key) => write(() => writer.incr(key)),
    async remainingMs(key) {
      const ms = await reader.pttl(key)
      return ms < 0 ? undefined : ms
    },
    publish: (topic, message) => writer.publish(topic, message),
    async subscribe(topic, onMessage) {
      const client = open().on('message', (_topic: string, message: string) => onMessage(message))
      await client.subscribe(topic)
      return async () => {
        await client.quit()
      }
    },
    async expressStores() {
      const { RedisStore: SessionStore } = await import('connect-redis')
      const { RedisStore: LimitStore } = await import('rate-limit-redis')
      // The application's sessions need only these commands.
      const client = {
        get: (key: string) => reader.get(key),
        set: (key: string, value: string, _ex: 'EX', ttl: number) => put(key, value, ttl),
        expire: (key: string, ttl: number) => write(() => writer.expire(key, ttl)),
      }
      return {
        sessions: new SessionStore({ client }),
        limits: new LimitStore({ sendCommand }),
        cache: {
          get: async (key) => (await reader.get(key)) ?? undefined,
          set: (key, value, ttlMs) => put(key, value, ttlMs / 1000),
        },
      }
    },
  }
}
