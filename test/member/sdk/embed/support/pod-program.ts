// A program as it runs in a pod of a RaftCluster. Its one argument is a PodProgram as JSON.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Raftbase from '../../../../../member/src/sdk/index.ts'

export interface PodProgram {
  readonly bundle: string
  readonly port: number
  readonly version?: number
  /** Programs with different steps have different rules. */
  readonly step?: number
  readonly hasHandler?: boolean
  /** The program calls `openCluster` instead of `startMember`. */
  readonly opens?: boolean
  readonly ignoresErrors?: boolean
  readonly options?: Raftbase.MemberOptions
}

const given = JSON.parse(process.argv[2]!) as PodProgram
const { version = 1, step = 1 } = given
const { openCluster, startMember } = createRequire(import.meta.url)(given.bundle) as typeof Raftbase

if (given.ignoresErrors === true) {
  process.on('uncaughtException', (error) => console.log(`ignored: ${error.message}`))
  setInterval(() => undefined, 1000)
}

const member = await (given.opens === true ? openCluster : startMember)(given.options)
const counter = await member.machine({
  name: 'counter',
  version,
  initial: () => ({ sum: 0 }),
  apply: (state, _command: null, rules) => (state.sum += step * rules),
})
await counter.activate()

const ROUTES: Readonly<Record<string, () => Promise<unknown>>> = {
  '/ready': async () => 'ok',
  '/add': () => counter.propose(null),
  '/put': () => member.kv.put('key', 'value').then(() => 'ok'),
  '/lock': () =>
    new Promise((resolve, reject) => {
      member
        .lock('job', () => new Promise(() => resolve(member.name)), { ttlSeconds: 600 })
        .catch(reject)
    }),
  '/partitions': () => member.partitions('jobs', 2, () => undefined).then(() => 'ok'),
  '/slow': () => sleep(2500).then(() => counter.propose(null)),
  '/until-signal': async () => {
    console.log('a request waits for the signal')
    await once(process, 'SIGTERM')
  },
  '/again': () => startMember(),
  '/exit': () => process.exit(7),
}
const server = createServer(({ url }, response) => {
  ROUTES[url!]!().then(
    (result) => response.end(String(result)),
    (error: Raftbase.RaftbaseError) => response.end(`${error.code}: ${error.message}`),
  )
}).listen(given.port, '127.0.0.1')

async function stop(): Promise<void> {
  await counter.propose(null)
  counter.close()
  server.close()
  await member.close()
}
if (given.hasHandler === true) process.once('SIGTERM', () => void stop())
await counter.closed
