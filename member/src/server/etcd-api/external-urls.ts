// Chooses the client URLs that MemberList reports to a caller outside Kubernetes. Such a caller
// cannot reach the members' own URLs, but many clients replace their endpoints with that list.

import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { type Exposure, isInternalHost } from '../../../../lib/contracts/exposure.ts'
import type { Call } from '../../net/grpc/connection.ts'

const ADDRESS = /^(?:\[([\da-f:.]{2,45})\]|([\w.-]{1,254}))(?::(\d{1,5}))?$/

/**
 * Returns the URL that the caller dialled and its alternatives, or undefined if the caller is inside
 * or its address is unknown. `ownUrl` is the client URL that this member advertises.
 */
export function externalUrls(
  call: Pick<Call, 'header'>,
  { internalHosts, alternatives }: Exposure,
  ownUrl: string,
): readonly string[] | undefined {
  const own = new URL(ownUrl)
  const dialled = dialledAddress(call, own.protocol)
  const [host, port] = splitAddress(dialled)
  if (host === '' || port === undefined) return undefined
  // Another local port is a tunnel. Other internal hosts may have any port, or lose it in a proxy.
  const isLocal = host === 'localhost' || isOwnAddress(host)
  if (isLocal ? port === own.port : isInternalHost(internalHosts, host)) return undefined
  // A caller that dials an IP address may lack the DNS for a name, or the other IP version.
  const similar = alternatives.filter((one) => isIP(splitAddress(one)[0]) === isIP(host))
  const addresses = similar.includes(dialled) ? similar : [dialled]
  return addresses.map((address) => `${own.protocol}//${address}`)
}

/**
 * HTTP/1.1 omits a default port. A gRPC client always dials a port, so an authority without one is
 * only the name that the client expects in the certificate.
 */
function dialledAddress(call: Pick<Call, 'header'>, protocol: string): string {
  const host = call.header('host')
  const address = (host ?? call.header(':authority') ?? '').toLowerCase()
  if (host === undefined || /:\d+$/.test(address)) return address
  return `${address}:${protocol === 'https:' ? 443 : 80}`
}

/** The host is empty if the address is malformed. */
function splitAddress(address: string): readonly [host: string, port: string | undefined] {
  const [, ipv6, name = '', port] = ADDRESS.exec(address) ?? []
  return [ipv6 ?? name.replace(/\.$/, ''), port]
}

/** Without TLS, Patroni resolves the name of the headless Service and dials a pod's IP address. */
function isOwnAddress(host: string): boolean {
  if (isIP(host) === 0) return false
  return Object.values(networkInterfaces()).some((all) =>
    all?.some(({ address }) => address === host),
  )
}
