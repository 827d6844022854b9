// Which pages may use the HTTP side of the client URL, and under which names this member may be asked without TLS: etcd's CORS
// and its whitelist of hosts.

import type { IncomingHttpHeaders } from 'node:http'
import type { ShortAnswer } from '../../../lib/net/answering-server.ts'
import { refuseForeignPage } from '../listener/foreign-page.ts'

/** Stands for every page, or every name. */
export const ANY = '*'

interface PagesOptions {
  /** Canonical: the origins whose pages may read and write. */
  readonly corsOrigins: readonly string[]
  /** In lower case. */
  readonly hostWhitelist: readonly string[]
  /** Under which this member is known to clients. */
  readonly advertiseClientUrls: readonly string[]
}

type Fields = Readonly<Record<string, string>>

const INVITATION: Fields = {
  'access-control-allow-methods': 'POST, GET, OPTIONS, PUT, DELETE',
  'access-control-allow-headers': 'accept, content-type, authorization',
}
const NOTHING: Fields = {}

export class Pages {
  readonly #options: PagesOptions

  constructor(options: PagesOptions) {
    this.#options = options
  }

  /** What an answer says to the browser: that the page may read it, or nothing. */
  fieldsFor({ origin }: IncomingHttpHeaders): Fields {
    const { corsOrigins } = this.#options
    if (corsOrigins.includes(ANY)) return { ...INVITATION, 'access-control-allow-origin': ANY }
    const invited = this.#invited(origin)
    if (invited === undefined) return NOTHING
    // A cache must not show one page the answer to another.
    return { ...INVITATION, 'access-control-allow-origin': invited, vary: 'Origin' }
  }

  /**
   * Throws ORIGIN_REFUSED for a page of another origin that is not invited. In CORS, `*` lets no
   * page read with the browser's credentials. Browsers do not enforce that for WebSockets.
   */
  check(headers: IncomingHttpHeaders, { exposesCredentials = false } = {}): void {
    const { corsOrigins, advertiseClientUrls } = this.#options
    if (corsOrigins.includes(ANY) && !exposesCredentials) return
    if (this.#invited(headers.origin) !== undefined) return
    refuseForeignPage(headers, () => advertiseClientUrls)
  }

  /** The answer to a request without TLS under a name that is not on the list; undefined for others. */
  refusalOfHost({ host = '' }: IncomingHttpHeaders): ShortAnswer | undefined {
    const { hostWhitelist } = this.#options
    if (hostWhitelist.includes(ANY)) return undefined
    const name = host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1')
    if (hostWhitelist.includes(name.toLowerCase())) return undefined
    const body = `The Host header of the request is not on the list of -host-whitelist, which protects against DNS rebinding
(CVE-2018-5702). Add the name to that list, or ask over https.
`
    return { status: 421, headers: { 'content-type': 'text/plain; charset=utf-8' }, body }
  }

  /** The origin as browsers write it, if it is one of those. */
  #invited(given: string | undefined): string | undefined {
    const origin = given !== undefined && URL.canParse(given) ? new URL(given).origin : undefined
    return origin !== undefined && this.#options.corsOrigins.includes(origin) ? origin : undefined
  }
}
