// A program that does not know in which mode it runs. It prints each change of its readiness, saves
// a snapshot whenever it becomes ready, and closes at the end of its input.

import { once } from 'node:events'
import { createRequire } from 'node:module'
import type * as Library from '../../../../../member/src/sdk/index.ts'

const [library, options] = process.argv.slice(2)
const { openCluster } = createRequire(import.meta.url)(library!) as typeof Library
const cluster = await openCluster(JSON.parse(options!) as Library.OpenOptions)
const closing = once(process.stdin.resume(), 'end')
let wasReady = false

async function report({ isReady }: Library.ClusterState): Promise<void> {
  if (isReady === wasReady) return
  wasReady = isReady
  console.log(isReady ? 'ready' : 'not ready')
  if (process.stdin.readableEnded) return
  const call = { timeoutMs: 60_000 }
  if (isReady) await cluster.kv.put(`key of ${process.pid}`, '', call)
  await cluster.saveSnapshot(`${process.pid}.snapshot`, {
    ...call,
    overwrite: true,
    isLocal: !isReady,
  })
  console.log('saved')
}

cluster.events.on('change', (state) => void report(state))
await report(cluster.state)
await closing
await cluster.close()
console.log(`closed, isReady is ${cluster.state.isReady}`)
