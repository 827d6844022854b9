// Tests a whole member inside this process. Its settings, including those that change at run time,
// reach the components that enforce them, and neither an aborted start nor a stop leaves anything
// open.

import { once } from 'node:events'
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createLogger } from '../../../../lib/telemetry/logger.ts'
import { loadMemberConfig } from '../../../../member/src/config/config.ts'
import { LiveConfig } from '../../../../member/src/server/boot/live-config.ts'
import { type RunningMember, startMember } from '../../../../member/src/server/boot/server.ts'
import { EtcdClient, refusalOf } from '../../../system/etcd-api/support/etcd-client.ts'
import { eventually } from '../../../support/eventually.ts'
import { freePorts } from '../../../support/free-ports.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

interface Scene {
  readonly clientUrl: string
  readonly api: string
  readonly logLines: readonly string[]
  readonly start: (signal?: AbortSignal) => Promise<RunningMember>
  /** Writes new settings, and resolves once the member has applied them. */
  readonly change: (settings: object) => Promise<void>
}

async function scene(settings: object): Promise<Scene> {
  const directory = await mkdtemp(join(tmpdir(), 'raftbase-server-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const file = join(directory, 'raftbase.json')
  let epoch = 0
  const write = async (changed: object): Promise<void> => {
    await writeFile(`${file}.new`, JSON.stringify({ ...changed, epoch: ++epoch }))
    await rename(`${file}.new`, file)
  }
  await write(settings)
  const [client, peer, api] = await freePorts(3)
  const clientUrl = `http://127.0.0.1:${client}`
  const argv = [
    `-config=${file}`,
    `-data-dir=${directory}/data`,
    `-client-url=${clientUrl}`,
    `-peer-url=http://127.0.0.1:${peer}`,
    `-api-addr=127.0.0.1:${api}`,
  ]
  const sources = { argv, environment: {}, workingDirectory: directory }
  const readFile = (): string => JSON.stringify({ ...settings, epoch: 1 })
  const loaded = loadMemberConfig({ ...sources, readFile })
  if (loaded.kind !== 'config') throw new Error(JSON.stringify(loaded))
  const timers = new ManualTimers()
  const logLines: string[] = []
  const log = createLogger({ level: 'warn', destination: { write: (line) => logLines.push(line) } })
  let live: LiveConfig | undefined
  const isTaken = (): boolean => {
    timers.advance(1000)
    return live?.status?.epoch === epoch
  }
  return {
    clientUrl,
    logLines,
    api: `http://127.0.0.1:${api}`,
    async start(signal) {
      live = new LiveConfig({
        ...sources,
        loaded,
        clock: timers,
        timers,
        log,
      })
      const deps = signal === undefined ? { log, live } : { log, live, signal }
      const member = await startMember(loaded.config, deps)
      onTestFinished(() => member.stop())
      await member.serving
      expect(member.node.isReady()).toBe(true)
      return member
    },
    async change(changed) {
      await write(changed)
      await expect.poll(isTaken, { interval: 5 }).toBe(true)
    },
  }
}

test.each(['node', 'own'])(
  'changed limits apply immediately on every API (HTTP/2: %s)',
  async (kind) => {
    const fixed = { 'client-http2': kind }
    const { start, change, clientUrl, api } = await scene({ ...fixed, 'max-request-bytes': 1024 })
    const { node } = await start()
    const client = new EtcdClient(clientUrl)
    onTestFinished(() => client.close())
    const put = async (bytes: number) => {
      const value = new Uint8Array(bytes)
      const { status } = await fetch(`${api}/v1/kv/rest`, { method: 'PUT', body: value })
      return [await refusalOf(client.put({ key: 'grpc', value })), status]
    }
    expect(await put(1000)).toEqual(['accepted', 200])
    expect(await put(4000)).toEqual(['3 etcdserver: request is too large', 413])
    expect((await put(1_000_000))[0]).toContain('received message larger than max')
    await change({
      ...fixed,
      'max-request-bytes': 2_000_000,
      'snapshot-log-bytes': 65_536,
      'auto-compaction-mode': 'revision',
      'auto-compaction-retention': '2',
    })
    expect(await put(1_900_000)).toEqual(['accepted', 200])
    await expect.poll(() => node.status().snapshotIndex).toBeGreaterThan(0)
    await expect.poll(() => node.status().compactRevision).toBeGreaterThan(0)
    await change({
      ...fixed,
      'max-request-bytes': 2_000_000,
      'quota-backend-bytes': 1_048_576,
      'compact-at-quota': false,
    })
    expect(await put(1000)).toEqual(['8 etcdserver: mvcc: database space exceeded', 507])
  },
)

/** Opens 23 connections and returns those that are served. */
async function fill(url: string) {
  const ask = async () => {
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    onTestFinished(() => void socket.destroy())
    socket.write('GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n')
    const isServed = await new Promise((tell) => {
      socket.on('data', () => tell(true))
      socket.on('error', () => tell(false)).on('close', () => tell(false))
    })
    return isServed ? [socket] : []
  }
  return (await Promise.all(Array.from({ length: 23 }, ask))).flat()
}

test('ports share the connection limit, and a full port does not lock out another', async () => {
  const { start, api, clientUrl, logLines } = await scene({ 'max-client-connections': 20 })
  await start()
  const held = [await fill(clientUrl), await fill(api)]
  expect(held.map(({ length }) => length)).toEqual([20, 16])
  expect(
    logLines.filter((line) => line.includes('refused')).map((line) => JSON.parse(line)),
  ).toMatchObject([
    { field: 'client-url', limit: 20, cure: 'raise --max-client-connections' },
    { field: 'api-addr' },
  ])
  for (const socket of held.flat()) socket.destroy()
  const metrics = await eventually('the places are free again', async () => {
    const text = await fetch(`${api}/metrics`).then((answer) => answer.text(), String)
    return /^raftbase_listener_open_connections \d$/m.test(text) ? text : undefined
  })
  expect(metrics).toContain('raftbase_listener_refused_connections_total{listener="client-url"} 3')
})

test('an aborted start, a failed start and a stop all release the ports and the data directory', async () => {
  const { start, api, clientUrl } = await scene({})
  await expect(start(AbortSignal.abort())).rejects.toThrow('stopped before it had started')
  // The API is already open when this start fails.
  const taken = createServer().listen(Number(new URL(clientUrl).port), '127.0.0.1')
  await once(taken, 'listening')
  await expect(start()).rejects.toThrow('address already in use')
  await new Promise((resolve) => taken.close(resolve))
  for (let round = 1; round <= 2; round++) {
    const member = await start()
    const put = await fetch(`${api}/v1/kv/a`, { method: 'PUT', body: String(round) })
    expect(await put.json()).toMatchObject({ version: round })
    await member.stop()
    await expect(fetch(api)).rejects.toThrow('fetch failed')
  }
})
