// This program exercises what differs between systems: the data directory lock, snapshots, new and
// released log segments, and recovery after a kill. Two members are embedded and one is a process.

import assert from 'node:assert/strict'
// oxlint-disable-next-line no-restricted-imports -- This file runs outside the repository.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { connect, startMember } from 'raftbase'
import { MEMBERS, PATIENT } from './settings.mjs'

const MIB = 1024 * 1024
const KEY_COUNT = 80
const [first, second, third] = MEMBERS.map((one) => ({ ...one, snapshotLogBytes: 16 * MIB }))
const valueOf = (i) => Buffer.alloc(MIB, i)

const peers = MEMBERS.map(({ name, peerUrl }) => `${name}=${peerUrl}`)
const flags = Object.entries({ ...third, initialCluster: peers.join(), logLevel: 'error' }).map(
  ([name, value]) => `--${name.replaceAll(/[A-Z]/g, '-$&').toLowerCase()}=${value}`,
)
const command = spawn('node', ['node_modules/raftbase/member/raftbase.js', ...flags], {
  stdio: 'inherit',
})
process.once('exit', () => command.kill('SIGKILL'))

const client = connect({ endpoints: third.clientUrl })
const founders = await Promise.all([first, second].map((one) => startMember(one)))
await client.kv.get('ready', PATIENT)
await client.close()
await founders[1].close()
for (const { dataDir } of [first, third]) {
  await assert.rejects(startMember({ ...second, dataDir }), { code: 'DATA_DIR_LOCKED' })
}
for (let i = 0; i < KEY_COUNT; i++) await founders[0].kv.put(`key/${i}`, valueOf(i), PATIENT)
command.kill('SIGKILL')
await once(command, 'exit')
await founders[0].close()
await Promise.all(founders.map(({ closed }) => closed))
assert.ok(readdirSync(first.dataDir, { recursive: true }).some((name) => name.endsWith('.snap')))

// Only the killed member has the keys now, and the second one has to get them from it.
const survivors = await Promise.all([second, third].map((one) => startMember(one)))
for (let i = 0; i < KEY_COUNT; i++) {
  assert.ok(valueOf(i).equals((await survivors[0].kv.get(`key/${i}`, PATIENT)).bytes))
}
await Promise.all(survivors.flatMap((member) => [member.close(), member.closed]))
console.log('served')
