// The queries that a member with a blank disk sends to all its peers at once. A peer that cannot be
// resolved or does not respond in time is left out of the result.

import { systemTimers } from '../../../../lib/clock.ts'
import {
  queryCluster,
  queryMember,
  type ClusterQueryResponse,
  type MemberQueryResponse,
  type PeerNetwork,
} from '../../store/transport/peer-transport.ts'

interface Peer {
  readonly peerUrls: readonly string[]
}

/** How long a member with a blank disk waits for its peers. */
const QUERY_TIMEOUT_MS = 1500

/** Asks the peers whether they know the member with this ID. */
export function queryMembers(
  network: PeerNetwork,
  { memberId }: Pick<MemberQueryResponse, 'memberId'>,
  members: readonly Peer[],
): Promise<readonly MemberQueryResponse[]> {
  return queryAll(members, (url) => queryMember({ ...options(url, network), about: memberId }))
}

/** Asks the peers for their cluster's membership. */
export function findClusters(
  network: PeerNetwork,
  members: readonly Peer[],
): Promise<readonly ClusterQueryResponse[]> {
  return queryAll(members, (url) => queryCluster(options(url, network)))
}

function options(url: string, network: PeerNetwork) {
  return { url, network, timers: systemTimers, timeoutMs: QUERY_TIMEOUT_MS }
}

async function queryAll<Answer>(
  members: readonly Peer[],
  ask: (url: string) => Promise<Answer | undefined>,
): Promise<readonly Answer[]> {
  const answers = await Promise.all(members.flatMap(({ peerUrls }) => peerUrls).map(ask))
  return answers.filter((answer) => answer !== undefined)
}
