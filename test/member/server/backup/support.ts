// Shared support for the tests of `raftbase backup`: backups of known states, fake members that
// serve them or fail to, and a runner that parses the command's line of JSON. Every server is on
// loopback.

import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type RequestListener, type ServerResponse } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { parseBackupMessage } from '../../../../lib/contracts/backup-result.ts'
import { fileOf, SOURCE_CLUSTER, stateOf } from '../../../support/snapshot-files.ts'
import { command, type Result } from '../../tools/cli/support.ts'

export const ID = '6f1c2a9e-0b7d-4c55-9a31-5d2e8f4b7c10'
export const OTHER_ID = '0a0a0a0a-0b7d-4c55-9a31-5d2e8f4b7c10'

export interface Sample {
  readonly bytes: Buffer
  readonly sha256: string
  readonly revision: number
}

/**
 * Builds a snapshot file with this many keys. Their values differ, so that reordered parts would be
 * noticed.
 */
export async function sample(keyCount: number, valueBytes = 16): Promise<Sample> {
  const value = (): string => randomBytes(valueBytes / 2).toString('hex')
  const state = stateOf(Array.from({ length: keyCount }, (_, n) => [`key${n}`, value()] as const))
  const bytes = await fileOf(state)
  return { bytes, sha256: sha256Of(bytes), revision: state.store.revision }
}

export function sha256Of(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex')
}

export function damaged(bytes: Buffer, offset = 200): Buffer {
  const copy = Buffer.from(bytes)
  copy[offset]! ^= 1
  return copy
}

export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-backup-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

/** Starts a server and returns its URL. The server closes when the test ends. */
export async function serve(
  listener: RequestListener,
  tls?: { readonly certificate: string; readonly key: string },
): Promise<string> {
  const server =
    tls === undefined
      ? createServer(listener)
      : createSecureServer({ cert: tls.certificate, key: tls.key }, listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  return `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`
}

interface MemberOptions {
  readonly name?: string
  readonly role?: string
  /** The cluster ID in the member's status. Its snapshot always belongs to SOURCE_CLUSTER. */
  readonly clusterId?: string
  /** The API URLs that the member reports for a follower. */
  readonly apiUrls?: readonly string[]
  /** Overrides how the member sends the snapshot's body. */
  readonly send?: (response: ServerResponse) => unknown
}

/** Serves the REST API of a member that has this snapshot, and returns its URL. */
export function memberWith(snapshot: Sample, options: MemberOptions = {}): Promise<string> {
  const { name = 'n1', role = 'follower', send = (to) => to.end(snapshot.bytes) } = options
  const { clusterId = SOURCE_CLUSTER, apiUrls = [] } = options
  const nodes = [{ status: 'follower', apiUrls }]
  return serve((request, response) => {
    response.setHeader('raftbase-cluster-id', SOURCE_CLUSTER)
    if (request.url!.startsWith('/v1/snapshot?consistency=linearizable')) {
      send(response.setHeader('raftbase-revision', snapshot.revision))
    } else {
      response.end(
        JSON.stringify({ name, role, clusterId, version: '0.2.0', dataDirectory: {}, nodes }),
      )
    }
  })
}

/** The fields of the message, and how the command ended. */
export type Outcome = Readonly<Record<string, unknown>> & {
  readonly exitCode: number | null
  readonly log: string
}

export function outcomeOf({ code, stdout, stderr }: Result): Outcome {
  const message = /^[^\n]+\n$/.test(stdout) ? parseBackupMessage(stdout) : undefined
  if (message === undefined) throw new Error(`no line with a message:\n${stdout}\n${stderr}`)
  return { ...message, exitCode: code, log: stderr }
}

/** Runs `raftbase backup …` in this process. */
export async function backup(...argv: readonly string[]): Promise<Outcome> {
  return outcomeOf(await command('backup', ...argv))
}

/** Returns a matcher for a failure that is not retryable. */
export function refused(code: string, detail = ''): object {
  return { exitCode: 3, code, retryable: false, detail: expect.stringContaining(detail) as unknown }
}
