// This program opens one member twice, lets the second object take it over, and prints "served".

import assert from 'node:assert/strict'
import { openCluster } from 'raftbase'
import { MEMBERS, PATIENT } from './settings.mjs'

const settings = { ...MEMBERS[0], initialCluster: undefined }
const first = await openCluster(settings)
const second = await openCluster(settings)
await second.kv.put('greeting', 'hello', PATIENT)
await first.close()
assert.equal((await second.kv.get('greeting', PATIENT)).value, 'hello')
await second.close()
console.log('served')
