// One member for the tests of a suite, without TLS or with certificates on both sides.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect } from 'vitest'
import { ourSecureServer, TRUSTED } from '../../etcd-api/support/secure-servers.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { run } from './programs.ts'

async function plainServer(): Promise<{ url: string; stop(): Promise<void> }> {
  const cluster = await ProcessCluster.create(1)
  cluster.startAll()
  await cluster.agreedLeader()
  const url = `http://127.0.0.1:${cluster.members[0]!.clientPort}`
  return { url, stop: () => cluster.destroy() }
}

export const TRANSPORTS = [
  { name: 'without TLS', isSecure: false },
  { name: 'with TLS', isSecure: true },
]

interface Endpoint {
  readonly url: string
  /** Holds ca.crt, client.crt and client.key. */
  readonly folder: string
  /** Runs a client, which must succeed, and returns its output. */
  said(file: string, argv: readonly string[]): Promise<string>
}

export function sharedEndpoint(isSecure: boolean): Endpoint {
  let server: Awaited<ReturnType<typeof plainServer>> | undefined
  let folder = ''
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'raftbase-clients-'))
    writeFileSync(join(folder, 'ca.crt'), TRUSTED.ca)
    writeFileSync(join(folder, 'client.crt'), TRUSTED.cert)
    writeFileSync(join(folder, 'client.key'), TRUSTED.key)
    server = await (isSecure ? ourSecureServer() : plainServer())
  })
  afterAll(async () => {
    await server?.stop()
    rmSync(folder, { recursive: true })
  })

  const said = async (file: string, argv: readonly string[]): Promise<string> => {
    const result = await run(file, argv, isSecure ? { CERTIFICATES: folder } : {})
    expect(result).toMatchObject({ code: 0 })
    return result.said
  }

  return {
    get url() {
      return server!.url
    },
    get folder() {
      return folder
    },
    said,
  }
}
