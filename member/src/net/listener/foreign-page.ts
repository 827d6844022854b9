// Protects against cross-site request forgery. A page of another site cannot read a response, but a
// write does not need one. Browsers state a request's origin in two headers that pages cannot set.
// Other clients send neither header.

import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { RaftbaseError } from '../../../../lib/errors.ts'

/**
 * Names in these domains cannot be registered, so an attacker cannot point one here (RFC 6761, RFC
 * 6762 appendix G, RFC 8375, ICANN).
 */
const PRIVATE_DOMAIN =
  /(^|\.)(localhost|local|internal|svc|intranet|private|corp|home|lan|localdomain|home\.arpa)$/

/**
 * Throws ORIGIN_REFUSED for a page of another site, or for a page whose host name may have been
 * pointed here by DNS rebinding. Such a page has the same origin as this API, so only the name
 * reveals it. Rebinding is impossible over https, where the certificate would not match.
 * `advertised` returns the members' known URLs.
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
  // A page that hides its origin sends `null`.
  if (page === undefined) throw otherSite()
  // The browser's header still works behind a proxy that rewrites `Host`.
  const isSame = site === 'same-origin' || page.host === hostIn(headers.host, page.protocol)
  if (!isSame) throw otherSite()
  if (page.protocol !== 'https:' && !isOurs(page.hostname, advertised)) throw unknownName()
}

/** Normalizes a Host header as URL does, which drops the default port. */
function hostIn(host: string | undefined, protocol: string): string | undefined {
  const url = `${protocol}//${host}`
  return host !== undefined && URL.canParse(url) ? new URL(url).host : undefined
}

function isOurs(hostname: string, advertised: () => Iterable<string>): boolean {
  const name = hostname.replace(/\.$/, '')
  if (isIP(name.replace(/^\[|\]$/g, '')) !== 0) return true
  // A name without a dot resolves only in the browser's own network.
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
