// One instance of the job queue: a member of the cluster, the HTTP API and two workers.

import { startMember } from 'raftbase'
import { createApi } from './api.ts'
import { QUEUE } from './queue.ts'
import { runWorker } from './worker.ts'

const { NAME = 'n1', HOST = '127.0.0.1', PORT = '3000' } = process.env
const { CLUSTER, PEER_URL, CLIENT_URL, API_ADDR } = process.env

await using member = await startMember({
  name: NAME,
  dataDir: `./data/${NAME}`,
  initialCluster: CLUSTER,
  peerUrl: PEER_URL,
  clientUrl: CLIENT_URL,
  apiAddr: API_ADDR,
})
// The first instance waits here until a majority has started.
await member.kv.get('any', { timeoutMs: 600_000 })
using queue = await member.machine(QUEUE)
await using api = createApi(queue)

const stopping = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stopping.abort())
console.log(`listening on ${await api.listen({ host: HOST, port: Number(PORT) })}`)

// If the member or the machine fails, the process exits with that error.
const workers = [runWorker(queue, stopping.signal), runWorker(queue, stopping.signal)]
await Promise.race([Promise.all(workers), member.closed, queue.closed])
