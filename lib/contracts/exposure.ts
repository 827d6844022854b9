// The operator gives these settings to the members of a cluster that has a NodePort or a load balancer, so that
// they can tell callers outside Kubernetes from those inside (docs/internals/decisions/network.md#0206).

import { isRecord } from '../record.ts'

export interface Exposure {
  /** The names and Service IPs that callers inside dial. `*.a` matches every name that ends in `.a`. */
  readonly internalHosts: readonly string[]
  /** External addresses as `HOST:PORT`, of which each can replace the others. */
  readonly alternatives: readonly string[]
}

export function isExposure(value: unknown): value is Exposure {
  if (!isRecord(value)) return false
  return [value['internalHosts'], value['alternatives']].every(
    (list) => Array.isArray(list) && list.every((entry) => typeof entry === 'string'),
  )
}

export function isInternalHost(internalHosts: readonly string[], host: string): boolean {
  return internalHosts.some((one) =>
    one.startsWith('*.') ? host.endsWith(one.slice(1)) : host === one,
  )
}
