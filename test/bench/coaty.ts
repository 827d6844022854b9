// The work of embedded.ts in @coaty/consensus.raft: members with SQLite logs and their MQTT broker, all in one process. It answers
// each call with the whole state, so that is one value of 256 B here. It is no dependency, and brings the broker along:
// `npm install @coaty/consensus.raft` in an empty folder, and there `node PATH/test/bench/coaty.ts [seconds]`

import { mkdtemp, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { quantile } from './support.ts'

interface Raft {
  connect(): Promise<void>
  propose(input: string): Promise<unknown>
  getState(): Promise<unknown>
  stop(): Promise<void>
}

interface Containers {
  resolve(components: object, configuration: object): { getController(name: string): Raft }
}

const SECONDS = Number(process.argv[2] ?? 3)
const MANY = 256
const VALUE = 'x'.repeat(256)
const require = createRequire(join(process.cwd(), 'package.json'))
const { Container } = require('@coaty/core') as { readonly Container: Containers }
const { RaftController } = require('@coaty/consensus.raft') as { readonly RaftController: unknown }
const newBroker = require('aedes') as () => { readonly handle: (socket: Socket) => void }

const directory = await mkdtemp(join(tmpdir(), 'raftbase-bench-'))
const broker = createServer({ noDelay: true }, newBroker().handle)
await new Promise<void>((resolve) => void broker.listen(0, '127.0.0.1', resolve))
const brokerUrl = `mqtt://127.0.0.1:${(broker.address() as AddressInfo).port}`

async function start(cluster: string, number: number): Promise<Raft> {
  const id = `${cluster}-${number}`
  let state = ''
  const setState = (value: string): void => void (state = value)
  const stateMachine = { processInput: setState, setState, getState: () => state }
  const configuration = {
    communication: { brokerUrl, shouldAutoStart: true },
    controllers: {
      RaftController: { id, cluster, stateMachine, shouldCreateCluster: number === 0 },
    },
    databases: { raftdb: { adapter: 'SqLiteNodeAdapter', connectionString: join(directory, id) } },
  }
  const container = Container.resolve({ controllers: { RaftController } }, configuration)
  const member = container.getController('RaftController')
  await member.connect()
  return member
}

async function measure(call: () => Promise<unknown>, inFlight: number) {
  const times: number[] = []
  const beginMs = performance.now()
  const one = async (): Promise<void> => {
    while (performance.now() < beginMs + 1000 * SECONDS) {
      const startMs = performance.now()
      await call()
      times.push(performance.now() - startMs)
    }
  }
  await Promise.all(Array.from({ length: inFlight }, one))
  const sorted = times.toSorted((a, b) => a - b)
  return {
    p50Ms: quantile(sorted, 0.5),
    rate: (1000 * times.length) / (performance.now() - beginMs),
  }
}

console.log(`| members | call | one at a time, p50 | a second, ${MANY} at a time |`)
console.log('| --- | --- | --- | --- |')
for (const count of [1, 3]) {
  const members: Raft[] = []
  for (let i = 0; i < count; i++) members.push(await start(`of${count}`, i))
  const calls = { put: () => members[0]!.propose(VALUE), get: () => members[0]!.getState() }
  for (const [name, call] of Object.entries(calls)) {
    const { p50Ms } = await measure(call, 1)
    const { rate } = await measure(call, MANY)
    console.log(`| ${count} | ${name} | ${p50Ms.toFixed(2)} ms | ${Math.round(rate)} |`)
  }
  await Promise.all(members.map((member) => member.stop()))
}
await rm(directory, { recursive: true, force: true })
process.exit(0)
