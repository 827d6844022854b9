// Five implementations of HTTP/2 against a member, without TLS and with certificates on both sides: grpc-js, curl's nghttp2, and
// the clients in Go, Python and Java, which `make test-clients` prepares.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Etcd3 } from 'etcd3'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { ourSecureServer, TRUSTED } from '../etcd-api/support/secure-servers.ts'
import { ProcessCluster } from '../support/process-cluster.ts'
import { GO_CLIENT, HAS_CURL, JAVA_LIBRARIES, PYTHON, run } from './support/programs.ts'

async function plainServer(): Promise<{ url: string; stop(): Promise<void> }> {
  const cluster = await ProcessCluster.create(1)
  cluster.startAll()
  await cluster.agreedLeader()
  const url = `http://127.0.0.1:${cluster.members[0]!.clientPort}`
  return { url, stop: () => cluster.destroy() }
}

describe.each([
  { name: 'without TLS', isSecure: false },
  { name: 'with TLS', isSecure: true },
])('$name', { timeout: 120_000 }, ({ isSecure }) => {
  let server: Awaited<ReturnType<typeof plainServer>> | undefined
  let folder = ''
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'raftbase-clients-'))
    writeFileSync(join(folder, 'ca.crt'), TRUSTED.ca)
    writeFileSync(join(folder, 'client.crt'), TRUSTED.cert)
    writeFileSync(join(folder, 'client.key'), TRUSTED.key)
    server = await (isSecure ? ourSecureServer() : plainServer())
  }, 60_000)
  afterAll(async () => {
    await server?.stop()
    rmSync(folder, { recursive: true })
  })

  const said = async (file: string, argv: readonly string[]): Promise<string> => {
    const result = await run(file, argv, isSecure ? { CERTIFICATES: folder } : {})
    expect(result).toMatchObject({ code: 0 })
    return result.said
  }

  test('grpc-js writes, watches and lists more than any window holds', async () => {
    const credentials = {
      rootCertificate: Buffer.from(TRUSTED.ca),
      certChain: Buffer.from(TRUSTED.cert),
      privateKey: Buffer.from(TRUSTED.key),
    }
    const hosts = server!.url.replace('127.0.0.1', isSecure ? 'localhost' : '127.0.0.1')
    const etcd = new Etcd3({ hosts, ...(isSecure ? { credentials } : {}) })
    onTestFinished(() => etcd.close())
    const values = ['a', 'b', 'c'].map((letter) => letter.repeat(1_000_000))
    const watcher = await etcd.watch().prefix('js/').create()
    let heardBytes = 0
    watcher.on('put', ({ value }) => (heardBytes += value.length))
    await Promise.all(values.map((value, i) => etcd.put(`js/${i}`).value(value).exec()))
    const listed = Object.values(await etcd.getAll().prefix('js/').strings())
    expect(listed.map((value, i) => value === values[i])).toEqual([true, true, true])
    await expect.poll(() => heardBytes).toBe(3_000_000)
    await watcher.cancel()
  })

  test.runIf(HAS_CURL)('curl speaks gRPC, and with TLS the JSON gateway too', async () => {
    const tls = [
      ['--cacert', join(folder, 'ca.crt')],
      ['--cert', join(folder, 'client.crt')],
      ['--key', join(folder, 'client.key')],
    ].flat()
    const curl = (path: string, ...more: string[]): Promise<string> => {
      const how = isSecure ? ['--http2', ...tls] : ['--http2-prior-knowledge']
      return said('curl', ['-qsSi', '--noproxy', '*', ...how, ...more, server!.url + path])
    }
    const post = (body: string): string[] => {
      writeFileSync(join(folder, 'body'), body)
      return ['--data-binary', `@${join(folder, 'body')}`]
    }
    const grpc = ['-H', 'content-type: application/grpc', ...post('\0\0\0\0\x06\n\x01c\x12\x01v')]
    expect(await curl('/etcdserverpb.KV/Put', ...grpc)).toMatch(/^HTTP\/2 200.*grpc-status: 0/s)
    if (!isSecure) return
    const value = btoa('v'.repeat(1_000_000))
    const put = await curl('/v3/kv/put', ...post(JSON.stringify({ key: 'Yw==', value })))
    expect(put).toMatch(/^HTTP\/2 200.*"revision"/s)
    expect((await curl('/v3/kv/range', ...post('{"key":"Yw=="}'))).includes(value)).toBe(true)
    expect(await curl('/health')).toMatch(/^HTTP\/2 200.*"health":"true"/s)
  })

  test.skipIf(GO_CLIENT === undefined)("etcd's Go client writes, watches and locks", async () => {
    expect(await said(GO_CLIENT!, [server!.url, '2'])).toMatch(/^\d+ written, 0 attempts lost\n$/)
  })

  test.skipIf(PYTHON === undefined)("Python's etcd3 passes its suite", async () => {
    const suite = join(import.meta.dirname, 'python/suite.py')
    expect(await said(PYTHON!, [suite, new URL(server!.url).host])).toBe('ok\n')
  })

  test.skipIf(JAVA_LIBRARIES === undefined)("Java's jetcd passes its suite", async () => {
    const suite = join(import.meta.dirname, 'java/Suite.java')
    expect(await said('java', ['-cp', `${JAVA_LIBRARIES}/*`, suite, server!.url])).toBe('ok\n')
  })
})
