// Runs a job every second on one of three instances. Start it three times, with n1, n2 and n3. If
// you stop the instance that runs the job, another one takes over.

import { startMember, type Tick } from 'raftbase'

const PORTS: Record<string, number> = { n1: 4001, n2: 4002, n3: 4003 }
const name = process.argv[2] ?? 'n1'
const { [name]: port = 4001 } = PORTS

await using member = await startMember({
  name,
  dataDir: `./data/${name}`,
  peerUrl: `http://127.0.0.1:${port}`,
  clientUrl: `http://127.0.0.1:${port + 100}`,
  apiAddr: `127.0.0.1:${port + 200}`,
  initialCluster: Object.fromEntries(
    Object.entries(PORTS).map(([n, p]) => [n, `http://127.0.0.1:${p}`]),
  ),
})

const stopping = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stopping.abort())

async function work({ kv }: Tick): Promise<void> {
  const run = Number((await kv.get('runs')).value ?? 0) + 1
  await kv.put('runs', run) // This write fails if another instance has taken over.
  console.log(`${name}: run ${run}`)
}

await member.schedule('count', '* * * * * *', work, {
  ttlSeconds: 3,
  signal: stopping.signal,
  onError: (error) => console.error(error),
})
