// etcd's CORS policy and host whitelist: which web pages may use the HTTP side of the client URL,
// and which host names this member accepts without TLS.

import type { IncomingHttpHeaders } from 'node:http'
import { hasCode } from '../../../../lib/errors.ts'
import type { ShortResponse } from '../../../../lib/net/simple-server.ts'
import { refuseForeignPage } from '../../net/listener/foreign-page.ts'

/** The wildcard for every origin or every host name. */
export const ANY = '*'

interface PagesOptions {
  /** The origins whose pages may read and write, in canonical form. */
  readonly corsOrigins: readonly string[]
  /** The allowed host names, in lower case. */
  readonly hostWhitelist: readonly string[]
  /** The URLs under which clients know this member. */
  readonly advertiseClientUrls: readonly string[]
}

type Fields = Readonly<Record<string, string>>

const CORS_HEADERS: Fields = {
  'access-control-allow-methods': 'POST, GET, OPTIONS, PUT, DELETE',
  'access-control-allow-headers': 'accept, content-type, authorization',
}
const NOTHING: Fields = {}

export class Pages {
  readonly #options: PagesOptions

  constructor(options: PagesOptions) {
    this.#options = options
  }

  /** Returns the CORS headers that let the page read the response, or none if it may not. */
  fieldsFor({ origin }: IncomingHttpHeaders): Fields {
    const { corsOrigins } = this.#options
    if (corsOrigins.includes(ANY)) return { ...CORS_HEADERS, 'access-control-allow-origin': ANY }
    const allowed = this.#allowedOrigin(origin)
    if (allowed === undefined) return NOTHING
    // A cache must not serve one origin the response to another.
    return { ...CORS_HEADERS, 'access-control-allow-origin': allowed, vary: 'Origin' }
  }

  /**
   * Throws ORIGIN_REFUSED for a page of another origin that is not allowed. In CORS, `*` lets no
   * page read with the browser's credentials. Browsers do not enforce that for WebSockets, and a
   * write needs no response.
   */
  check(headers: IncomingHttpHeaders, { exposesCredentials = false } = {}): void {
    const { corsOrigins, advertiseClientUrls } = this.#options
    if (corsOrigins.includes(ANY) && !exposesCredentials) return
    if (this.#allowedOrigin(headers.origin) !== undefined) return
    refuseForeignPage(headers, () => advertiseClientUrls)
  }

  /** True for a request of a page of another origin, whether or not that origin is allowed. */
  isForeign(headers: IncomingHttpHeaders): boolean {
    try {
      refuseForeignPage(headers, () => this.#options.advertiseClientUrls)
      return false
    } catch (error) {
      if (hasCode(error, 'ORIGIN_REFUSED')) return true
      throw error
    }
  }

  /**
   * Returns the refusal for a request without TLS whose host is not on the whitelist, or undefined.
   */
  refusalOfHost({ host = '' }: IncomingHttpHeaders): ShortResponse | undefined {
    const { hostWhitelist } = this.#options
    if (hostWhitelist.includes(ANY)) return undefined
    const name = host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1')
    if (hostWhitelist.includes(name.toLowerCase())) return undefined
    const body = `The Host header of the request is not on the list of -host-whitelist, which protects against DNS rebinding
(CVE-2018-5702). Add the name to that list, or ask over https.
`
    return { status: 421, headers: { 'content-type': 'text/plain; charset=utf-8' }, body }
  }

  /** Returns the origin as browsers write it, if it is an allowed one. */
  #allowedOrigin(given: string | undefined): string | undefined {
    const origin = given !== undefined && URL.canParse(given) ? new URL(given).origin : undefined
    return origin !== undefined && this.#options.corsOrigins.includes(origin) ? origin : undefined
  }
}
