// Opens Redis through ioredis with automatic pipelining, and with its usual stores for Express.

import { Redis } from 'ioredis'
import type { RedisReply } from 'rate-limit-redis'
import { DurableWrites } from './durable-writes.ts'
import type { Store } from './store.ts'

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

export function redisStore({ port, isDurable }: { port: number; isDurable: boolean }): Store {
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
  return {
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
      return async () => void (await client.quit())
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
      return { sessions: new SessionStore({ client }), limits: new LimitStore({ sendCommand }) }
    },
  }
}
