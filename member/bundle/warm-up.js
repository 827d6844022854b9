// Runs a member while the image is built, until load.js has kept its bytecode: nobody can write it later.

import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { main } from '../src/main.js'

const POLL_MS = 100
const DEADLINE_MS = 120_000

const directory = mkdtempSync(join(tmpdir(), 'raftbase-'))
const isKept = () => readdirSync('/app/bundle').some((name) => /^member-.*\.cjs\.\d+$/.test(name))
const poll = setInterval(() => {
  if (!isKept() && performance.now() < DEADLINE_MS) return
  clearInterval(poll)
  process.kill(process.pid, 'SIGTERM')
}, POLL_MS)

// Where the build shares the network of its machine, the usual ports may be taken.
const exitCode = await main([
  `-data-dir=${directory}/data`,
  `-api-addr=127.0.0.1:${await freePort()}`,
  `-client-url=unix://${directory}/client`,
  `-peer-url=unix://${directory}/peer`,
  '-log-level=warn',
])
rmSync(directory, { recursive: true })
process.exit(isKept() ? exitCode : 1)

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  await once(server.close(), 'close')
  return port
}
