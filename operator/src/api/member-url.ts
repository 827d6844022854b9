// Builds the URL of a member whose pod is running.

import { PORTS } from './names.ts'

/**
 * Returns undefined while the container is not running. The URL uses the pod's IP address, because
 * its name may resolve late. `port` is that of the REST API or the etcd API.
 */
export function memberBaseUrl(
  pod: {
    readonly ip?: string
    /** True if the member's API uses TLS. */
    readonly isSecure?: boolean
    readonly container: 'none' | 'waiting' | 'running' | 'terminated'
  },
  port: number = PORTS.api,
): string | undefined {
  if (pod.ip === undefined || pod.container !== 'running') return undefined
  const host = pod.ip.includes(':') ? `[${pod.ip}]` : pod.ip
  return `${pod.isSecure === true ? 'https' : 'http'}://${host}:${port}`
}
