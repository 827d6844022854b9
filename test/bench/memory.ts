// Measures the memory of the members of a real cluster: three processes as `make run` starts them,
// and bundled ones if `make bundle` has run. It reports resident memory when idle, and what 100,000
// keys add when just written, after a restart, and when written again. Run it with `node
// test/bench/memory.ts`.

import { existsSync, readFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { fileURLToPath } from 'node:url'
import { type MemberProcess, ProcessCluster } from '../support/process-cluster.ts'

const KEYS = 100_000
const IN_FLIGHT = 64
const VALUE = Buffer.alloc(256, 120)
/**
 * After this long without writes, the garbage from the writes and from startup has been collected
 * (member/src/server/boot/quiet-collection.ts).
 */
const SETTLE_MS = 70_000

/** The timeout is generous, because this benchmark does not measure startup time. */
const START_MS = 120_000

const agent = new Agent({ keepAlive: true, maxSockets: IN_FLIGHT })
const wait = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** Writes a key and returns the status of the response. */
function put(api: string, key: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const options = { method: 'PUT', agent, headers: { 'content-length': VALUE.length } }
    const sent = request(`${api}/v1/kv/${key}`, options, (response) => {
      response.resume()
      response.on('end', () => resolve(response.statusCode))
    })
    sent.on('error', reject)
    sent.end(VALUE)
  })
}

async function writeAll(api: string): Promise<void> {
  let next = 0
  let retries = 0
  const writer = async (): Promise<void> => {
    while (next < KEYS) {
      const key = `key-${String(next++).padStart(28, '0')}`
      // On a busy machine a put may time out. All that matters is that every key is written.
      while ((await put(api, key)) !== 200) retries++
    }
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, writer))
  if (retries > 0) console.log(`${retries} puts were written once more`)
}

interface Memory {
  /** The resident memory, and the part of it that is not backed by the program or another file. */
  readonly resident: number
  readonly anonymous: number
}

/** Returns the member's memory in MB, as the kernel reports it. */
function memoryOf({ child }: MemberProcess): Memory {
  const status = readFileSync(`/proc/${child!.pid}/status`, 'utf8')
  const megabytes = (field: string): number =>
    (Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)![1]) * 1024) / 1e6
  return { resident: megabytes('VmRSS'), anonymous: megabytes('RssAnon') }
}

function row(name: string, cluster: ProcessCluster): Memory {
  const memories = cluster.members.map(memoryOf)
  const columns = memories.map((m) => `${m.resident.toFixed(0)} (${m.anonymous.toFixed(0)})`)
  console.log(`| ${name} | ${columns.join(' | ')} |`)
  return {
    resident: Math.max(...memories.map((memory) => memory.resident)),
    anonymous: Math.max(...memories.map((memory) => memory.anonymous)),
  }
}

async function measure(name: string, program: string | undefined): Promise<void> {
  const cluster = await ProcessCluster.create(3)
  if (program !== undefined) cluster.program = program
  try {
    cluster.startAll()
    const leader = await cluster.agreedLeader({ timeoutMs: START_MS })
    await wait(SETTLE_MS)
    console.log(`\n${name}: resident MB of each member, the leader is ${leader.name} (anonymous)`)
    console.log(`| | ${cluster.members.map((member) => member.name).join(' | ')} |`)
    console.log('| --- | --- | --- | --- |')
    const idle = row('idle', cluster)
    await writeAll(leader.api)
    await wait(SETTLE_MS)
    const written = row(`${KEYS} keys of 256 B, written once`, cluster)
    for (const member of cluster.members) {
      await cluster.kill(member, 'SIGTERM')
      cluster.start(member)
      await cluster.agreedLeader({ timeoutMs: START_MS })
    }
    await wait(SETTLE_MS)
    const restarted = row('restarted with these keys', cluster)
    await writeAll((await cluster.agreedLeader()).api)
    await wait(SETTLE_MS)
    const rewritten = row('each key written once more', cluster)
    const added = restarted.resident - idle.resident
    const writing = written.resident - idle.resident
    console.log(`the keys add ${added.toFixed(0)} MB, and ${writing.toFixed(0)} MB just written`)
    const history = rewritten.resident - restarted.resident
    console.log(`a second version of each key adds ${history.toFixed(0)} MB until it is compacted`)
  } finally {
    await cluster.destroy()
  }
}

const compiled = fileURLToPath(new URL('../../dist/member/src/main.js', import.meta.url))
await measure('as make run starts it', undefined)
if (existsSync(compiled)) await measure('bundled, as in the npm package', compiled)
else console.log('no dist/: make bundle first to measure the bundle as well')
agent.destroy()
