// Tests the writer of the Kubernetes scenarios, which checks that no acknowledged write is lost. It
// must distinguish a member's response from that of any other server that a connection reaches.

import { createServer } from 'node:http'
import type { AddressInfo, Server } from 'node:net'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { eventually } from './eventually.ts'
import { killAfterTest } from './kill-after-test.ts'
import { freePorts, type MemberProcess, ProcessCluster } from './process-cluster.ts'
import { TestProcess } from './test-process.ts'

const WRITER = fileURLToPath(new URL('../e2e/support/writer-pod.mjs', import.meta.url))

interface Report {
  readonly acknowledged: number
  readonly failures: number
  readonly strangers: number
  readonly lastStranger: string
  readonly staleReads: readonly string[]
}

interface Verification {
  readonly verified: number
  readonly missingCount: number
  readonly missing: readonly string[]
}

async function portOf(server: Server): Promise<number> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen({ host: '127.0.0.1', port: 0 }, resolve)
  })
  return (server.address() as AddressInfo).port
}

async function startWriter(targetPort: number): Promise<<T>(question: string) => Promise<T>> {
  const [port] = (await freePorts(1)) as [number]
  const env = { ...process.env, TARGET: `http://127.0.0.1:${targetPort}`, PORT: String(port) }
  killAfterTest(TestProcess.node([WRITER], { env, stdio: 'inherit' }))
  return async (question) => (await fetch(`http://127.0.0.1:${port}/${question}`)).json() as never
}

test('a writer does not mistake another server’s response for a member’s, and sends nothing after it', async () => {
  let requests = 0
  const stranger = createServer((_, answer) => {
    requests++
    answer.writeHead(404, { server: 'stranger' }).end()
  })
  onTestFinished(() => {
    stranger.closeAllConnections()
    stranger.close()
  })
  const ask = await startWriter(await portOf(stranger))
  const report = await eventually('many failures', async () => {
    // The writer may not be listening yet.
    const current = await ask<Report>('report').catch(() => undefined)
    return current && current.failures >= 20 ? current : undefined
  })
  expect(report.acknowledged).toBe(0)
  expect(report.lastStranger).toContain('404 ["server","stranger"')
  // Each lane may have one request in flight.
  expect(requests).toBeLessThanOrEqual(2)
})

test('a writer detects a missing write', async () => {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  const [member] = cluster.members as [MemberProcess]
  cluster.start(member)
  await cluster.agreedLeader()
  const ask = await startWriter(member.apiPort)

  await eventually('acknowledged writes', async () => {
    // The writer may not be listening yet.
    const report = await ask<Report>('report').catch(() => undefined)
    return report && report.acknowledged >= 30 ? true : undefined
  })
  const { verified, missing } = await ask<Verification>('verify')
  expect(verified).toBeGreaterThanOrEqual(30)
  expect(missing).toEqual([])
  const report = await ask<Report>('report')
  expect(report.staleReads).toEqual([])
  expect(report.strangers).toBe(0)

  await fetch(`http://127.0.0.1:${member.apiPort}/v1/kv/writer-7`, { method: 'DELETE' })
  const after = await ask<Verification>('verify')
  expect(after.missingCount).toBe(1)
  expect(after.missing[0]).toMatch(/^writer-7: 404 \{/)
})
