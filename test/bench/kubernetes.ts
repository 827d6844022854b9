// Two API servers with 5,000 pods each, one on three members and one on three of etcd, asked in turns. Pods bypass the watch
// cache, which would hide the store. Needs KUBEBUILDER_ASSETS.

import { EtcdCluster } from '../etcd-api/support/etcd-cluster.ts'
import { ApiServer, hasApiServer } from '../support/api-server.ts'
import { ProcessCluster } from '../support/process-cluster.ts'

const PODS = 5000
const ROUNDS = 9
const WRITERS = 20
const LIVE_EVENTS = 50
const PATH = '/api/v1/namespaces/default/pods'
const FLAGS = ['--watch-cache-sizes=pods#0', '--etcd-compaction-interval=0']

interface ControlPlane {
  readonly api: ApiServer
  /** The resource version before the first pod. */
  readonly first: string
}

interface List {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string }
  readonly items: readonly unknown[]
}

async function list(api: ApiServer, query: string): Promise<List> {
  const { status, body } = await api.request('GET', `${PATH}?${query}`)
  if (status !== 200) throw new Error(`a list failed: ${JSON.stringify(body)}`)
  return body as unknown as List
}

async function fill(api: ApiServer): Promise<ControlPlane> {
  const first = (await list(api, '')).metadata.resourceVersion
  const spec = { containers: [{ name: 'app', image: 'app', args: ['x'.repeat(2000)] }] }
  const write = async (_: unknown, writer: number): Promise<void> => {
    for (let number = writer; number < PODS; number += WRITERS) {
      const body = { metadata: { name: `pod-${number}` }, spec }
      const answer = await api.request('POST', PATH, { body })
      if (answer.status !== 201) throw new Error(`no pod: ${JSON.stringify(answer.body)}`)
    }
  }
  await Promise.all(Array.from({ length: WRITERS }, write))
  return { api, first }
}

async function listAll({ api }: ControlPlane, limit: number): Promise<void> {
  let [count, next] = [0, '']
  do {
    const { items, metadata } = await list(api, `limit=${limit}&continue=${next}`)
    count += items.length
    next = metadata.continue ?? ''
  } while (next !== '')
  if (count !== PODS) throw new Error(`${count} pods are listed`)
}

function watch(api: ApiServer, from: string): AsyncGenerator<string, void> {
  return api.lines(`${PATH}?watch=true&resourceVersion=${from}`, AbortSignal.timeout(60_000))
}

async function mustHear(events: AsyncGenerator<string, void>, type: string): Promise<void> {
  const { done, value } = await events.next()
  if (done === true) throw new Error('a watch has ended')
  if (!value.startsWith(`{"type":"${type}"`)) throw new Error(`a watch says ${value}`)
}

const TASKS: Readonly<Record<string, (plane: ControlPlane) => Promise<void>>> = {
  'list at once': (plane) => listAll(plane, 0),
  'list in pages of 500': (plane) => listAll(plane, 500),
  async 'watch from before the first pod'({ api, first }) {
    const events = watch(api, first)
    for (let i = 0; i < PODS; i++) await mustHear(events, 'ADDED')
    await events.return()
  },
  async '50 changes, each until its event'({ api }) {
    const from = (await list(api, 'limit=1')).metadata.resourceVersion
    const events = watch(api, from)
    const change = {
      contentType: 'application/merge-patch+json',
      body: { metadata: { labels: { from } } },
    }
    for (let i = 0; i < LIVE_EVENTS; i++) {
      await api.request('PATCH', `${PATH}/pod-${i}`, change)
      await mustHear(events, 'MODIFIED')
    }
    await events.return()
  },
}

function spread(values: readonly number[], digits: number): string {
  const sorted = values.toSorted((a, b) => a - b).map((value) => value.toFixed(digits))
  return `${sorted[sorted.length >> 1]} (${sorted[0]} to ${sorted.at(-1)})`
}

async function compare(planes: readonly ControlPlane[]): Promise<void> {
  for (const [name, task] of Object.entries(TASKS)) {
    const times: [number[], number[]] = [[], []]
    for (let round = 0; round < ROUNDS; round++) {
      for (const side of round % 2 === 0 ? [0, 1] : [1, 0]) {
        const fromMs = performance.now()
        await task(planes[side]!)
        times[side]!.push(performance.now() - fromMs)
      }
    }
    const [ours, etcds] = times
    const ratios = ours.map((ms, round) => ms / etcds[round]!)
    console.log(
      `${name}: raftbase ${spread(ours, 0)} ms, etcd ${spread(etcds, 0)} ms, ratio ${spread(ratios, 2)}; goal: at most 2`,
    )
  }
}

if (hasApiServer('Kubernetes on members and on etcd') === undefined) {
  const clusters = [await ProcessCluster.create(3), await EtcdCluster.create(3)]
  const servers: ApiServer[] = []
  try {
    const planes: ControlPlane[] = []
    for (const cluster of clusters) {
      cluster.startAll()
      await cluster.agreedLeader()
      const urls = cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`)
      servers.push(await ApiServer.start(FLAGS, urls))
      planes.push(await fill(servers.at(-1)!))
    }
    await compare(planes)
  } finally {
    for (const server of servers) await server.stop()
    for (const cluster of clusters) await cluster.destroy()
  }
}
