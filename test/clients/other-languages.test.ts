// Clients of etcd in Python and Go, as programs of their own. `make test-clients` prepares both and names them here.

import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type MemberProcess, ProcessCluster } from '../support/process-cluster.ts'
import { GO_CLIENT, PYTHON, run } from './support/programs.ts'

/** How long the Go client writes while members go and come. */
const WRITING_SECONDS = 12

async function startCluster(): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.create(3)
  onTestFinished(() => cluster.destroy())
  cluster.startAll()
  await cluster.agreedLeader()
  return cluster
}

function addresses(members: readonly MemberProcess[]): string[] {
  return members.map(({ clientPort }) => `127.0.0.1:${clientPort}`)
}

test.skipIf(PYTHON === undefined)(
  "Python's etcd3 works as with etcd",
  async () => {
    const cluster = await startCluster()
    const suite = join(import.meta.dirname, 'python/suite.py')
    const [, second] = addresses(cluster.members)
    const { code, said, complaints } = await run(PYTHON!, [suite, second!])
    expect({ code, said, complaints }).toMatchObject({ code: 0, said: 'ok\n' })
  },
  60_000,
)

test.skipIf(GO_CLIENT === undefined)(
  "etcd's Go client loses neither writes, watch nor lock while members are killed in turn",
  async () => {
    const cluster = await startCluster()
    const client = run(GO_CLIENT!, [addresses(cluster.members).join(), String(WRITING_SECONDS)])
    for (const member of cluster.members) {
      await new Promise((resolve) => setTimeout(resolve, 2000))
      await cluster.kill(member, 'SIGKILL')
      cluster.start(member)
    }
    const { code, said, complaints } = await client
    expect({ code, complaints }).toMatchObject({ code: 0 })
    expect(said).toMatch(/^\d{2,} written, \d+ attempts lost\n$/)
  },
  120_000,
)
