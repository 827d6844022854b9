// This program only connects. It writes and reads a key at the URL that it is given.

import { connect } from 'raftbase'

async function main() {
  const client = connect({ endpoints: process.argv[2] })
  await client.kv.put('result', 'served', { timeoutMs: 60_000 })
  console.log((await client.kv.get('result', { timeoutMs: 60_000 })).value)
  await client.close()
}

void main()
