// `raftbase snapshot save` and `raftbase snapshot verify`.

import { statSync } from 'node:fs'
import { reasonOf } from '../../../../../lib/net/connection-reason.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { randomId } from '../../../../../lib/prng.ts'
import { printError } from '../../../../../lib/process/terminal.ts'
import type { SnapshotDescription } from '../../../store/node/snapshots/restore.ts'
import { oneOf } from '../../../config/setting-values.ts'
import { DiskFileSystem } from '../../../store/wal/disk.ts'
import {
  type PortableSnapshot,
  savePortableSnapshot,
} from '../../../store/wal/portable-snapshot.ts'
import { CommandError, type Printed, runClientCommand } from '../client/command.ts'
import {
  RESPONSE_GRACE_MS,
  type ClusterClient,
} from '../../../client/rest-client/cluster-client.ts'
import type { Command } from '../command.ts'
import { readFileRequest, runLocalCommand } from '../local-command.ts'
import { isAuthRefusal, ProblemError } from '../../../client/rest-client/member-client.ts'
import type { Download } from '../../../client/rest-client/request.ts'
import { withLocalSnapshot } from '../../../server/backup/local-snapshot.ts'
import { endpointsOfOneCluster } from '../client/one-cluster.ts'
import { renderPairs } from '../output/table.ts'

interface SaveRequest {
  readonly path: string
  readonly consistency: 'linearizable' | 'serializable'
  readonly replaces: boolean
}

/** Returns the exit code. */
export function runSave(command: Command, argv: readonly string[]): Promise<number> {
  return runClientCommand({
    command,
    argv,
    read: (flags): SaveRequest => ({
      path: flags.readPath(0),
      consistency: flags.read(
        'consistency',
        'linearizable',
        oneOf(['linearizable', 'serializable']),
      ),
      replaces: flags.isGiven('force'),
    }),
    run: save,
  })
}

/** Returns the exit code. */
export function runVerify(command: Command, argv: readonly string[]): Promise<number> {
  return runLocalCommand({
    command,
    argv,
    read: readFileRequest,
    run: async ({ file, ...options }): Promise<Printed> => {
      const description = await withLocalSnapshot(file, options, (loaded) => loaded.description)
      return { json: { file, ...description }, text: renderPairs(describe(file, description)) }
    },
  })
}

/** Tries one member after another, as long as the failures are theirs and not local. */
async function save(cluster: ClusterClient, request: SaveRequest): Promise<Printed> {
  const existing = statSync(request.path, { throwIfNoEntry: false })
  if (existing?.isDirectory() === true) {
    throw new CommandError(`${request.path} is a directory: name a file in it`)
  }
  // With --force, the rename would replace the device or the link to it.
  if (existing?.isFile() === false || /^\/dev\/(std(in|out|err)$|fd\/)/.test(request.path)) {
    throw new CommandError(`${request.path} is not a regular file: save to a file, and copy that`)
  }
  const confirmed = await endpointsOfOneCluster(cluster)
  const interrupted = new AbortController()
  const onSignal = (): void => interrupted.abort(new CommandError('interrupted'))
  process.once('SIGINT', onSignal)
  process.once('SIGTERM', onSignal)
  try {
    const reasons: string[] = []
    let isUnconfirmed = false
    // An endpoint that has not reported its cluster may belong to another, and so may the members
    // that it lists.
    const isNarrowed = confirmed.length < cluster.endpoints.length
    for (const apiUrl of isNarrowed ? confirmed : await sources(cluster, request)) {
      const saved = await attempt(cluster, { ...request, apiUrl, signal: interrupted.signal })
      if ('file' in saved) return describeSaved(request.path, apiUrl, saved)
      interrupted.signal.throwIfAborted()
      if (!saved.isOfMember || isAuthRefusal(saved.error)) throw saved.error
      reasons.push(`${apiUrl}: ${reasonOf(saved.error)}`)
      const code = saved.error instanceof ProblemError ? saved.error.problem.code : undefined
      isUnconfirmed ||= code === 'TIMEOUT' || code === 'NO_LEADER'
    }
    for (const apiUrl of cluster.endpoints.filter((url) => !confirmed.includes(url))) {
      reasons.push(`${apiUrl}: it was skipped, because it did not report its cluster`)
    }
    if (isUnconfirmed) reasons.push(WITHOUT_MAJORITY)
    throw new CommandError(reasons.join('; '), 'PEER_UNREACHABLE')
  } finally {
    process.removeListener('SIGINT', onSignal)
    process.removeListener('SIGTERM', onSignal)
  }
}

const WITHOUT_MAJORITY =
  'if the majority is lost, "--consistency serializable" saves what the member at --endpoints has'

/**
 * Returns the URLs to try. Followers come first, because they have less work. The user's endpoints
 * are the fallback.
 */
async function sources(cluster: ClusterClient, { consistency }: SaveRequest): Promise<string[]> {
  const { apiUrl, nodes } = await cluster.nodes()
  if (consistency === 'serializable') return [...new Set([apiUrl, ...cluster.endpoints])]
  const followers = nodes.filter(({ status }) => status === 'follower')
  const advertised = followers.flatMap(({ apiUrls }) => apiUrls)
  const urls = await withoutOtherClusters(cluster, { apiUrl, advertised })
  return [...new Set([...urls, apiUrl, ...cluster.endpoints])]
}

/**
 * Drops the URLs of other clusters. Behind a tunnel, an advertised address may belong to another
 * cluster on this machine.
 */
async function withoutOtherClusters(
  cluster: ClusterClient,
  { apiUrl, advertised }: { readonly apiUrl: string; readonly advertised: readonly string[] },
): Promise<readonly string[]> {
  if (advertised.every((url) => cluster.endpoints.includes(url))) return advertised
  // A member that does not respond is left out. The endpoints are tried in any case.
  const [own, ...theirs] = await Promise.allSettled(
    [apiUrl, ...advertised].map(async (url) => (await cluster.members.status(url)).clusterId),
  )
  return advertised.filter((_, position) => {
    const their = theirs[position]!
    return own!.status === 'fulfilled' && their.status === 'fulfilled' && their.value === own!.value
  })
}

type Attempt =
  | { readonly file: PortableSnapshot; readonly headers: Download['headers'] }
  | { readonly error: unknown; readonly isOfMember: boolean }

async function attempt(
  cluster: ClusterClient,
  request: SaveRequest & { readonly apiUrl: string; readonly signal: AbortSignal },
): Promise<Attempt> {
  const { path, consistency, replaces, apiUrl, signal } = request
  let download: Download
  try {
    const timeoutMs = Math.min(cluster.leftMs, CONFIRM_MS_MAX)
    const query = `consistency=${consistency}&timeout=${Math.max(1, Math.floor(timeoutMs))}ms`
    const wanted = { apiUrl, path: `/v1/snapshot?${query}`, signal }
    download = await cluster.members.download({
      ...wanted,
      timeoutMs: timeoutMs + RESPONSE_GRACE_MS,
    })
  } catch (error) {
    return { error, isOfMember: true }
  }
  const temporary = `${path}.${randomId()}.part`
  const fs = new DiskFileSystem()
  try {
    const { chunks, headers } = download
    const onLeftover = (err: unknown): void => {
      printError(`raftbase: ${temporary} is left behind: ${reasonOf(err)}\n`)
    }
    const saving = { fs, path, temporary, chunks, replaces, onLeftover }
    const file = await savePortableSnapshot(saving)
    return { file, headers }
  } catch (error) {
    download.abort()
    // Any error that is not from the connection is local, except for bytes that arrived damaged.
    const isOfMember = !(error instanceof RaftbaseError) || error.code === 'SNAPSHOT_CORRUPT'
    return { error: withFile(error, path), isOfMember }
  }
}

/** The longest time that a member waits to confirm a linearizable read. */
const CONFIRM_MS_MAX = 60_000

function withFile(error: unknown, file: string): unknown {
  if (!(error instanceof RaftbaseError) || error.details['file'] !== undefined) return error
  const { code, message, cause } = error
  return new RaftbaseError(code, message, { details: { ...error.details, file }, cause })
}

function describeSaved(
  path: string,
  apiUrl: string,
  { file, headers }: { file: PortableSnapshot; headers: Download['headers'] },
): Printed {
  const json = {
    file: path,
    bytes: file.bytes,
    digest: file.digest,
    clusterId: file.header.clusterId,
    index: file.header.meta.index,
    term: file.header.meta.term,
    revision: Number(headers['raftbase-revision']),
    memberCount: Number(headers['raftbase-member-count']),
    from: apiUrl,
  }
  return {
    json,
    text: renderPairs([
      ['FILE', path],
      ['BYTES', String(json.bytes)],
      ['SHA-256', json.digest],
      ['CLUSTER', json.clusterId],
      ['REVISION', String(json.revision)],
      ['RAFT INDEX', String(json.index)],
      ['RAFT TERM', String(json.term)],
      ['MEMBERS', String(json.memberCount)],
      ['FROM', apiUrl],
    ]),
  }
}

function describe(file: string, found: SnapshotDescription): (readonly [string, string])[] {
  return [
    ['FILE', file],
    ['BYTES', String(found.bytes)],
    ['SHA-256', found.digest],
    ['HASH', found.hash],
    ['CLUSTER', found.clusterId],
    ['REVISION', String(found.revision)],
    ['COMPACTED', found.compactRevision === 0 ? 'never' : String(found.compactRevision)],
    ['KEYS', String(found.keyCount)],
    ['RAFT INDEX', String(found.index)],
    ['RAFT TERM', String(found.term)],
    ['MEMBERS', found.members.join(', ')],
  ]
}
