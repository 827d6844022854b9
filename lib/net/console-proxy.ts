// Serves the members' web console to a browser. The port acts with the user's credentials, so it
// responds only below a secret path, under its own host name, and to its own pages. The secret is
// not kept in a cookie, because cookies are sent to every port of a host.

import { timingSafeEqual } from 'node:crypto'
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http'
import { randomLetters } from '../prng.ts'

const LOOPBACK = '127.0.0.1'
const CONNECTIONS_MAX = 256
/** The paths that the console needs. Membership and snapshots stay out of reach. */
const SERVED = /^\/(console\/([\w-][\w.-]*)?(\?|$)|v1\/(kv|history|usage)([/?]|$))/
const FORWARDED_HEADERS = [
  'accept',
  'authorization',
  'content-type',
  'if-match',
  'if-none-match',
  'x-requested-with',
]
const HOP_HEADERS = ['connection', 'keep-alive', 'transfer-encoding', 'content-length']
/** The page's URL is the secret, so no other site may learn it or frame the page. */
const PRIVATE = {
  'referrer-policy': 'same-origin',
  'x-frame-options': 'DENY',
  'x-content-type-options': 'nosniff',
}

export interface ForwardedRequest {
  readonly method: string
  readonly path: string
  readonly headers: IncomingHttpHeaders
  readonly body?: Buffer
}

interface MemberResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Uint8Array
}

interface ProxyOptions {
  readonly isReadOnly: boolean
  readonly readBody: (request: IncomingMessage) => Promise<Buffer>
  readonly forward: (request: ForwardedRequest) => Promise<MemberResponse>
  /** Reports the failure of a request, and returns the text for the browser. */
  readonly explain: (error: unknown) => string
}

interface ConsoleProxy extends ProxyOptions {
  /** The secret path prefix, `/SECRET`. */
  readonly prefix: string
}

/** Returns the server and the secret path of the page. The caller listens and closes. */
export function consoleProxy(options: ProxyOptions): { server: Server; path: string } {
  const prefix = `/${randomLetters(32)}`
  const server = createServer((request, response) => {
    serve(request, response, { ...options, prefix }).catch((error: unknown) => {
      const detail = options.explain(error)
      if (response.headersSent) response.destroy()
      else refuse(response, 502, detail)
    })
  })
  server.maxConnections = CONNECTIONS_MAX
  return { server, path: `${prefix}/console/` }
}

async function serve(
  request: IncomingMessage,
  response: ServerResponse,
  proxy: ConsoleProxy,
): Promise<void> {
  const { method = 'GET', url = '' } = request
  const why = whyForeign(request, proxy.prefix)
  if (why !== undefined) return refuse(response, 403, why)
  const path = url.slice(proxy.prefix.length)
  if (['', '/', '/console'].includes(path)) {
    response.writeHead(302, { ...PRIVATE, location: `${proxy.prefix}/console/` }).end()
    return
  }
  if (!SERVED.test(path)) return refuse(response, 404, 'only the console and keys are served here')
  const isRead = method === 'GET' || method === 'HEAD'
  if (!isRead && proxy.isReadOnly) {
    return refuse(response, 403, 'the console was started with --read-only')
  }
  const headers = Object.entries(request.headers).filter(([name]) =>
    FORWARDED_HEADERS.includes(name),
  )
  const body = await proxy.readBody(request)
  const memberResponse = await proxy.forward({
    method,
    path,
    headers: Object.fromEntries(headers),
    ...(isRead ? {} : { body }),
  })
  const kept = Object.entries(memberResponse.headers).filter(
    ([name]) => !HOP_HEADERS.includes(name),
  )
  response
    .writeHead(memberResponse.status, { ...Object.fromEntries(kept), ...PRIVATE })
    .end(memberResponse.body)
}

function whyForeign(
  { headers, socket, url = '' }: IncomingMessage,
  prefix: string,
): string | undefined {
  const { host, origin } = headers
  // An attacker could point any other host name at this port (DNS rebinding).
  const hosts = [LOOPBACK, 'localhost'].map(
    (name) => new URL(`http://${name}:${socket.localPort}`).host,
  )
  if (!hosts.includes(host ?? '')) return `this port answers only as ${hosts.join(' or ')}`
  const site = headers['sec-fetch-site'] ?? 'none'
  if (
    (origin ?? `http://${host}`) !== `http://${host}` ||
    !['none', 'same-origin'].includes(site)
  ) {
    return 'the request comes from another page: paste the link into the address bar'
  }
  const [given, secret] = [Buffer.from(url.slice(0, prefix.length)), Buffer.from(prefix)]
  if (given.length === secret.length && timingSafeEqual(given, secret)) return undefined
  return 'use the whole link that the console command has printed'
}

/**
 * A 403 has the format of a member's errors, so that the console shows its cause. Failures to reach
 * a member are plain text.
 */
function refuse(response: ServerResponse, status: number, detail: string): void {
  if (status === 403) {
    const problem = {
      title: 'Permission denied',
      status,
      detail,
      code: 'PERMISSION_DENIED',
      outcome: 'notApplied',
    }
    response.writeHead(status, { ...PRIVATE, 'content-type': 'application/problem+json' })
    response.end(JSON.stringify(problem))
  } else {
    response.writeHead(status, { ...PRIVATE, 'content-type': 'text/plain; charset=utf-8' })
    response.end(`${detail}\n`)
  }
}
