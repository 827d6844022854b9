// A worker of node:cluster that counts without pause while it holds a lock, watches and subscribes.
// It reports every outcome to its primary. ENDING says what it does on SIGINT.

import type * as Library from '../../../../../member/src/sdk/index.ts'

export type Report = readonly [
  'counted' | 'watched' | 'heard' | 'failed' | 'warned',
  number | string,
]

const { LIBRARY = '', SETTINGS = '', ENDING } = process.env
const { openCluster } = (await import(LIBRARY)) as typeof Library
const cluster = await openCluster(JSON.parse(SETTINGS))
const stopping = new AbortController()
const report = (...message: Report): void => void process.send!(message)
const failed = (error: { code: string }): void => report('failed', error.code)

process.on('warning', ({ message }) => report('warned', message))
if (ENDING === 'close') process.once('SIGINT', () => stopping.abort())
if (ENDING === 'exit') process.once('SIGINT', () => setTimeout(() => process.exit(3), 50))

async function watch(): Promise<void> {
  for await (const change of cluster.watch({ key: 'count' })) {
    if (change.type === 'put') report('watched', Number(change.entry.value))
  }
}

async function subscribe(): Promise<void> {
  for await (const { value } of cluster.subscribe('counts')) report('heard', Number(value))
}

void watch()
void subscribe()
await cluster.lock(
  `worker/${process.pid}`,
  async ({ kv }) => {
    while (!stopping.signal.aborted) {
      await kv
        .increment('count')
        .then(async ({ value }) => {
          await cluster.publish('counts', value)
          return report('counted', value)
        })
        .catch(failed)
    }
  },
  { ttlSeconds: 60 },
)
await cluster.close()
process.exit(0)
