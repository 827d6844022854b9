// This program uses both threads of an embedded member, prints "served" and ends by itself. It has
// no top-level await, so that it can be bundled as CommonJS.

import assert from 'node:assert/strict'
import { connect, startMember } from 'raftbase'
import { MEMBERS, PATIENT } from './settings.mjs'

const [settings] = MEMBERS

async function auth(path, body) {
  const request = { method: 'POST', body: JSON.stringify(body) }
  const response = await fetch(`${settings.clientUrl}/v3/auth/${path}`, request)
  await response.text()
  return response.status
}

async function main() {
  const member = await startMember(settings)
  await member.kv.put('greeting', 'hello', PATIENT)
  assert.equal(await auth('user/add', { name: 'root', password: 'right' }), 200)
  assert.equal(await auth('user/grant', { user: 'root', role: 'root' }), 200)
  assert.equal(await auth('enable', {}), 200)
  const client = connect({ endpoints: settings.clientUrl, user: 'root', password: 'right' })
  assert.equal((await client.kv.get('greeting', PATIENT)).value, 'hello')
  assert.equal(await auth('authenticate', { name: 'root', password: 'wrong' }), 400)
  await client.close()
  await member.close()
  await member.closed
  console.log('served')
}

main().catch((error) => {
  console.error(`${error.code}: ${error.message}`)
  process.exit(1)
})
