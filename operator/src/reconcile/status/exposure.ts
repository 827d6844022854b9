// Says why clients outside Kubernetes cannot use a cluster's NodePort or load balancer.

import { isInternalHost } from '../../../../lib/contracts/exposure.ts'
import { addedHosts, leavesOf } from '../../api/certificates.ts'
import type { Notice } from '../../api/crd-types.gen.ts'
import { clientServiceName } from '../../api/names.ts'
import type { Model } from '../steps/model.ts'

/** Members that know this feature level read the exposure. The level need not be in force. */
const EXPOSURE_LEVEL = 5

/** Every server certificate has these, in the form in which they are ordered and read. */
const LOOPBACK = ['127.0.0.1', '::1', '0:0:0:0:0:0:0:1']

export function exposureNotices(model: Model): Notice[] {
  const { exposure } = model.render.membership
  if (exposure === undefined) return []
  const problems = [
    missingAddress(model) ?? uncoveredAddress(model, exposure.internalHosts),
    oldMembers(model),
  ]
  return problems.flatMap((message) =>
    message ? { reason: 'ExternalAccessLimited', message } : [],
  )
}

function missingAddress({ cluster }: Model): string | undefined {
  if (cluster.loadBalancerHosts?.length !== 0) return undefined
  const { name, namespace } = cluster.metadata
  return `the load balancer has no address yet: see why with \`kubectl describe service ${clientServiceName(name)} -n ${namespace}\`, or set spec.services.client.type to NodePort`
}

function uncoveredAddress(
  { cluster, observed }: Model,
  internalHosts: readonly string[],
): string | undefined {
  const ordered = leavesOf(cluster).find(({ use }) => use === 'server')
  const current = observed.tls?.leaves.server
  if (ordered === undefined || current === undefined) return undefined
  const covered = current.takenFrom === undefined ? ordered.hosts : current.facts.hosts
  const hosts = [...covered.filter((host) => !LOOPBACK.includes(host)), ...addedHosts(cluster)]
  if (hosts.some((host) => !isInternalHost(internalHosts, host))) return undefined
  const wanted =
    cluster.loadBalancerHosts?.join(', ') ?? 'the addresses of the nodes that they dial'
  const where = current.takenFrom && `the certificate in Secret ${current.takenFrom}, and then to `
  return (
    'clients outside Kubernetes reject the server certificate, which covers no external address: ' +
    `add ${wanted} to ${where ?? ''}spec.tls.client.ipAddresses or dnsNames`
  )
}

/** A member that does not answer says nothing about its version. */
function oldMembers({ members }: Model): string | undefined {
  const isOld = members.some(
    ({ report }) => report?.state === 'running' && (report.knownFeatureLevel ?? 0) < EXPOSURE_LEVEL,
  )
  if (!isOld) return undefined
  return (
    'members before 0.8.0 list only their internal addresses, so clients outside Kubernetes fail ' +
    "once they ask for the member list: upgrade the members, or turn that off (Patroni's use_proxies, no AutoSyncInterval in Go)"
  )
}
