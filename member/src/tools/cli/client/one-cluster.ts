// Finds out whether the endpoints of a command belong to one cluster. If they do not, a client with
// the same endpoints writes to one store and reads from another.

import { defined } from '../../../../../lib/defined.ts'
import type { ClusterClient } from '../../../client/rest-client/cluster-client.ts'
import type { MemberClient } from '../../../client/rest-client/member-client.ts'
import { CommandError } from './command.ts'

interface ClusterIdentity {
  readonly endpoint: string
  readonly clusterId: string
  /** This distinguishes clusters that were created with the same flags, and so have the same ID. */
  readonly lineage: string | undefined
}

type Endpoints = Pick<ClusterClient, 'endpoints' | 'members'>

/** A frozen endpoint delays a command by at most this time, and this share of its timeout. */
const PROBE_MS = 2000
const PROBE_SHARE = 1 / 4

/**
 * Returns undefined if the endpoints agree. Those that do not respond, or are parked, are ignored.
 */
export async function whyDifferentClusters(cluster: Endpoints): Promise<string | undefined> {
  return describeDifference(await fetchIdentities(cluster))
}

/**
 * Throws CLUSTER_MISMATCH unless the endpoints agree. Returns those that have reported their
 * cluster, or all if none has, so that the command reports their errors.
 */
export async function endpointsOfOneCluster(cluster: ClusterClient): Promise<readonly string[]> {
  const known = await fetchIdentities(
    cluster,
    Math.ceil(Math.min(PROBE_MS, cluster.leftMs * PROBE_SHARE)),
  )
  const difference = describeDifference(known)
  if (difference !== undefined) throw new CommandError(difference, 'CLUSTER_MISMATCH')
  return known.length === 0 ? cluster.endpoints : known.map(({ endpoint }) => endpoint)
}

async function fetchIdentities(
  { endpoints, members }: Endpoints,
  timeoutMs?: number,
): Promise<ClusterIdentity[]> {
  if (endpoints.length < 2) return []
  const identities = await Promise.all(
    endpoints.map((url) => fetchIdentity(members, url, timeoutMs)),
  )
  return identities.filter((identity) => identity !== undefined)
}

function describeDifference(known: readonly ClusterIdentity[]): string | undefined {
  const byId = Map.groupBy(known, ({ clusterId }) => `cluster ${clusterId}`)
  const byLineage = Map.groupBy(
    known.filter(({ lineage }) => lineage !== undefined),
    ({ clusterId, lineage }) => `cluster ${clusterId} of lineage ${lineage}`,
  )
  const groups = [byId, byLineage].find(({ size }) => size > 1)
  if (groups === undefined) return undefined
  const clusters = [...groups].map(
    ([cluster, its]) => `${cluster} has ${its.map(({ endpoint }) => endpoint).join(', ')}`,
  )
  return `the endpoints belong to ${groups.size} different clusters, which share no data: ${clusters.join('; ')}. Correct -endpoints, or if they should be one cluster, stop the clients and choose which one to keep`
}

async function fetchIdentity(
  client: MemberClient,
  apiUrl: string,
  timeoutMs: number | undefined,
): Promise<ClusterIdentity | undefined> {
  const status = await client.status(apiUrl, timeoutMs).catch(ignoreError)
  if (status?.clusterId === undefined || status.state === 'parked') return undefined
  const request = {
    method: 'GET',
    apiUrl,
    path: '/v1/revision',
    ...defined({ timeoutMs }),
  } as const
  const revision = status.ready ? await client.request(request).catch(ignoreError) : undefined
  const lineage = typeof revision?.['lineage'] === 'string' ? revision['lineage'] : undefined
  return { endpoint: apiUrl, clusterId: status.clusterId, lineage }
}

/**
 * Errors are ignored: the table reports unreachable members, and older versions have no lineage.
 */
function ignoreError(): undefined {
  return undefined
}
