// Measures a real kube-apiserver on each system, connected to all members over mutual TLS. Pods
// bypass the watch cache, which would otherwise serve lists and watches without the store.

import { rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { ApiServer } from '../../../support/api-server.ts'
import { findProgram } from '../../../support/tools.ts'
import { checkNoElection, currentStatuses } from '../cluster/checks.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { cpuUsBetween, processCounters } from '../cluster/counters.ts'
import { WrongResult } from '../errors.ts'
import type { Sample } from '../results.ts'
import { sum } from '../statistics.ts'
import type { Measure } from './bench.ts'

const POD_COUNT = 5000
const WARM_UP_POD_COUNT = 1000
const WRITERS = 20
const UPDATES = 200
const WATCH_MS_MAX = 120_000
const PODS = '/api/v1/namespaces/default/pods'
const POD_KEYS = { key: Buffer.from('/registry/pods/'), end: Buffer.from('/registry/pods0') }
const POD_SPEC = { containers: [{ name: 'app', image: 'app', args: ['x'.repeat(2000)] }] }

interface List {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string }
  readonly items: readonly unknown[]
}

async function listPage(api: ApiServer, from = ''): Promise<List> {
  return (await api.must('GET', `${PODS}?limit=500&continue=${from}`)) as unknown as List
}

async function createPods(api: ApiServer, count: number): Promise<void> {
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    for (let i = writer; i < count; i += WRITERS) {
      await api.must('POST', PODS, { body: { metadata: { name: `pod-${i}` }, spec: POD_SPEC } })
    }
  })
  // No writer may still be running when a spoiled run is repeated.
  await Promise.allSettled(writers)
  await Promise.all(writers)
}

async function listPods(api: ApiServer, count: number): Promise<void> {
  let [listed, next] = [0, '']
  do {
    const { items, metadata } = await listPage(api, next)
    listed += items.length
    next = metadata.continue ?? ''
  } while (next !== '')
  if (listed !== count) throw new WrongResult(`a list has ${listed} of ${count} pods`)
}

async function expectEvent(events: AsyncGenerator<string, void>, type: string): Promise<void> {
  const { done, value } = await events.next()
  if (done === true) throw new WrongResult(`a watch ended before an event of type ${type}`)
  if (!value.startsWith(`{"type":"${type}"`)) throw new WrongResult(`a watch delivered ${value}`)
}

async function timed(task: () => Promise<void>): Promise<number> {
  const startMs = performance.now()
  await task()
  return performance.now() - startMs
}

async function timeTasks(api: ApiServer, count: number) {
  const { resourceVersion } = (await listPage(api)).metadata
  const createMs = await timed(() => createPods(api, count))
  const listMs = await timed(() => listPods(api, count))
  const events = api.lines(
    `${PODS}?watch=true&resourceVersion=${resourceVersion}`,
    AbortSignal.timeout(WATCH_MS_MAX),
  )
  try {
    const watchMs = await timed(async () => {
      for (let i = 0; i < count; i++) await expectEvent(events, 'ADDED')
    })
    const updates = Math.min(UPDATES, count)
    const patch = {
      contentType: 'application/merge-patch+json',
      body: { metadata: { labels: { updated: 'true' } } },
    }
    const updatesMs = await timed(async () => {
      for (let i = 0; i < updates; i++) {
        await api.must('PATCH', `${PODS}/pod-${i}`, patch)
        await expectEvent(events, 'MODIFIED')
      }
    })
    return { createMs, listMs, watchMs, updateMs: updatesMs / updates }
  } finally {
    await events.return()
  }
}

async function sample(cluster: Cluster, api: ApiServer, count: number): Promise<Sample> {
  // Deleting the previous run's pods through the API server would take as long as creating them.
  await (await cluster.leader()).client.deleteRange(POD_KEYS)
  await cluster.quiet()
  const statuses = await currentStatuses(cluster.members)
  const counters = () => cluster.members.map((member) => processCounters(cluster.pid(member)))
  const before = counters()
  let times: Sample['values']
  try {
    times = await timeTasks(api, count)
  } finally {
    // If an election made a request fail, the run is spoiled and can be repeated.
    await cluster.serving()
    checkNoElection(statuses, await currentStatuses(cluster.members))
  }
  await cluster.quiet()
  const cpuMs = sum(counters().map((after, i) => cpuUsBetween(before[i]!, after))) / 1000
  return { values: { cpuMs, ...times } }
}

function startApiServer({ credentials, members }: Cluster): Promise<ApiServer> {
  const { caFile, certFile, keyFile } = credentials!
  const flags = [
    '--watch-cache-sizes=pods#0',
    // These two let it start on a machine that has only a loopback interface.
    '--advertise-address=127.0.0.1',
    '--endpoint-reconciler-type=none',
    `--etcd-cafile=${caFile}`,
    `--etcd-certfile=${certFile}`,
    `--etcd-keyfile=${keyFile}`,
  ]
  return ApiServer.start(
    flags,
    members.map(({ clientUrl }) => clientUrl),
  )
}

export const API_SERVER: Measure = {
  name: 'apiserver',
  minutes: 4,
  figures: {
    createMs: { title: 'kube-apiserver, create 5,000 pods', unit: 'ms' },
    listMs: { title: 'kube-apiserver, list them in pages', unit: 'ms' },
    watchMs: { title: 'kube-apiserver, replay them in a watch', unit: 'ms' },
    updateMs: { title: 'kube-apiserver, from an update to its event', unit: 'ms' },
    cpuMs: { title: "kube-apiserver, members' total CPU time", unit: 'ms' },
  },
  async run(bench) {
    if (findProgram('kube-apiserver') === undefined) {
      throw new Error('kube-apiserver was not found: add it to the PATH or set KUBEBUILDER_ASSETS')
    }
    const servers: ApiServer[] = []
    const killServers = () => {
      for (const api of servers) {
        // The signal is sent synchronously, and an exiting process cannot wait for more.
        void api.stopApi()
        rmSync(dirname(api.kubeconfig), { recursive: true, force: true })
      }
    }
    process.once('exit', killServers)
    try {
      const sides = await bench.startSides({ hasTls: true }, async (cluster) => {
        const api = await startApiServer(cluster)
        servers.push(api)
        await timeTasks(api, bench.scaled(WARM_UP_POD_COUNT))
        return { system: cluster.system, cluster, api }
      })
      return await bench.alternate(sides, ({ cluster, api }) =>
        sample(cluster, api, bench.scaled(POD_COUNT)),
      )
    } finally {
      for (const api of servers) await api.stop()
      process.off('exit', killServers)
    }
  },
}
