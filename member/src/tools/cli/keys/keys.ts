// `raftbase get`, `put` and `delete`. A write is retried only if it was certainly not applied,
// because another client may have written the key since.

import { escapeControls } from '../../../../../lib/config/config.ts'
import { reasonOf } from '../../../../../lib/net/connection-reason.ts'
import { printError } from '../../../../../lib/process/terminal.ts'
import { REQUEST_BYTES_MAX } from '../../../config/limits.ts'
import type { KeyList } from '../../../wire/rest-contract.ts'
import { CommandError, type Printed, runClientCommand } from '../client/command.ts'
import type { ClientFlags } from '../client/settings.ts'
import {
  type ClusterClient,
  describeFailed,
  type Failed,
  GaveUpError,
} from '../../../client/rest-client/cluster-client.ts'
import type { Command } from '../command.ts'
import type { CommandFlags } from '../command-flags.ts'
import { displayValue, displayKey } from './key-text.ts'
import { lockRoles } from './lock-roles.ts'
import {
  lacksRoute,
  type MemberRequest,
  ProblemError,
  UnreachableError,
} from '../../../client/rest-client/member-client.ts'
import { readBody } from '../../../client/rest-client/body.ts'
import type { Download } from '../../../client/rest-client/request.ts'
import { renderTable } from '../output/table.ts'

/** The size of the largest response, including the overhead of JSON. */
const RESPONSE_BYTES_MAX = 128 * 1024 * 1024
const LIST_LIMIT = 1000
/** The timeout of an attempt at any endpoint but the last. */
const ATTEMPT_MS_MAX = 3000

/** Returns the exit code. */
export function runGet(command: Command, argv: readonly string[]): Promise<number> {
  return runClientCommand({
    command,
    argv,
    read: (flags) => ({ key: readKey(flags), isPrefix: flags.isGiven('prefix') }),
    run: (cluster, { key, isPrefix }, { output }) =>
      isPrefix ? list(cluster, key) : get(cluster, key, output),
  })
}

/** Returns the exit code. */
export function runPut(command: Command, argv: readonly string[]): Promise<number> {
  return runClientCommand({
    command,
    argv,
    read: (flags) => ({ key: readKey(flags), value: flags.words[1] }),
    run: async (cluster, { key, value }) => {
      const bytes = value === undefined ? await readInput() : Buffer.from(value)
      const json = await write(cluster, { method: 'PUT', path: pathOf(key), value: bytes })
      return { json, text: `revision ${String(json['revision'])}\n` }
    },
  })
}

/** Reads at most the largest value that any member accepts, because a pipe may never end. */
async function readInput(): Promise<Buffer> {
  const parts: Buffer[] = []
  let bytes = 0
  for await (const part of process.stdin as AsyncIterable<Buffer>) {
    bytes += part.length
    if (bytes > REQUEST_BYTES_MAX) {
      const message = `standard input has more than ${REQUEST_BYTES_MAX} bytes, the most that a member accepts`
      throw new CommandError(message, 'REQUEST_TOO_LARGE')
    }
    parts.push(part)
  }
  return Buffer.concat(parts)
}

/** Returns the exit code. */
export function runDelete(command: Command, argv: readonly string[]): Promise<number> {
  return runClientCommand({
    command,
    argv,
    read: readKey,
    run: async (cluster, key) => {
      const json = await write(cluster, { method: 'DELETE', path: pathOf(key) })
      return { json, text: json['deleted'] === 0 ? 'there is no such key\n' : 'deleted\n' }
    },
  })
}

/** Refuses the keys `.` and `..`, which URL parsers resolve as path segments. */
export function readKey(flags: CommandFlags): string {
  const key = flags.words[0] ?? ''
  const accepted = 'any other text'
  if (/^\.{1,2}$/.test(key))
    flags.refuse({ field: 'KEY', given: key, reason: 'cannot be used as a key in a URL', accepted })
  const isEmpty = key === '' && flags.words.length > 0 && !flags.isGiven('prefix')
  if (isEmpty) flags.refuse({ field: 'KEY', reason: 'is empty' })
  return key
}

function pathOf(key: string): string {
  return `/v1/kv/${encodeURIComponent(key)}`
}

async function get(
  cluster: ClusterClient,
  key: string,
  output: ClientFlags['output'],
): Promise<Printed> {
  const { headers, bytes } = await read(cluster, pathOf(key)).catch((error: unknown) => {
    const isMissing = error instanceof ProblemError && error.problem.code === 'NOT_FOUND'
    throw isMissing ? new CommandError('there is no such key', 'NOT_FOUND') : error
  })
  const count = (name: string): number => Number(headers[`raftbase-${name}`])
  const isText = Buffer.from(bytes.toString('utf8')).equals(bytes)
  const { 'raftbase-expires-at': expiresAt, 'raftbase-lease': lease } = headers
  const remainingMs = expiresAt === undefined ? undefined : count('remaining-ms')
  const json = {
    key,
    ...(isText ? { value: bytes.toString('utf8') } : { valueBase64: bytes.toString('base64') }),
    createRevision: count('create-revision'),
    modRevision: count('mod-revision'),
    version: count('version'),
    expiresAt,
    remainingMs,
    lease,
  }
  if (remainingMs !== undefined && output !== 'json') {
    const seconds = Math.ceil(remainingMs / 1000)
    printError(`expires at ${escapeControls(String(expiresAt))}, in ${seconds} s\n`)
  }
  if (!process.stdout.isTTY) return { json, text: bytes }
  const text = displayValue(json)
  return { json, text: text.endsWith('\n') ? text : `${text}\n` }
}

async function list(cluster: ClusterClient, prefix: string): Promise<Printed> {
  const path = `/v1/kv?prefix=${encodeURIComponent(prefix)}&limit=${LIST_LIMIT}`
  const { bytes } = await read(cluster, path)
  const found = JSON.parse(bytes.toString('utf8')) as KeyList
  const roles = lockRoles(found, prefix)
  const hasRoles = roles.some((role) => role !== undefined)
  const headings = ['KEY', 'REVISION', 'VALUE', ...(hasRoles ? ['ROLE'] : [])]
  const rows = found.keys.map((entry, i) => [
    displayKey(entry),
    String(entry.modRevision),
    displayValue(entry),
    ...(hasRoles ? [roles[i] ?? '-'] : []),
  ])
  const more = found.next === undefined ? '' : 'There are more keys: give a longer prefix.\n'
  return { json: found, text: renderTable(headings, rows) + more }
}

/** Limits an attempt, so that an unresponsive member does not use up the time for the others. */
function attemptTimeoutMs({ endpoints, leftMs }: ClusterClient, apiUrl: string): number {
  const isLast = apiUrl === endpoints.at(-1)
  return Math.max(1, Math.floor(isLast ? leftMs : Math.min(leftMs / 2, ATTEMPT_MS_MAX)))
}

/** Reads the JSON of a route that members of 0.2.0 do not have. */
export async function readNewRoute(cluster: ClusterClient, path: string): Promise<unknown> {
  const { bytes } = await read(cluster, path).catch((error: unknown) => {
    if (!lacksRoute(error)) throw error
    const message =
      'the member is too old for this command: upgrade it, or name a newer one in --endpoints'
    throw new CommandError(message, 'ROUTE_NOT_FOUND')
  })
  return JSON.parse(bytes.toString('utf8'))
}

/** Reads from the first endpoint that responds. */
async function read(
  cluster: ClusterClient,
  path: string,
): Promise<{ readonly headers: Download['headers']; readonly bytes: Buffer }> {
  const failed: Failed[] = []
  for (const apiUrl of cluster.endpoints) {
    const timeoutMs = attemptTimeoutMs(cluster, apiUrl)
    try {
      const download = await cluster.members.download({ apiUrl, path, timeoutMs })
      return {
        headers: download.headers,
        bytes: await readBody(download.chunks, RESPONSE_BYTES_MAX),
      }
    } catch (error) {
      // During a rolling upgrade, a later endpoint may have the route.
      const triesNext = lacksRoute(error) && apiUrl !== cluster.endpoints.at(-1)
      if (error instanceof ProblemError && error.problem.status < 500 && !triesNext) throw error
      failed.push({ url: apiUrl, error })
    }
  }
  throw new UnreachableError(describeFailed(failed))
}

/** Writes at the first endpoint that accepts the request. */
async function write(
  cluster: ClusterClient,
  request: Pick<MemberRequest, 'method' | 'path' | 'value'>,
): Promise<Readonly<Record<string, unknown>>> {
  const failed: Failed[] = []
  for (const apiUrl of cluster.endpoints) {
    const timeoutMs = attemptTimeoutMs(cluster, apiUrl)
    try {
      const path = `${request.path}?timeout=${Math.min(timeoutMs, 60_000)}ms`
      return await cluster.members.request({ ...request, path, apiUrl, timeoutMs: timeoutMs + 500 })
    } catch (error) {
      const isRefused = error instanceof ProblemError && error.problem.outcome === 'notApplied'
      if (isRefused && error.problem.status !== 503) throw error
      if (!isRefused && !(error instanceof UnreachableError)) {
        const message = `the write may or may not have been applied; read the key before you retry (${reasonOf(error)})`
        throw new GaveUpError(message, { isInDoubt: true })
      }
      failed.push({ url: apiUrl, error })
    }
  }
  throw new GaveUpError(describeFailed(failed), { isInDoubt: false })
}
