// An instance with discovery archives to a directory, and one without data restores that. The
// argument is the first of four ports.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { resolve } from 'node:path'
import { openCluster } from 'raftbase'

const basePort = Number(process.argv[2])
const PATIENT = { timeoutMs: 60_000 }
const options = {
  discover: '127.0.0.1',
  listenHost: '127.0.0.1',
  basePort,
  secret: randomBytes(32).toString('hex'),
  voters: 1,
  // On Windows, an absolute path begins with a drive letter.
  archive: resolve(`data/${basePort}-archive`),
}

const first = await openCluster({ ...options, dataDir: `data/${basePort}-first` })
await first.kv.put('greeting', 'hello', PATIENT)
await first.close()

const second = await openCluster({ ...options, dataDir: `data/${basePort}-second` })
assert.equal((await second.kv.get('greeting', PATIENT)).value, 'hello')
await second.close()
console.log('served')
