// A program that only calls `openCluster()`. It counts, leads and watches without pause, and prints
// one line for each acknowledgement and each failure. Its arguments are the library's file and the
// way in which it stops.

import { once } from 'node:events'
import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Library from '../../../../member/src/sdk/index.ts'

const [library, manner] = process.argv.slice(2)
const { openCluster } = createRequire(import.meta.url)(library!) as typeof Library
const { LOG, RAFTBASE_DISCOVER, RAFTBASE_LISTEN_HOST, RAFTBASE_BASE_PORT } = process.env
const at = (offset: number) => `${RAFTBASE_LISTEN_HOST}:${Number(RAFTBASE_BASE_PORT) + offset}`
const alone = {
  clientUrl: `http://${at(0)}`,
  peerUrl: `http://${at(1)}`,
  apiAddr: at(3),
  listenMetricsUrls: `http://${at(4)}`,
}
const cluster = await openCluster({
  ...(RAFTBASE_DISCOVER === '' ? alone : {}),
  ...(LOG === undefined ? {} : { logLevel: 'info' }),
})
const key = `count/${process.pid}`
const stopping = new AbortController()
const fail = (error: unknown): void => {
  if (!stopping.signal.aborted) console.log(`failed ${String(error)}`)
}

async function count(): Promise<void> {
  while (!stopping.signal.aborted) {
    await cluster.kv.increment(key).then(
      ({ value }) => console.log(`acknowledged ${value}`),
      (error: unknown) => console.log(`failed ${String(error)}`),
    )
    await sleep(20)
  }
}

async function watch(): Promise<void> {
  let expected = 1
  for await (const change of cluster.watch({ key })) {
    const value = change.type === 'put' ? change.entry.value : 'a deletion'
    if (Number(value) !== expected++) fail(`the watch skipped to ${value}`)
    console.log(`watched ${value}`)
  }
}

// The upgrade tests also run this program on 0.5.0, which has no events.
if ('events' in cluster) {
  cluster.events.on('change', ({ isReady }) => console.log(`ready ${isReady}`))
}
watch().catch(fail)
if (manner !== 'unhandled') {
  cluster.lock(key, ({ signal }) => once(signal, 'abort'), { ttlSeconds: 60 }).catch(fail)
}
const counting = count()
if (manner !== 'unhandled') {
  await once(process, 'SIGTERM')
  stopping.abort()
  await counting
  if (manner === 'exit') process.exit(0)
  await cluster.close()
  if (manner === 'closeAndExit') process.exit(0)
}
