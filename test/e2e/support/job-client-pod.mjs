// Runs in a pod: adds jobs through the job queue's Service, and remembers which were acknowledged.
// It answers the same questions as writer-pod.mjs, so ClusterWriter drives both.

import { createServer, get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'

const { TARGET } = process.env
/** Repeats measure pauses finely, without exceeding the 10,000 done jobs that the queue keeps. */
const REPEATS = 6
const READ_EVERY_MS = 100
/** This allows for pods that start at once on two cores. A request to a dead pod still fails. */
const TIMEOUT_MS = 5000
const DONE_MS_MAX = 60_000

const report = {
  acknowledged: 0,
  failures: 0,
  lastFailure: '',
  strangers: 0,
  staleReads: [],
  longestGapMs: 0,
}
let lastAckMs = performance.now()

async function call(url, options = {}) {
  const response = await fetch(url, { ...options, signal: AbortSignal.timeout(TIMEOUT_MS) })
  const body = await response.json()
  if (!response.ok && response.status !== 404) throw new Error(JSON.stringify(body))
  return body
}

async function add(id) {
  const options = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{}' }
  try {
    const job = await call(`${TARGET}/jobs/${id}`, options)
    if (job.id !== String(id)) throw new Error(JSON.stringify(job))
    report.longestGapMs = Math.max(report.longestGapMs, Math.round(performance.now() - lastAckMs))
    lastAckMs = performance.now()
    report.acknowledged = id + 1
  } catch (error) {
    noteFailure(error)
  }
}

function noteFailure(error) {
  report.failures++
  report.lastFailure = `${new Date().toISOString()} ${String(error.cause ?? error)}`
  console.log(report.lastFailure)
}

async function verify(target, count) {
  const deadlineMs = performance.now() + DONE_MS_MAX
  let missing = Array.from({ length: count }, (_, id) => id)
  while (missing.length > 0 && performance.now() < deadlineMs) {
    const batch = missing.slice(0, 20)
    const jobs = await Promise.allSettled(batch.map((id) => call(`${target}/jobs/${id}`)))
    const open = batch.filter((_, i) => jobs[i].value?.status !== 'done')
    missing = [...missing.slice(batch.length), ...open]
    if (open.length > 0) await sleep(100)
  }
  const { done, completions } = await call(`${target}/stats`)
  if (done !== completions) missing.unshift(`${done} jobs were completed ${completions} times`)
  return { verified: count, missingCount: missing.length, missing: missing.slice(0, 20) }
}

/** `/verify/CLUSTER/COUNT` looks for the first COUNT jobs in another cluster. */
async function answer(path) {
  const [, question, cluster, count = report.acknowledged] = path.split('/')
  if (question === 'mark') report.longestGapMs = 0
  if (question !== 'verify') return report
  return verify(cluster === undefined ? TARGET : `http://${cluster}-app:3000`, Number(count))
}

createServer((request, response) => {
  answer(request.url).then(
    (body) => response.end(JSON.stringify(body)),
    (error) => response.writeHead(500).end(String(error)),
  )
}).listen(8000)

// Keep-alive connections stay with their pods. These reads use new ones, so they also reach new pods.
setInterval(() => {
  const options = { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }
  get(`${TARGET}/stats`, options, (response) => {
    response.on('error', noteFailure).resume()
    if (response.statusCode !== 200) noteFailure(new Error(`/stats: ${response.statusCode}`))
  }).on('error', noteFailure)
}, READ_EVERY_MS)

for (;;) {
  const id = report.acknowledged
  for (let i = 0; i < REPEATS; i++) {
    await add(id)
    await sleep(20)
  }
}
