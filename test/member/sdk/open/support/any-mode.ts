// A program that does not know in which mode it runs. It prints each change of its readiness, saves
// a snapshot whenever it becomes ready, blocks at each input, and closes at the end of its input.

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

/** Blocks for longer than the timeout of a call that is on its way. */
async function blockDuringCall(): Promise<void> {
  const written = cluster.kv.put('blocked', '', { timeoutMs: 4000 })
  setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5000))
  console.log(
    await written.then(
      () => 'unblocked: written',
      (error) => `unblocked: ${error}`,
    ),
  )
}

process.stdin.on('data', () => void blockDuringCall())
const reports: Promise<void>[] = []
cluster.events.on('change', (state) => reports.push(report(state)))
await report(cluster.state)
await closing
await Promise.all(reports)
await cluster.close()
console.log(`closed, isReady is ${cluster.state.isReady}`)
