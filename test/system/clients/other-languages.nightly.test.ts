// etcd's clients in Python, Go and Java, as programs of their own. `make nightly-clients` builds them first.

import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import { sharedEndpoint, TRANSPORTS } from './support/endpoint.ts'
import { run } from './support/programs.ts'

const BUILT = join(import.meta.dirname, '../../../node_modules/.cache/raftbase-clients')
const PYTHON = join(BUILT, 'python/bin/python')
const GO_CLIENT = join(BUILT, 'go-client')
const JAVA_LIBRARIES = join(BUILT, 'java')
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

test("Python's etcd3 works as with etcd", async () => {
  const cluster = await startCluster()
  const suite = join(import.meta.dirname, 'python/suite.py')
  const [, second] = addresses(cluster.members)
  const { code, said, complaints } = await run(PYTHON, [suite, second!])
  expect({ code, said, complaints }).toMatchObject({ code: 0, said: 'ok\n' })
})

test("etcd's Go client loses neither writes, watch nor lock while members are killed in turn", async () => {
  const cluster = await startCluster()
  const client = run(GO_CLIENT, [addresses(cluster.members).join(), String(WRITING_SECONDS)])
  for (const member of cluster.members) {
    await new Promise((resolve) => setTimeout(resolve, 2000))
    await cluster.kill(member, 'SIGKILL')
    cluster.start(member)
  }
  const { code, said, complaints } = await client
  expect({ code, complaints }).toMatchObject({ code: 0 })
  expect(said).toMatch(/^\d{2,} written, \d+ attempts lost\n$/)
})

describe.each(TRANSPORTS)('$name', ({ isSecure }) => {
  const endpoint = sharedEndpoint(isSecure)

  test("etcd's Go client writes, watches and locks", async () => {
    expect(await endpoint.said(GO_CLIENT, [endpoint.url, '2'])).toMatch(
      /^\d+ written, 0 attempts lost\n$/,
    )
  })

  test("Python's etcd3 passes its suite", async () => {
    const suite = join(import.meta.dirname, 'python/suite.py')
    expect(await endpoint.said(PYTHON, [suite, new URL(endpoint.url).host])).toBe('ok\n')
  })

  test("Java's jetcd passes its suite", async () => {
    const suite = join(import.meta.dirname, 'java/Suite.java')
    expect(await endpoint.said('java', ['-cp', `${JAVA_LIBRARIES}/*`, suite, endpoint.url])).toBe(
      'ok\n',
    )
  })
})
