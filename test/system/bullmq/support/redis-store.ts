// BullMQ's own backend on a real Redis, as the control of the comparison.

import { Redis } from 'ioredis'
import type { RedisServer } from '../../../support/redis-server.ts'
import type { Store } from './player.ts'

/** Redis' clock cannot be moved, so this shortens every TTL instead. */
const SHORTEN_TTLS = `
  for _, key in ipairs(redis.call('KEYS', '*')) do
    local left = redis.call('PTTL', key)
    if left >= 0 then redis.call('PEXPIRE', key, left - ARGV[1]) end
  end`

export async function openRedisStore(
  bullmq: Store['bullmq'],
  { host, port }: RedisServer,
): Promise<Store> {
  const connection = { host, port }
  const client = new Redis(connection)
  await client.flushdb()
  return {
    bullmq,
    newFactory: () => (name, options, role) =>
      bullmq.createRedisBackend(name, { ...options, connection }, role),
    advance: async (ms) => {
      await client.eval(SHORTEN_TTLS, 0, ms)
    },
    close: async () => {
      await client.quit()
    },
  }
}
