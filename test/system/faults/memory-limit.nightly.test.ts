// Tests members under a real memory limit with the default quota. A full store returns NOSPACE, and
// no member is killed while it saves, sends or installs a snapshot, or restarts.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { systemTimers } from '../../../lib/clock.ts'
import { Http2Channel } from '../../../member/src/client/http2-channel.ts'
import * as kv from '../../../member/src/wire/kv.gen.ts'
import * as leases from '../../../member/src/wire/lease.gen.ts'
import { eventually } from '../../support/eventually.ts'
import { pollJson } from '../../support/poll.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import { checkOutRelease } from '../../support/released.ts'
import { sleep } from './support/duration.ts'
import { createMemoryCgroup } from './support/memory-cgroup.ts'

vi.setConfig({ testTimeout: 600_000 })

const MIB = 2 ** 20
const WORKERS = 64
/** A failure prints the memory pressure and major faults of the last two minutes. */
const PRESSURE_EVERY_MS = 3000
const PRESSURE_SAMPLES = 40

interface Status {
  readonly revision: number
  readonly keyCount: number
  readonly quotaBytes: number
}

class Client {
  readonly #channel: Http2Channel
  readonly #member: MemberProcess
  readonly #leases: bigint[] = []

  constructor(member: MemberProcess) {
    const endpoints = [`http://127.0.0.1:${member.clientPort}`]
    this.#member = member
    this.#channel = new Http2Channel({ endpoints, credentials: {}, timers: systemTimers, first: 0 })
    onTestFinished(() => this.#channel.close())
  }

  put(key: string, fields: Partial<kv.PutRequest>): Promise<boolean> {
    const request = kv.newPutRequest({ key: Buffer.from(key), ...fields })
    return this.#call('KV/Put', kv.encodePutRequest(request))
  }

  async grant(ID: bigint): Promise<boolean> {
    const request = leases.encodeLeaseGrantRequest({ ID, TTL: 3600n })
    const isGranted = await this.#call('Lease/LeaseGrant', request)
    if (isGranted) this.#leases.push(ID)
    return isGranted
  }

  /** Writes until the store returns NOSPACE. */
  async fill(write: Write): Promise<void> {
    let count = 1
    expect(await write(this, count)).toBe(true)
    await inParallel(() => write(this, ++count))
  }

  /** Deletes a long key that does not exist, which a full store accepts. */
  async growLog(): Promise<void> {
    const request = kv.newDeleteRangeRequest({ key: value })
    await this.#call('KV/DeleteRange', kv.encodeDeleteRangeRequest(request))
  }

  /** Removes all leases, keys and history. */
  async clear(): Promise<void> {
    await inParallel(async () => {
      const ID = this.#leases.pop()
      if (ID === undefined) return false
      return this.#call('Lease/LeaseRevoke', leases.encodeLeaseRevokeRequest({ ID }))
    })
    const all = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), prevKv: false }
    await this.#call('KV/DeleteRange', kv.encodeDeleteRangeRequest(all))
    const revision = BigInt((await statusOf(this.#member)).revision)
    await this.#call('KV/Compact', kv.encodeCompactionRequest({ revision, physical: true }))
  }

  /** Returns false for NOSPACE, and repeats a call that an overloaded member refuses. */
  async #call(method: string, request: Uint8Array): Promise<boolean> {
    for (;;) {
      const { status, message } = await this.#channel.call(`/etcdserverpb.${method}`, request, {})
      if (message !== undefined) return true
      if (status.message.includes('space exceeded')) return false
      if (!status.message.includes('too many requests')) {
        // If the member was killed, its output says so a moment later.
        await sleep(200)
        throw new Error(`${method}: ${status.message}\n${this.#member.output.slice(-1000)}`)
      }
      await sleep(200)
    }
  }
}

type Write = (client: Client, count: number) => Promise<boolean>

const value = Buffer.alloc(MIB, 'v')
const WRITES = {
  'large values': (client, n) => client.put(`k${n}`, { value }),
  'tiny values': (client, n) => client.put(`k${n}`, { value: value.subarray(0, 1) }),
  'long keys': (client, n) => client.put(`k${n}`.padEnd(20_000), {}),
  history: (client, n) => client.put(`k${n % 10}`, { value: value.subarray(0, 20_000) }),
  'copied values': (client, n) => client.put('k', n === 1 ? { value } : { ignoreValue: true }),
  leases: (client, n) => client.grant(BigInt(n)),
  'leased keys': async (client, n) =>
    (await client.grant(BigInt(n))) && client.put(`k${n}`, { lease: BigInt(n) }),
} satisfies Record<string, Write>

async function inParallel(step: () => Promise<boolean>): Promise<void> {
  const work = async (): Promise<void> => {
    while (await step());
  }
  await Promise.all(Array.from({ length: WORKERS }, work))
}

function statusOf({ api, name }: MemberProcess): Promise<Status> {
  return eventually(`the status of ${name}`, () => pollJson<Status>(`${api}/v1/status`))
}

function logged(member: MemberProcess, text: string): Promise<true> {
  const explain = (): string => member.output.slice(-1500)
  return eventually(text, () => member.output.includes(text) || undefined, { explain })
}

async function limitedCluster(
  count: number,
  limitMib: number,
  more: string[] = [],
): Promise<ProcessCluster> {
  // A busy machine must not cause a leadership transfer.
  const flags = ['-snapshot-log-bytes=1048576', '-election-timeout=15000', ...more]
  const cluster = await ProcessCluster.create(count, flags)
  const groups = cluster.members.map((member) => {
    const group = createMemoryCgroup(limitMib * MIB)
    member.launcher = group.launcher
    return group
  })
  let peakBytes = 0
  const sampler = systemTimers.every(10, () => {
    peakBytes = Math.max(peakBytes, ...groups.map((group) => group.anonymousBytes()))
  })
  const timelines = groups.map((): string[] => [])
  const record = (): void => {
    for (const [i, timeline] of timelines.entries()) {
      timeline.push(`${new Date().toISOString()} ${groups[i]!.pressure()}`)
      if (timeline.length > PRESSURE_SAMPLES) timeline.shift()
    }
  }
  const recorder = systemTimers.every(PRESSURE_EVERY_MS, record)
  onTestFinished(async ({ task }) => {
    sampler.cancel()
    recorder.cancel()
    if (task.result?.state === 'fail') {
      record()
      for (const [i, { name, output }] of cluster.members.entries()) {
        const stalls = output.split('\n').filter((line) => line.includes('event loop did not run'))
        console.log(name, [output.slice(-4000), ...stalls, ...timelines[i]!].join('\n'))
      }
    }
    console.log(`anonymous memory reached ${Math.round(peakBytes / MIB)} of ${limitMib} MiB`)
    await cluster.destroy()
    for (const group of groups) group.remove()
  })
  return cluster
}

/** The peak includes the pages of Node.js' program, which the kernel can drop. */
function peakMib({ child, name }: MemberProcess): number {
  expect(child, `${name} is alive`).toBeDefined()
  const status = readFileSync(`/proc/${child!.pid}/status`, 'utf8')
  return Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)![1]) / 1024)
}

test.each([
  ['process', 256, 'large values'],
  ['process', 256, 'tiny values'],
  ['process', 256, 'long keys'],
  ['process', 256, 'history'],
  ['process', 256, 'copied values'],
  ['process', 256, 'leases'],
  ['process', 256, 'leased keys'],
  ['process', 1024, 'large values'],
  ['thread', 512, 'large values'],
] as const)('a %s under %d MiB survives a store full of %s', async (kind, limitMib, load) => {
  // Otherwise history would never fill the store.
  const flags = kind === 'process' ? ['-compact-at-quota=false'] : []
  const cluster = await limitedCluster(3, limitMib, flags)
  if (kind === 'thread') {
    cluster.program = join(import.meta.dirname, 'support/embedding-program.ts')
    cluster.nodeFlags = []
  }
  cluster.startAll()
  const leader = await cluster.agreedLeader()
  const follower = cluster.members.find((member) => member !== leader)!
  const client = new Client(leader)
  await client.fill(WRITES[load])

  // The follower returns with one full state and is sent another.
  await cluster.kill(follower)
  await client.clear()
  await client.fill(WRITES[load])
  leader.output = ''
  for (let n = 0; n < 10 || !leader.output.includes('snapshot saved'); n++) await client.growLog()
  follower.output = ''
  cluster.start(follower)
  await logged(follower, 'snapshot installed')
  const { revision, keyCount } = await statusOf(leader)
  const peaks = { leader: peakMib(leader), installing: peakMib(follower) }
  expect(cluster.running).toHaveLength(3)

  await cluster.stopProcesses()
  cluster.startAll()
  await cluster.agreedLeader()
  for (const member of cluster.members) {
    await expect.poll(() => statusOf(member)).toMatchObject({ revision, keyCount })
  }
  const restart = Math.max(...cluster.members.map(peakMib))
  console.log(`${kind}, ${limitMib} MiB, ${load}: ${JSON.stringify({ ...peaks, restart })}`)
})

test('a store of 0.2.0 above the default quota opens whole, and the log says what to set', async ({
  skip,
}) => {
  const released = (await checkOutRelease('0.2.0')) ?? skip()
  onTestFinished(() => released.remove())
  const cluster = await limitedCluster(1, 256)
  const member = cluster.members[0]!
  const { launcher, dataDir, clientPort, peerPort, apiPort } = member
  const start = async (...flags: string[]): Promise<Client> => {
    await cluster.stopProcesses()
    cluster.start(member, [
      'etcd',
      '--name=n1',
      `--data-dir=${dataDir}`,
      `--listen-client-urls=http://127.0.0.1:${clientPort}`,
      `--advertise-client-urls=http://127.0.0.1:${clientPort}`,
      `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
      `--initial-advertise-peer-urls=http://127.0.0.1:${peerPort}`,
      `--api-addr=127.0.0.1:${apiPort}`,
      '--sticky-alarms=false',
      ...flags,
    ])
    await cluster.agreedLeader()
    return new Client(member)
  }
  member.launcher = []
  member.program = released.program
  const unlimited = await start()
  for (let n = 0; n < 60; n++) await unlimited.put(`k${n}`, { value })

  member.launcher = launcher
  member.program = undefined
  const limited = await start()
  await expect.poll(() => statusOf(member)).toMatchObject({ keyCount: 60, quotaBytes: 24 * MIB })
  for (let n = 0; n < 60; n++) {
    expect(value.equals(await (await fetch(`${member.api}/v1/kv/k${n}`)).bytes())).toBe(true)
  }
  expect(await limited.put('more', {})).toBe(false)
  await logged(member, 'state is too large for the memory limit')

  const raised = await start(/-quota-backend-bytes=\d+/.exec(member.output)![0])
  expect(await raised.put('more', {})).toBe(true)
  await logged(member, 'quota is too large for the memory limit')
})
