// Runs a real cluster of two member processes and one embedded member. A write through any API is
// read through every other, also after kill -9 of the majority.

import { afterAll, beforeAll, expect, test } from 'vitest'
import { type EmbeddedMember, startMember } from '../../../member/src/sdk/index.ts'
import { EtcdClient, text } from '../etcd-api/support/etcd-client.ts'
import { raftbase } from '../../member/tools/cli/support.ts'
import { eventually } from '../../support/eventually.ts'
import { pollReady } from '../../support/poll.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'

/** No stall of a busy machine lasts that long, so the leader stays until it is killed. */
const ELECTION_MS = 5000

let cluster: ProcessCluster
let embedded: EmbeddedMember

interface Api {
  put(via: MemberProcess, key: string, value: string): Promise<unknown>
  get(via: MemberProcess, key: string): Promise<unknown>
}

const APIS: Readonly<Record<string, Api>> = {
  REST: {
    put: ({ api }, key, body) => http(`${api}/v1/kv/${key}`, { method: 'PUT', body }),
    get: ({ api }, key) => http(`${api}/v1/kv/${key}`),
  },
  gRPC: {
    put: (via, key, value) => grpc(via, (client) => client.put({ key, value })),
    get: (via, key) =>
      grpc(via, async (client) => text((await client.range({ key })).kvs[0]?.value)),
  },
  gateway: {
    put: (via, key, value) => gateway(via, 'put', { key: btoa(key), value: btoa(value) }),
    get: async (via, key) => atob((await gateway(via, 'range', { key: btoa(key) })).kvs[0]!.value),
  },
  'command-line': {
    put: (via, key, value) => command(via, 'put', key, value),
    get: (via, key) => command(via, 'get', key),
  },
  embedding: {
    put: (_, key, value) => embedded.kv.put(key, value),
    get: async (_, key) => (await embedded.kv.get(key)).value,
  },
}

const urlOf = (port: number): string => `http://127.0.0.1:${port}`

async function http(url: string, init?: RequestInit): Promise<string> {
  const response = await fetch(url, init)
  const body = await response.text()
  expect({ status: response.status, body }).toMatchObject({ status: 200 })
  return body
}

function grpc<T>(via: MemberProcess, call: (client: EtcdClient) => Promise<T>): Promise<T> {
  const client = new EtcdClient(urlOf(via.clientPort))
  return call(client).finally(() => client.close())
}

async function gateway(via: MemberProcess, call: string, request: object) {
  const init = { method: 'POST', body: JSON.stringify(request) }
  const body = await http(`${urlOf(via.clientPort)}/v3/kv/${call}`, init)
  return JSON.parse(body) as { readonly kvs: readonly { readonly value: string }[] }
}

async function command({ api }: MemberProcess, ...argv: readonly string[]): Promise<string> {
  const result = await raftbase(...argv, '--endpoints', api)
  expect(result).toMatchObject({ code: 0, stderr: '' })
  return result.stdout.trim()
}

async function allReady(): Promise<void> {
  await cluster.agreedLeader({ among: cluster.members })
  for (const { name, api } of cluster.members)
    await eventually(`${name} is ready`, () => pollReady(api), { explain: () => cluster.outputs() })
}

async function expectEverywhere(key: string, value: string): Promise<void> {
  for (const [name, way] of Object.entries(APIS)) {
    const values = await Promise.all(cluster.members.map((via) => way.get(via, key)))
    expect(values, `read through ${name}`).toEqual([value, value, value])
  }
}

beforeAll(async () => {
  cluster = await ProcessCluster.create(3, [`-election-timeout=${ELECTION_MS}`])
  for (const member of cluster.members.slice(0, 2)) cluster.start(member)
  const { name, dataDir, peerPort, clientPort, apiPort } = cluster.member('n3')
  embedded = await startMember({
    name,
    dataDir,
    peerUrl: urlOf(peerPort),
    clientUrl: urlOf(clientPort),
    apiAddr: `127.0.0.1:${apiPort}`,
    initialCluster: cluster.initialCluster,
    initialClusterToken: cluster.token,
    electionTimeout: ELECTION_MS,
  })
  await allReady()
})

afterAll(async () => {
  await embedded?.close()
  await cluster?.destroy()
})

test.each(Object.entries(APIS))(
  'a write through %s is read through every API',
  async (name, way) => {
    for (const via of cluster.members) await way.put(via, name, `from ${via.name}`)
    await expectEverywhere(name, 'from n3')
    expect(await embedded.kv.get(name)).toMatchObject({ version: 3 })
  },
)

test('an acknowledged write survives kill -9 of the majority', async () => {
  await embedded.kv.put('kept', 'before the crash')
  const { running } = cluster
  await cluster.stopProcesses()
  for (const member of running) cluster.start(member)
  await allReady()
  await expectEverywhere('kept', 'before the crash')
})
