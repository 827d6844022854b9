// One instance of the job queue: a member or client of the cluster, the HTTP API and two workers.

import { openCluster } from 'raftbase'
import { createApi } from './api.ts'
import { QUEUE } from './queue.ts'
import { runWorker } from './worker.ts'

const { PORT = '3000', POD_NAME } = process.env
const { HOST = POD_NAME === undefined ? '127.0.0.1' : '0.0.0.0' } = process.env

// The pod of a RaftCluster, or `raftbase dev`, says whether this instance votes.
await using cluster = await openCluster()
using queue = await cluster.machine(QUEUE)
await using api = createApi(queue)

const stopping = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stopping.abort())
console.log(`listening on ${await api.listen({ host: HOST, port: Number(PORT) })}`)

// If the member or the machine fails, the process exits with that error.
const workers = [runWorker(queue, stopping.signal), runWorker(queue, stopping.signal)]
await Promise.race([Promise.all(workers), cluster.closed, queue.closed])
