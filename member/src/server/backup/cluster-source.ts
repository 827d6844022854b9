// Downloads a snapshot from a running cluster, from a follower if one responds. The snapshot has
// every write that was acknowledged before. If a member fails, even during the transfer, the next
// one is tried. Only the given endpoints are used, because behind a tunnel a member's advertised
// address may lead to another cluster.

import { RaftbaseError } from '../../../../lib/errors.ts'
import { reasonOf } from '../../../../lib/net/connection-reason.ts'
import { hasCode } from '../../../../lib/errors.ts'
import {
  RESPONSE_GRACE_MS,
  type ClusterAccess,
  ClusterClient,
} from '../../client/rest-client/cluster-client.ts'
import {
  isAuthRefusal,
  type MemberClient,
  ProblemError,
} from '../../client/rest-client/member-client.ts'
import type { Download } from '../../client/rest-client/request.ts'
import type { Status } from '../../wire/rest-contract.ts'
import { PortableSnapshotDecoder } from '../../store/wal/portable-snapshot.ts'
import { BackupFailure, isFailure } from './failure.ts'

/** How long one member may wait for the majority's confirmation. */
const CONFIRM_MS = 10_000
const ROUND_PAUSES = 10

export interface Offer {
  readonly member: string
  readonly serverVersion: string
  /** These two reach the same member while the offer is being stored. */
  readonly members: MemberClient
  readonly apiUrl: string
  readonly clusterId: string
  readonly index: number
  readonly revision: number
  readonly chunks: AsyncIterable<Uint8Array>
}

interface Candidate {
  readonly apiUrl: string
  readonly status: Status
}

/** The last failure of each address. */
type Reasons = Map<string, string>

/**
 * Calls `store` with the snapshot of one member after another, until it resolves or fails for a
 * reason of its own. New rounds start until `timeoutMs` has passed. Rejects with
 * CLUSTER_UNREACHABLE, CLUSTER_DENIED or the error of `store`.
 */
export async function withSnapshot<T>(
  { access, signal }: { readonly access: ClusterAccess; readonly signal: AbortSignal },
  store: (offer: Offer) => Promise<T>,
): Promise<T> {
  const cluster = new ClusterClient({ ...access, endpoints: await currentEndpoints(access) })
  const timeoutMs = Math.min(access.timeoutMs, CONFIRM_MS)
  const reasons: Reasons = new Map()
  try {
    do {
      for (const candidate of await candidates(cluster, reasons)) {
        try {
          return await attempt({ cluster, candidate, timeoutMs, signal }, store)
        } catch (error) {
          signal.throwIfAborted()
          if (!isFailure(error, 'CLUSTER_UNREACHABLE', 'BACKUP_DAMAGED')) throw error
          reasons.set(candidate.apiUrl, error.message)
        }
      }
      for (let count = 0; count < ROUND_PAUSES && cluster.hasTime; count++) await cluster.pause()
      signal.throwIfAborted()
    } while (cluster.hasTime)
  } finally {
    cluster.close()
  }
  throw unreachable([...reasons].map(([apiUrl, reason]) => `${apiUrl}: ${reason}`).join('; '))
}

/**
 * Returns the participating members. Followers come first, because they have less load. Otherwise
 * the order is that of the endpoints.
 */
async function candidates(cluster: ClusterClient, reasons: Reasons): Promise<Candidate[]> {
  const answers = await Promise.all(
    cluster.endpoints.map(async (apiUrl) => {
      try {
        const status = await cluster.members.status(apiUrl)
        if (status.role !== undefined) return [{ apiUrl, status }]
        reasons.set(apiUrl, 'is not currently participating in a cluster')
      } catch (error) {
        reasons.set(apiUrl, reasonOrDenial(error))
      }
      return []
    }),
  )
  const found = answers.flat()
  mustBeOneCluster(new Map(found.map(({ apiUrl, status }) => [apiUrl, status.clusterId])))
  const isFollower = ({ status }: Candidate): boolean => status.role === 'follower'
  return [...found.filter(isFollower), ...found.filter((one) => !isFollower(one))]
}

/** Takes the cluster of each endpoint. Throws CONFIG_INVALID if they differ. */
export function mustBeOneCluster(clusters: ReadonlyMap<string, string | undefined>): void {
  if (new Set(clusters.values()).size <= 1) return
  const each = [...clusters]
    .map(([apiUrl, cluster]) => `${apiUrl} belongs to ${cluster}`)
    .join(', ')
  throw new BackupFailure('CONFIG_INVALID', `-endpoints names several clusters: ${each}`, {
    remedy: 'name the members of one cluster only',
  })
}

async function attempt<T>(
  options: {
    readonly cluster: ClusterClient
    readonly candidate: Candidate
    readonly timeoutMs: number
    readonly signal: AbortSignal
  },
  store: (offer: Offer) => Promise<T>,
): Promise<T> {
  const { cluster, candidate, timeoutMs, signal } = options
  const { apiUrl, status } = candidate
  const path = `/v1/snapshot?consistency=linearizable&timeout=${timeoutMs}ms`
  const download = await cluster.members
    .download({ apiUrl, path, signal, timeoutMs: timeoutMs + RESPONSE_GRACE_MS })
    .catch((error: unknown) => {
      throw unreachable(reasonOrDenial(error))
    })
  try {
    if (download.headers['raftbase-cluster-id'] !== status.clusterId) {
      throw unreachable(`its snapshot does not belong to cluster ${status.clusterId}`)
    }
    return await store({
      member: status.name,
      serverVersion: status.version,
      members: cluster.members,
      apiUrl,
      clusterId: String(status.clusterId),
      index: Number(download.headers['raftbase-raft-index']),
      revision: Number(download.headers['raftbase-revision']),
      chunks: chunksOf(download),
    })
  } finally {
    download.abort()
  }
}

async function* chunksOf(download: Download): AsyncGenerator<Uint8Array, void, undefined> {
  try {
    yield* download.chunks
  } catch (error) {
    throw unreachable(`the snapshot transfer was interrupted: ${reasonOf(error)}`)
  }
}

/** Passes the snapshot on, and throws unless it is whole and is the one that was offered. */
export async function* verifiedChunks(offer: Offer): AsyncGenerator<Uint8Array, void, undefined> {
  const decoder = new PortableSnapshotDecoder()
  try {
    for await (const chunk of offer.chunks) {
      decoder.push(chunk)
      yield chunk
    }
    const { clusterId, meta } = decoder.finish().header
    if (clusterId !== offer.clusterId || meta.index !== offer.index) {
      throw unreachable('the snapshot is not the one that the member announced')
    }
  } catch (cause) {
    if (hasCode(cause, 'SNAPSHOT_CORRUPT')) throw unreachable(reasonOf(cause))
    if (!hasCode(cause, 'SNAPSHOT_REFUSED')) throw cause
    const remedy = `use raftbase ${offer.serverVersion}, as the member does`
    throw new BackupFailure('BACKUP_TOO_NEW', reasonOf(cause), { remedy, cause })
  }
}

/**
 * Returns the reason for a failure, but throws if access was denied, because all members have the
 * same users and CAs.
 */
function reasonOrDenial(error: unknown): string {
  const denial = denialOf(error)
  if (denial !== undefined) throw denial
  return reasonOf(error)
}

/** Returns undefined unless a member has refused the user or the certificate. */
export function denialOf(error: unknown): BackupFailure | undefined {
  const isOfCertificate =
    error instanceof ProblemError && error.problem.code === 'CERTIFICATE_REFUSED'
  if (!isAuthRefusal(error) && !isOfCertificate) return undefined
  return new BackupFailure('CLUSTER_DENIED', `the cluster refuses the backup: ${reasonOf(error)}`, {
    remedy:
      'give a certificate that the members trust and, with authentication, a user with the role root',
    cause: error,
  })
}

/** Returns the given endpoints, or those that discovery finds now. Rejects with a BackupFailure. */
export async function currentEndpoints(access: ClusterAccess): Promise<readonly string[]> {
  try {
    return (await access.locate?.()) ?? access.endpoints
  } catch (cause) {
    if (!(cause instanceof RaftbaseError)) throw cause
    const { code, message } = cause
    const options = { remedy: 'check the result with "raftbase status"', cause }
    if (code === 'CERTIFICATE_REFUSED') throw new BackupFailure('CLUSTER_DENIED', message, options)
    if (code === 'CLUSTER_MISMATCH') throw new BackupFailure('CONFIG_INVALID', message, options)
    throw new BackupFailure('CLUSTER_UNREACHABLE', message, options)
  }
}

export function unreachable(detail: string): BackupFailure {
  return new BackupFailure('CLUSTER_UNREACHABLE', detail, {
    remedy: 'check that the members can be reached and that a majority of them runs',
  })
}
