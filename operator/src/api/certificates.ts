// Describes a cluster's certificates: which exist, what each is for, and what is known about it.
// Either one CA signs all of them, or the user provides the members' certificates.

import type { RaftCluster } from './raft-cluster.ts'
import {
  clientServiceName,
  leaderServiceName,
  memberHost,
  memberName,
  peerServiceName,
} from './names.ts'

/** Other clocks may be behind the operator's, so a certificate is valid from this much earlier. */
export const BACKDATE_MS = 300_000

export interface CertificateFacts {
  /** The fingerprint of the whole certificate, in hex. */
  readonly sha256: string
  /** RFC 3339. */
  readonly notBefore: string
  readonly notAfter: string
}

export interface CaCertificateFacts extends CertificateFacts {
  /** The hash of the CA's name and public key, which a renewal keeps and a rotation changes. */
  readonly identity: string
  readonly isSelfSigned: boolean
}

export interface CaFacts {
  readonly current: CaCertificateFacts
  /** This CA is trusted, but does not sign yet. */
  readonly next?: CaCertificateFacts
  /** This CA is trusted, but no longer signs. */
  readonly previous?: CertificateFacts
}

export interface LeafFacts {
  readonly certificate?: CertificateFacts
  readonly hosts: readonly string[]
  /** The SHA-256 of the cluster's CA that signed the certificate. */
  readonly signer?: string
  /** The `identity` of that CA, which outlasts a renewal of its certificate. */
  readonly signerIdentity?: string
  /** The SHA-256 of each CA in the certificate's trust bundle. */
  readonly trusts: readonly string[]
  readonly problem?: string
}

/**
 * `peer` and `server` are for members, `client` is for applications, and `operator` is for the
 * operator.
 */
export type LeafUse = 'peer' | 'server' | 'client' | 'operator'

/** The member certificate in a user's Secret. If there is a problem, none of it is used. */
export interface ProvidedLeafFacts {
  /** The name of the Secret. */
  readonly secret: string
  readonly certificate?: CertificateFacts
  /** The SHA-256 of each distinct CA in the Secret's `ca.crt`. */
  readonly trusts: readonly string[]
  readonly problem?: string
}

/** The requirements for a user-provided certificate. */
export interface ProvidedNeed {
  readonly use: 'peer' | 'server'
  /** The name of the Secret. */
  readonly secret: string
  readonly usages: readonly ('server' | 'client')[]
  /**
   * The required names, in groups. If a whole group is missing, the error names only its `pattern`.
   */
  readonly hosts: readonly { readonly pattern: string; readonly names: readonly string[] }[]
}

export interface LeafOrder {
  readonly use: LeafUse
  readonly commonName: string
  readonly usages: readonly ('server' | 'client')[]
  readonly hosts: readonly string[]
  readonly lifetimeMs: number
}

export function caSecretName(cluster: string): string {
  return `${cluster}-ca`
}

/** Returns the part of the spec that says where the CA comes from. */
function sourceOf({ spec }: RaftCluster) {
  // The schema requires both parts to agree.
  return spec.tls?.peer ?? spec.tls?.client
}

/**
 * Names the provided Secret that may hold the CA. Returns undefined if the operator creates the CA.
 */
export function providedCaSecret(cluster: RaftCluster): string | undefined {
  if (issuerOf(cluster) !== undefined) return requestName(cluster.metadata.name)
  return sourceOf(cluster)?.secretRef?.name
}

/** Returns the cert-manager issuer, or undefined for a cluster that does not use cert-manager. */
export function issuerOf(
  cluster: RaftCluster,
): { readonly name: string; readonly kind: 'Issuer' | 'ClusterIssuer' } | undefined {
  const issuer = sourceOf(cluster)?.issuerRef
  return issuer === undefined ? undefined : { name: issuer.name, kind: issuer.kind }
}

/** Names the cert-manager Certificate and the Secret that it produces. */
export function requestName(cluster: string): string {
  return `${cluster}-authority`
}

export function leafName(cluster: string, use: LeafUse): string {
  return `${cluster}-${use}-tls`
}

/** Lists the leaf certificates that this spec requires, in the order in which they are issued. */
export function leavesOf(cluster: RaftCluster): readonly LeafOrder[] {
  const { tls } = cluster.spec
  const { name, namespace } = cluster.metadata
  const orders: LeafOrder[] = []
  const { peer, client } = tls ?? {}
  const inNamespace = (service: string): readonly string[] => [
    `${service}.${namespace}.svc`,
    `${service}.${namespace}.svc.${cluster.spec.clusterDomain}`,
  ]
  const members = inNamespace(`*.${peerServiceName(name)}`)
  const own = ['localhost', '127.0.0.1', '::1']
  if (peer !== undefined) {
    const usages = ['server', 'client'] as const
    const lifetimeMs = hoursOf(peer.duration)
    orders.push({ use: 'peer', commonName: `${name}-peer`, usages, hosts: members, lifetimeMs })
  }
  if (client !== undefined) {
    const services = [clientServiceName(name), leaderServiceName(name)]
    const hosts = [
      ...members,
      ...services.flatMap((service) => [
        service,
        `${service}.${namespace}`,
        ...inNamespace(service),
      ]),
      ...own,
      ...addedHosts(cluster),
    ]
    // Another CA may have name constraints, or be trusted elsewhere. With some load balancers, an
    // annotation would then get any name signed.
    const balanced = client.source === 'SelfManaged' ? (cluster.loadBalancerHosts ?? []) : []
    hosts.push(...balanced.filter((host) => !hosts.includes(host)))
    const lifetimeMs = hoursOf(client.duration)
    const server = ['server'] as const
    orders.push({ use: 'server', commonName: `${name}-server`, usages: server, hosts, lifetimeMs })
    const clientOrder = { usages: ['client'] as const, hosts: [], lifetimeMs }
    orders.push({ use: 'client', commonName: `${name}-client`, ...clientOrder })
    orders.push({ use: 'operator', commonName: 'raftbase-operator', ...clientOrder })
  }
  return orders
}

/** Lists what each Secret of `source: Secret` must hold, unless it holds a CA. */
export function providedNeeds(cluster: RaftCluster): readonly ProvidedNeed[] {
  const { peer, client } = cluster.spec.tls ?? {}
  const { name, namespace } = cluster.metadata
  // Members that are about to be removed still need their names.
  const count = Math.max(cluster.spec.replicas, cluster.status.members?.length ?? 0)
  const members = Array.from({ length: count }, (_, ordinal) => memberName(name, ordinal))
  const full = {
    pattern: memberHost(cluster, '*'),
    names: members.map((member) => memberHost(cluster, member)),
  }
  const needs: ProvidedNeed[] = []
  if (peer?.secretRef !== undefined) {
    const usages = ['server', 'client'] as const
    needs.push({ use: 'peer', secret: peer.secretRef.name, usages, hosts: [full] })
  }
  if (client?.secretRef !== undefined) {
    const inNamespace = `${peerServiceName(name)}.${namespace}.svc`
    const short = {
      pattern: `*.${inNamespace}`,
      names: members.map((member) => `${member}.${inNamespace}`),
    }
    const services = [
      clientServiceName(name),
      ...(cluster.spec.services.leader.enabled ? [leaderServiceName(name)] : []),
    ].flatMap((service) => [
      `${service}.${namespace}.svc`,
      `${service}.${namespace}.svc.${cluster.spec.clusterDomain}`,
    ])
    needs.push({
      use: 'server',
      secret: client.secretRef.name,
      // The operator presents this certificate to members that require one from clients.
      usages: client.mode === 'Mutual' ? ['server', 'client'] : ['server'],
      hosts: [
        full,
        short,
        ...[...services, ...addedHosts(cluster)].map((host) => ({
          pattern: host,
          names: [host.replace('*', 'any-name')],
        })),
      ],
    })
  }
  return needs
}

export function addedHosts({ spec }: RaftCluster): readonly string[] {
  const { dnsNames = [], ipAddresses = [] } = spec.tls?.client ?? {}
  return [...dnsNames, ...ipAddresses]
}

/** Converts a duration such as `2160h`, which the schema has validated, to milliseconds. */
function hoursOf(duration: string): number {
  return Number.parseInt(duration, 10) * 3_600_000
}
