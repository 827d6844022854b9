// Finds out whether the endpoints of a command belong to one cluster. If they do not, a client with
// the same endpoints writes to one store and reads from another.

import type { ClusterClient } from '../rest-client/cluster-client.ts'
import type { MemberClient } from '../rest-client/member-client.ts'

interface Belonging {
  readonly endpoint: string
  readonly clusterId: string
  /** This tells apart clusters that were created with the same flags, and so have the same ID. */
  readonly lineage: string | undefined
}

/** Returns undefined if they agree. An endpoint that does not answer, or is parked, has no say. */
export async function whyDifferentClusters({
  endpoints,
  members,
}: Pick<ClusterClient, 'endpoints' | 'members'>): Promise<string | undefined> {
  if (endpoints.length < 2) return undefined
  const answers = await Promise.all(endpoints.map((url) => askBelonging(members, url)))
  const known = answers.filter((answer) => answer !== undefined)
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

async function askBelonging(client: MemberClient, apiUrl: string): Promise<Belonging | undefined> {
  const status = await client.status(apiUrl).catch(noAnswer)
  if (status?.clusterId === undefined || status.state === 'parked') return undefined
  const request = { method: 'GET', apiUrl, path: '/v1/revision' } as const
  const revision = status.ready ? await client.request(request).catch(noAnswer) : undefined
  const lineage = typeof revision?.['lineage'] === 'string' ? revision['lineage'] : undefined
  return { endpoint: apiUrl, clusterId: status.clusterId, lineage }
}

/** The table reports members that do not answer, and older versions have no lineage. */
function noAnswer(): undefined {
  return undefined
}
