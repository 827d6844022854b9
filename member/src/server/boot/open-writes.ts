// Warns of ports at which any client on the network can write. The member calls it once, when it
// first becomes ready, because only then does it know whether authentication is enabled.

import { LOG_EVENTS } from '../../../../lib/telemetry/log-events.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import { areTwins, type HostPort, isWildcard, type ListenAddress } from '../../config/address.ts'
import type { MemberConfig } from '../../config/config.ts'

export function warnOfOpenWrites(
  config: MemberConfig,
  { hasUsers, log }: { readonly hasUsers: boolean; readonly log: Pick<Logger, 'warn'> },
): void {
  const { apiListen, listenClient, listenClientHttp, hasGateway, tls } = config
  const isRestOpen = apiListen !== undefined && isWildcard(apiListen.host) && !tls.client
  const flags = [
    ...(isRestOpen ? [`--api-addr=${onLoopback(apiListen)}`] : []),
    ...closingFlag('listen-client-urls', listenClient),
    ...closingFlag('listen-client-http-urls', hasGateway ? listenClientHttp : []),
  ]
  if (hasUsers || flags.length === 0) return
  log.warn(
    { cure: `start with ${flags.join(' ')}, or require client certificates or users` },
    LOG_EVENTS.openWrites,
  )
}

/** Returns the flag with its open URLs moved to loopback, or nothing if none of them is open. */
function closingFlag(name: string, addresses: readonly ListenAddress[]): string[] {
  if (!addresses.some(isOpen)) return []
  // A port that also serves TLS stays where it is and only loses its plain URL.
  const urls = addresses
    .filter((one) => !isOpen(one) || !addresses.some((other) => areTwins(one, other)))
    .map((one) => (isOpen(one) ? `http://${onLoopback(one)}` : one.url))
  return [`--${name}=${urls.join(',')}`]
}

function isOpen({ host, isSecure }: ListenAddress): boolean {
  return isWildcard(host) && !isSecure
}

function onLoopback({ port }: HostPort): string {
  return `127.0.0.1:${port}`
}
