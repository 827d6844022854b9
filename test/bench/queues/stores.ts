// Points BullMQ at one of the benchmark's stores.

import { join } from 'node:path'
import { type ConnectionOptions, setDefaultBackendFactory } from 'bullmq'
import type * as Jobs from '../../../member/src/sdk/adapters/bullmq/bullmq.ts'
import type * as Library from '../../../member/src/sdk/index.ts'

export interface Target {
  /** This is `plain` or `durable` for Redis, and otherwise the path of a bundled checkout. */
  readonly side: string
  readonly port: number
  /** With these options, the program is an instance of the cluster, and not only its client. */
  readonly discovery?: Library.OpenOptions
}

export async function openQueues({ side, port, discovery }: Target): Promise<ConnectionOptions> {
  if (side === 'plain' || side === 'durable') {
    const { redisStore } = await import('../compare/application/program/redis-store.ts')
    return redisStore({ port, side }).useForJobs()
  }
  if (discovery !== undefined) {
    const { discoveredStore } = await import('../compare/application/program/raftbase-store.ts')
    return (await discoveredStore({ root: side, options: discovery })).useForJobs()
  }
  const { connect } = (await import(join(side, 'dist/entries/embed.js'))) as typeof Library
  const { createBackend } = (await import(join(side, 'dist/entries/bullmq.js'))) as typeof Jobs
  setDefaultBackendFactory(createBackend(connect({ endpoints: [`http://127.0.0.1:${port}`] })))
  return {}
}
