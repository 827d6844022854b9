// Where a member is reached while its pod runs. Pure.

import { PORTS } from './names.ts'

/** Undefined while its container does not run. By address: a name may resolve late. `port`: that of the REST API, or of etcd's. */
export function memberBaseUrl(
  pod: {
    readonly ip?: string
    /** Its API has TLS. */
    readonly isSecure?: boolean
    readonly container: 'none' | 'waiting' | 'running' | 'terminated'
  },
  port: number = PORTS.api,
): string | undefined {
  if (pod.ip === undefined || pod.container !== 'running') return undefined
  const host = pod.ip.includes(':') ? `[${pod.ip}]` : pod.ip
  return `${pod.isSecure === true ? 'https' : 'http'}://${host}:${port}`
}
