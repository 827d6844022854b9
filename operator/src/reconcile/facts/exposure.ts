// Derives from the client Service how callers outside Kubernetes reach a cluster: the addresses of
// its load balancer, and what the members must know to answer such callers' MemberList.

import { type Exposure, isInternalHost } from '../../../../lib/contracts/exposure.ts'
import { addedHosts } from '../../api/certificates.ts'
import type { KubeObject } from '../../api/kube-object.ts'
import { clientServiceName, leaderServiceName, peerServiceName, PORTS } from '../../api/names.ts'
import type { RaftCluster } from '../../api/raft-cluster.ts'
import { CLIENT_SERVICE, LEADER_SERVICE } from '../../resources/children.ts'
import type { Observed } from '../observed.ts'

type Children = ReadonlyMap<string, KubeObject>

interface ServiceFields {
  readonly spec?: {
    readonly clusterIPs?: readonly string[]
    readonly ports?: readonly { readonly port: number; readonly nodePort?: number }[]
  }
  readonly status?: {
    readonly loadBalancer?: {
      readonly ingress?: readonly { readonly ip?: string; readonly hostname?: string }[]
    }
  }
}

function serviceOf(ours: Children, { title }: { readonly title: string }): ServiceFields {
  return (ours.get(title) ?? {}) as ServiceFields
}

export function withLoadBalancer(observed: Observed, ours: Children): Observed {
  const { cluster } = observed
  if (cluster.spec.services.client.type !== 'LoadBalancer') return observed
  const ingress = serviceOf(ours, CLIENT_SERVICE).status?.loadBalancer?.ingress ?? []
  const hosts = ingress.flatMap(({ ip, hostname }) => [ip || [], hostname || []].flat())
  return { ...observed, cluster: { ...cluster, loadBalancerHosts: [...new Set(hosts)].toSorted() } }
}

/** Returns undefined for a cluster that is reachable only inside Kubernetes. */
export function exposureOf(cluster: RaftCluster, ours: Children): Exposure | undefined {
  const { type } = cluster.spec.services.client
  if (type === 'ClusterIP') return undefined
  const { name, namespace } = cluster.metadata
  const peers = peerServiceName(name)
  const services = [clientServiceName(name), leaderServiceName(name), peers, `*.${peers}`]
  const internalHosts = [
    'localhost',
    '*.svc',
    `*.svc.${cluster.spec.clusterDomain}`,
    ...services.flatMap((service) => [service, `${service}.${namespace}`]),
    ...[CLIENT_SERVICE, LEADER_SERVICE].flatMap(
      (one) => serviceOf(ours, one).spec?.clusterIPs ?? [],
    ),
  ]
  const ports = serviceOf(ours, CLIENT_SERVICE).spec?.ports
  const nodePort = ports?.find(({ port }) => port === PORTS.client)?.nodePort
  const nodes = addedHosts(cluster).filter(
    (host) => !host.startsWith('*') && !isInternalHost(internalHosts, host),
  )
  const alternatives =
    type === 'NodePort' ? atPort(nodes, nodePort) : atPort(cluster.loadBalancerHosts, PORTS.client)
  return { internalHosts, alternatives }
}

function atPort(hosts: readonly string[] = [], port?: number): readonly string[] {
  if (port === undefined) return []
  return hosts.map((host) => `${host.includes(':') ? `[${host.toLowerCase()}]` : host}:${port}`)
}
