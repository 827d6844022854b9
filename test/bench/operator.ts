// Measures the operator with 200 RaftClusters of three members each on one API server: its memory,
// its idle CPU, and how long a change takes to appear. The operator is started from a bundle, as in
// its image.
//
// The benchmark needs KUBEBUILDER_ASSETS (etcd and kube-apiserver). This process simulates the pods
// and members on loopback addresses, on port 8080. If that port is taken, run `unshare --net`, then
// `ip link set lo up` and, because the API server needs an address of its own, `ip addr add
// 192.0.2.1/24 dev lo` and `ip route add default dev lo`.

import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { bundleOperator } from '../../operator/bundle.ts'
import { RAFT_CLUSTERS } from '../../operator/src/api/resource-types.ts'
import { openKubeconfigAccess } from '../../operator/src/kube/cluster-access.ts'
import { clientOf } from '../operator/support.ts'
import { OperatorProcess } from '../operator/support/operator-process.ts'
import { ApiServer, hasApiServer } from '../support/api-server.ts'
import { OperatorScene } from './operator-scene.ts'

const COUNT = Number(process.env['RAFTBASE_BENCH_CLUSTERS'] ?? 200)
const SETTLE_MS = 20_000
const IDLE_MS = Number(process.env['RAFTBASE_BENCH_IDLE_MS'] ?? 60_000)
const CHANGES = 20
const GOAL = '<= 300 MB'
/** The number of rapid changes at the end, which show whether memory grows with them. */
const CHURN = Number(process.env['RAFTBASE_BENCH_CHURN'] ?? 2000)

if (!hasApiServer('the benchmark of the operator')) process.exit(0)

const OPERATOR = new URL('../../operator/', import.meta.url)
const BUNDLE = fileURLToPath(new URL('../../dist/operator-bundle', import.meta.url))
await bundleOperator(BUNDLE)

/** Returns the image's command, with its Node.js flags and environment. */
function asInItsImage() {
  const dockerfile = readFileSync(new URL('Dockerfile', OPERATOR), 'utf8')
  const [, entry] = /^ENTRYPOINT (.*)$/m.exec(dockerfile)!
  const flags = (JSON.parse(entry!) as string[]).slice(1, -1)
  // This variable tries other flags, without the image's other settings.
  const tried = process.env['RAFTBASE_BENCH_NODE_FLAGS']?.split(' ').filter((flag) => flag !== '')
  const arenas = /MALLOC_ARENA_MAX=(\d+)/.exec(dockerfile)?.[1]
  const program = `${BUNDLE}/entry.js`
  console.log(`${program} with ${(tried ?? flags).join(' ') || 'no flags'}`)
  return {
    program: [...(tried ?? flags), program],
    environment: tried !== undefined || arenas === undefined ? {} : { MALLOC_ARENA_MAX: arenas },
  }
}

const server = await ApiServer.start()
const api = clientOf(await openKubeconfigAccess(server.kubeconfig))
const scene = new OperatorScene(api, COUNT)
let operator: OperatorProcess | undefined
try {
  if (!(await scene.listen())) throw new Error('port 8080, on which members are asked, is taken')
  await server.mustKubectl(['apply', '-f', 'crds/raftclusters.yaml'])
  await server.servesRaftClusters()
  await measure()
} finally {
  await operator?.end()
  api.close()
  await scene.stop()
  await server.stop()
}

async function measure(): Promise<void> {
  operator = new OperatorProcess({
    name: 'bench',
    kubeconfig: server.kubeconfig,
    ...asInItsImage(),
  })
  await waitFor('the operator leads', () => operator!.isLeading)
  const [emptyMb] = await use()
  await scene.createClusters()
  const startMs = performance.now()
  await scene.simulatePods()
  await waitFor('all are healthy', async () => (await phases()).get('Healthy') === COUNT)
  print(
    `${COUNT} clusters healthy after`,
    `${((performance.now() - startMs) / 1000).toFixed(1)} s`,
    '',
  )
  const [madeMb] = await use()
  await sleep(SETTLE_MS)
  const [, cpuBefore] = await use()
  const requestsBefore = scene.requestCount
  const apiBefore = await apiRequests()
  const passesBefore = await passes()
  await sleep(IDLE_MS)
  const [mb, cpuAfter] = await use()
  const seconds = IDLE_MS / 1000
  const cores = (cpuAfter - cpuBefore) / seconds
  print('resident memory, no cluster', `${emptyMb.toFixed(0)} MB`, '')
  print(`… once ${COUNT} clusters are made`, `${madeMb.toFixed(0)} MB`, GOAL)
  print(`… ${COUNT} clusters, nothing changes`, `${mb.toFixed(0)} MB`, GOAL)
  print('CPU when nothing changes', `${cores.toFixed(3)} cores`, '<= 0.1')
  print('  members asked', `${((scene.requestCount - requestsBefore) / seconds).toFixed(1)}/s`, '')
  const passed = (await passes()) - passesBefore
  print('  passes', `${(passed / seconds).toFixed(1)}/s`, '')
  print('  CPU per pass, all included', `${((1000 * cores * seconds) / passed).toFixed(2)} ms`, '')
  const asked = (await apiRequests()) - apiBefore
  print('  requests to the API server', `${((60 * asked) / seconds).toFixed(1)}/min`, '')
  print('status streams held open', String(scene.streamCount), String(COUNT * 3))
  await measureChanges()
  await churn()
  const [afterMb] = await use()
  print(`… after ${CHURN} more changes`, `${afterMb.toFixed(0)} MB`, GOAL)
  print('… at the most', `${peakMb().toFixed(0)} MB`, '')
}

/**
 * Measures the time from a new leader's event until a watcher would see it in the RaftCluster's
 * status.
 */
async function measureChanges(): Promise<void> {
  const delaysMs: number[] = []
  const [apiBefore, [, cpuBefore]] = [await apiRequests(), await use()]
  for (let i = 0; i < CHANGES; i++) {
    const startMs = performance.now()
    const { leader, ...key } = scene.changeLeader((i * 7) % COUNT)
    await waitFor('the new leader shows', async () => {
      const status = (await api.get(RAFT_CLUSTERS, key))?.['status']
      return (status as { leader?: { name?: string } }).leader?.name === leader
    })
    delaysMs.push(performance.now() - startMs)
  }
  const asked = (await apiRequests()) - apiBefore
  const [, cpuAfter] = await use()
  delaysMs.sort((a, b) => a - b)
  const [median, worst] = [delaysMs[CHANGES / 2]!, delaysMs.at(-1)!]
  print('a new leader shows after, median', `${median.toFixed(0)} ms`, '< 1000 ms')
  print('a new leader shows after, worst', `${worst.toFixed(0)} ms`, '< 1000 ms')
  print('  requests to the API server', `${(asked / CHANGES).toFixed(1)} each`, '')
  print('  CPU', `${((1000 * (cpuAfter - cpuBefore)) / CHANGES).toFixed(0)} ms each`, '')
}

async function churn(): Promise<void> {
  for (let i = 0; i < CHURN; i++) {
    scene.changeLeader(i % COUNT)
    await sleep(5)
  }
  await sleep(SETTLE_MS)
}

/** Returns the peak resident memory, as the kernel reports it. */
function peakMb(): number {
  const status = readFileSync(`/proc/${operator!.pid}/status`, 'utf8')
  return (Number(/VmHWM:\s+(\d+) kB/.exec(status)![1]) * 1024) / 1e6
}

/** Returns the resident memory in MB, and the CPU seconds used so far. */
async function use(): Promise<[number, number]> {
  const memory = await operator!.metric('process_resident_memory_bytes')
  const cpu = await operator!.metric('process_cpu_seconds_total')
  return [[...memory.values()][0]! / 1e6, [...cpu.values()][0]!]
}

function apiRequests(): Promise<number> {
  return total('raftbase_operator_api_requests_total')
}

function passes(): Promise<number> {
  return total('raftbase_operator_reconcile_total')
}

async function total(metric: string): Promise<number> {
  const counts = await operator!.metric(metric)
  return [...counts.values()].reduce((sum, count) => sum + count, 0)
}

async function phases(): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>()
  for (const cluster of await scene.clusters()) {
    const { phase = 'none' } = (cluster['status'] ?? {}) as { phase?: string }
    counts.set(phase, (counts.get(phase) ?? 0) + 1)
  }
  return counts
}

async function waitFor(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = performance.now() + 300_000
  while (!(await holds())) {
    if (performance.now() > endMs) {
      const told = JSON.stringify([...(await phases())])
      throw new Error(`not within five minutes: ${what} (${told})`)
    }
    if (operator?.exit !== undefined) throw new Error(`the operator ended with ${operator.exit}`)
    await sleep(20)
  }
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}

function print(what: string, figure: string, goal: string): void {
  console.log(`${what.padEnd(40)} ${figure.padStart(14)}   ${goal}`)
}
