// Observes whether an unhealthy member's node is the cause: the node is not ready, or it no longer
// exists and a local disk was lost with it. Nodes and PersistentVolumes are cluster-scoped, so they
// are read only if the operator has the permission, only for such members, and directly from the
// API server.

import { HOST_LABEL, nodeTermsOf } from '../api/kube-node.ts'
import type { KubeObject } from '../api/kube-object.ts'
import { NODES, VOLUMES } from '../api/resource-types.ts'
import type { KubeApi } from '../kube/kube-api.ts'
import type { ClaimFacts, MemberObservation, NodeFacts, PodFacts } from './observed.ts'

const LABEL_VALUE = /^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$/

interface ReadContext {
  readonly api: KubeApi
  readonly signal: AbortSignal
}

/** Returns the state of the nodes whose pods do not respond. */
export async function observeNodes(
  pods: readonly PodFacts[],
  statusCache: readonly MemberObservation[],
  context: ReadContext,
): Promise<readonly NodeFacts[]> {
  const silent = pods.filter(
    (pod) =>
      pod.isTerminating ||
      pod.container !== 'running' ||
      statusCache.some(({ name, silence }) => name === pod.name && silence !== undefined),
  )
  const names = new Set(silent.flatMap(({ node }) => node ?? []))
  return await Promise.all([...names].toSorted().map((name) => nodeOf(name, context)))
}

async function nodeOf(name: string, { api, signal }: ReadContext): Promise<NodeFacts> {
  const node = await api.get(NODES, { namespace: '', name }, { signal })
  if (node === undefined) return { name, state: 'Gone' }
  const { conditions } = (node['status'] ?? {}) as {
    readonly conditions?: readonly {
      readonly type?: string
      readonly status?: string
      readonly lastTransitionTime?: string
    }[]
  }
  const ready = conditions?.find(({ type }) => type === 'Ready')
  if (ready?.status === 'True' || ready?.lastTransitionTime === undefined) {
    return { name, state: 'Ready' }
  }
  return { name, state: 'NotReady', since: ready.lastTransitionTime }
}

/**
 * Returns the claims, with `stranded` set on those whose volume is usable only on hosts that no
 * longer exist.
 */
export async function withStranded(
  claims: readonly ClaimFacts[],
  pods: readonly PodFacts[],
  context: ReadContext,
): Promise<readonly ClaimFacts[]> {
  return await Promise.all(
    claims.map(async (claim) => {
      const pod = pods.find(({ ordinal }) => ordinal === claim.ordinal)
      const isWaiting = pod === undefined || pod.node === undefined
      if (claim.phase !== 'Bound' || claim.volume === undefined || !isWaiting) return claim
      const volume = await context.api.get(
        VOLUMES,
        { namespace: '', name: claim.volume },
        { signal: context.signal },
      )
      const hosts = volume === undefined ? [] : hostsOf(volume)
      if (hosts.length === 0 || (await anyExists(hosts, context))) return claim
      return { ...claim, stranded: hosts.join(', ') }
    }),
  )
}

async function anyExists(hosts: readonly string[], { api, signal }: ReadContext): Promise<boolean> {
  const pages = await Promise.all(
    hosts.map((host) =>
      api.list(NODES, { labelSelector: `${HOST_LABEL}=${host}`, limit: 1, signal }),
    ),
  )
  return pages.some(({ items }) => items.length > 0)
}

/** Returns the hosts on which a volume can be used, or none if it is not tied to specific hosts. */
function hostsOf(volume: KubeObject): readonly string[] {
  const hosts = nodeTermsOf(volume).map(({ matchExpressions = [] }) => {
    const own = matchExpressions.find(
      ({ key, operator }) => key === HOST_LABEL && operator === 'In',
    )
    return own?.values ?? []
  })
  // A term without hosts may be met by any node.
  if (hosts.some((values) => values.length === 0)) return []
  const all = [...new Set(hosts.flat())]
  return all.every((host) => LABEL_VALUE.test(host)) ? all : []
}
