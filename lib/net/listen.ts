// Helpers for all listeners: the wildcard address, and bind errors in etcd's words with a remedy.

import { isIP } from 'node:net'
import { RaftbaseError } from '../errors.ts'

/**
 * Returns the host for `listen`. It replaces `::` with an empty host, which also means all
 * addresses of both families, but works on a kernel without IPv6.
 */
export function listenHost(host: string): string {
  return isIP(host) === 6 && /^[0:]+$/.test(host) ? '' : host
}

interface RefusedAddress {
  readonly host: string
  readonly port: number
  /** The setting that holds the address. */
  readonly field: string
}

/** Explains a bind error. `setting` is spelled as the user types it. */
function whyRefused(code: string, setting: string): string | undefined {
  switch (code) {
    case 'EADDRINUSE':
      return `bind: address already in use: stop the server that has this port, or give ${setting} another`
    case 'EADDRNOTAVAIL':
      return `bind: cannot assign requested address: no network interface here has it; correct ${setting}`
    case 'EACCES':
      return `bind: permission denied: give ${setting} a port from 1024, or this process CAP_NET_BIND_SERVICE`
    case 'EAFNOSUPPORT':
      return `socket: address family not supported: this kernel has no IPv6; give ${setting} an IPv4 address`
    default:
      return undefined
  }
}

export function listenError(cause: unknown, address: RefusedAddress): RaftbaseError {
  const reason = (cause as NodeJS.ErrnoException).code ?? 'unknown'
  const { host, port } = address
  const where = isIP(host) === 6 ? `[${host}]:${port}` : `${host}:${port}`
  const known = whyRefused(reason, `-${address.field}`)
  const message = `listen tcp ${where}: ${known ?? (cause as Error).message}`
  const code = reason === 'EADDRINUSE' ? 'ADDRESS_IN_USE' : 'CONFIG_INVALID'
  const details = { ...address, reason }
  return new RaftbaseError(code, message, known === undefined ? { details, cause } : { details })
}

/** As `listenError`, for a Unix socket. */
export function socketError(
  cause: unknown,
  { field, path }: { readonly field: string; readonly path: string },
): RaftbaseError {
  const reason = (cause as NodeJS.ErrnoException).code ?? 'unknown'
  const isTaken = reason === 'EADDRINUSE'
  const why = isTaken
    ? `address already in use: a process listens there, or the file is not a socket; give -${field} another path`
    : `the socket cannot be created: give -${field} a path in a directory that exists and can be written`
  return new RaftbaseError(
    isTaken ? 'ADDRESS_IN_USE' : 'CONFIG_INVALID',
    `listen unix ${path}: bind: ${why}`,
    { details: { field, path, reason } },
  )
}
