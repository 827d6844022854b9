// Makes the bytecode of a bundle, so that no member has to compile what every start needs. Three members run in this process:
// they found a cluster, serve, stop, read their disks and serve again. Then load.js keeps what V8 has compiled.
//
//   node member/bundle/warm-up.js ROOT DIRECTORY        as load.js takes them

import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { cachedDataVersionTag, setFlagsFromString } from 'node:v8'
import { currentEntries, openBundle } from './load.js'

const NAMES = ['n1', 'n2', 'n3']
/** Off while the members run. Bytecode remembers what they have compiled, and every start would compile all that again. */
const COMPILERS = ['sparkplug', 'maglev', 'turbofan']
const RETRY_MS = 20
const DEADLINE_MS = 120_000
/** A gRPC message with the key `k`, which is a put as well as a read. */
const REQUEST = Buffer.from('00000000030a016b', 'hex')

const [root, bundle] = process.argv.slice(2)
const warm = Promise.withResolvers()
const entries = currentEntries(root, bundle)
// The first file runs before a member sets its flags, and V8 takes bytecode only with the flags that it was made with.
await openBundle(root, bundle, Promise.resolve())(entries.main)
const load = openBundle(root, bundle, warm.promise)
if (entries.failpoints) load(entries.failpoints).installFailpoints({ RAFTBASE_FAILPOINTS: '' })
const { main } = load(entries.main)
const directory = mkdtempSync(join(tmpdir(), 'raftbase-'))
process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))
setTimeout(() => fail('the members did not serve in time'), DEADLINE_MS)

// `main` sets the flags of a member and loads its code, also to say the version.
await main(['--version'])
const tag = cachedDataVersionTag()
const compilers = COMPILERS.filter(turnOff)
const founders = await startMembers()
process.emit('SIGTERM')
await founders.ended
// They would take the next signal for a second one.
process.removeAllListeners('SIGTERM')
await startMembers()
for (const name of compilers) setFlagsFromString(`--${name}`)
// A member changes one more flag for a moment.
await until(() => cachedDataVersionTag() === tag)
warm.resolve()
await warm.promise
const isKept = (name) => name.startsWith('member-') && name.endsWith(`.${tag}`)
if (!readdirSync(bundle).some(isKept)) fail(`nothing was written to ${bundle}`)
process.exit(0)

/** Returns whether the compiler was on. */
function turnOff(compiler) {
  const before = cachedDataVersionTag()
  setFlagsFromString(`--no-${compiler}`)
  return cachedDataVersionTag() !== before
}

/** Resolves when all serve, with a promise of their end. */
async function startMembers() {
  // The usual ports may be taken.
  const ports = await freePorts(NAMES.length)
  const ends = NAMES.map(async (name, i) => {
    const exitCode = await main([
      `--name=${name}`,
      `--data-dir=${directory}/${name}`,
      `--api-addr=127.0.0.1:${ports[i]}`,
      `--listen-client-urls=unix://${directory}/${name}.client`,
      `--advertise-client-urls=unix://${directory}/${name}.client`,
      `--listen-peer-urls=${peerUrl(name)}`,
      `--initial-advertise-peer-urls=${peerUrl(name)}`,
      `--initial-cluster=${NAMES.map((each) => `${each}=${peerUrl(each)}`).join(',')}`,
      '--heartbeat-interval=20',
      '--election-timeout=200',
    ])
    if (exitCode !== 0) fail(`${name} ended with ${exitCode}`)
  })
  for (const [i, name] of NAMES.entries()) {
    await until(() => call(name, 'Put'))
    await until(() => call(name, 'Range'))
    await until(() => isReady(ports[i]))
  }
  return { ended: Promise.all(ends) }
}

function peerUrl(name) {
  return `unix://${directory}/${name}.peer`
}

async function until(succeeds) {
  while (!(await succeeds())) await sleep(RETRY_MS)
}

/** Whether the call succeeded. */
function call(name, method) {
  const createConnection = () => connect(`${directory}/${name}.client`)
  const session = connectHttp2('http://localhost', { createConnection })
  const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' }
  const stream = session.request({ ...headers, ':path': `/etcdserverpb.KV/${method}` })
  return new Promise((resolve) => {
    for (const part of [session, stream]) part.on('error', () => resolve(false))
    stream.on('trailers', (trailers) => resolve(trailers['grpc-status'] === '0'))
    stream.on('close', () => resolve(false))
    stream.end(REQUEST).resume()
  }).finally(() => session.destroy())
}

function isReady(port) {
  return new Promise((resolve) => {
    const request = get({ host: '127.0.0.1', port, path: '/readyz', agent: false }, (response) => {
      resolve(response.resume().statusCode === 200)
    })
    request.on('error', () => resolve(false))
  })
}

async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => server.address().port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}

function fail(reason) {
  process.stderr.write(`raftbase: no bytecode was made: ${reason}\n`)
  process.exit(1)
}
