// PURE: whether a browser sends a change on behalf of somebody else's page. Such a page cannot read an answer, but a change
// needs none. Browsers say where a request comes from, in headers that no page can set; programs and commands send neither.

import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { RaftbaseError } from '../../../lib/errors.ts'

/** Nobody can register a name in these, and make it lead here: RFC 6761, RFC 6762 appendix G, RFC 8375, ICANN. */
const PRIVATE_DOMAIN =
  /(^|\.)(localhost|local|internal|svc|intranet|private|corp|home|lan|localdomain|home\.arpa)$/

/**
 * Throws ORIGIN_REFUSED for a page of another site, and for a page under a name that may have been made to lead here (DNS
 * rebinding): then the page and this API have one origin, and only the name tells. Over https that cannot happen, because
 * the certificate would be of another name. `advertised` are URLs under which members are known.
 */
export function refuseForeignPage(
  headers: IncomingHttpHeaders,
  advertised: () => Iterable<string>,
): void {
  const { origin } = headers
  const site = headers['sec-fetch-site']
  if (site === 'cross-site' || site === 'same-site') throw otherSite()
  if (origin === undefined) return
  const page = URL.canParse(origin) ? new URL(origin) : undefined
  // `null`: a page that does not say where it is from.
  if (page === undefined) throw otherSite()
  // Behind a proxy that puts a name of its own into `Host`, the browser still knows.
  const isSame = site === 'same-origin' || page.host === hostIn(headers.host, page.protocol)
  if (!isSame) throw otherSite()
  if (page.protocol !== 'https:' && !isOurs(page.hostname, advertised)) throw unknownName()
}

/** As a URL has it: without the port that goes without saying. */
function hostIn(host: string | undefined, protocol: string): string | undefined {
  const url = `${protocol}//${host}`
  return host !== undefined && URL.canParse(url) ? new URL(url).host : undefined
}

function isOurs(hostname: string, advertised: () => Iterable<string>): boolean {
  const name = hostname.replace(/\.$/, '')
  if (isIP(name.replace(/^\[|\]$/g, '')) !== 0) return true
  // A name without a dot means something in the network of the browser only.
  if (!name.includes('.') || PRIVATE_DOMAIN.test(name)) return true
  for (const url of advertised()) {
    if (URL.canParse(url) && new URL(url).hostname === name) return true
  }
  return false
}

function otherSite(): RaftbaseError {
  const accepted = 'changes from pages that are served from the same address as this API'
  return new RaftbaseError('ORIGIN_REFUSED', 'the request comes from a page of another site', {
    details: { field: 'origin', accepted },
  })
}

function unknownName(): RaftbaseError {
  const message = 'the request comes from a page whose host name may not belong to this cluster'
  const accepted =
    'pages over https, or under an IP address, localhost or a name in -advertise-api-url'
  return new RaftbaseError('ORIGIN_REFUSED', message, { details: { field: 'origin', accepted } })
}
