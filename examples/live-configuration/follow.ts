// Follows the configuration in a running cluster, such as `npx raftbase dev`, and prints it
// whenever it changes. Change it with `npx raftbase put config/limit 42`.

import { connect } from 'raftbase'

using cluster = connect({
  endpoints: process.env['ENDPOINTS']?.split(',') ?? 'http://127.0.0.1:2379',
})
const settings = new Map<string, string>()

const changes = cluster.watch({ prefix: 'config/', currentValuesFirst: true, missed: 'reload' })
for await (const change of changes) {
  if (change.type === 'put') settings.set(change.key, change.entry.value)
  else settings.delete(change.key)
  console.log(Object.fromEntries(settings))
}
