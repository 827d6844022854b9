// `console` serves the members' web console on loopback. The port acts with the user's certificate
// and password, so it responds only below a secret path, under its own host name, and to its own
// pages. The secret is not kept in a cookie, because cookies are sent to every port of a host.

import { randomBytes, timingSafeEqual } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import { findCluster } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure, isFailure, messageOf } from '../failure.ts'
import { readAll } from '../kube/streams.ts'
import { LOGIN_FLAGS, MEMBER_PERMISSIONS } from '../members/login.ts'
import { Members } from '../members/members.ts'

export const CONSOLE: Command = {
  name: 'console',
  argument: '[NAME]',
  summary: "Serve the members' console to a browser on this machine",
  description:
    "Serves the members' console on 127.0.0.1 and prints its link, until Ctrl-C. The link contains a " +
    'secret: anybody on this machine who has it can read and change keys as you can.',
  examples: ['demo', 'demo --read-only --port 8080'],
  flags: [
    { name: 'port', value: 'PORT', help: 'port on 127.0.0.1 (default: any free port)' },
    { name: 'read-only', help: 'reject changes to keys' },
    { name: 'member', value: 'MEMBER', help: 'connect only to this member' },
    ...LOGIN_FLAGS,
  ],
  permissions: MEMBER_PERMISSIONS,
  run,
}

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

interface ConsoleProxy {
  readonly members: Members
  /** The secret path prefix, `/SECRET`. */
  readonly prefix: string
  readonly isReadOnly: boolean
}

async function run({ api, name, flags, output }: Invocation): Promise<number> {
  const wanted = flags.count('port', 65_535) ?? 0
  const cluster = await findCluster(api, name)
  const members = new Members({ api, cluster, flags, purpose: 'keys' })
  if ((await members.requestAny({ path: '/console/' })).status === 404) {
    throw new Failure(
      'refused',
      'these members have no console: raise spec.version to 0.2.0 or later',
    )
  }
  const prefix = `/${randomBytes(24).toString('base64url')}`
  const proxy = { members, prefix, isReadOnly: flags.isSet('read-only') }
  const server = createServer((request, response) => {
    serve(request, response, proxy).catch((error: unknown) => {
      if (!isFailure(error)) output.remark(`warning: ${messageOf(error)}`)
      if (response.headersSent) response.destroy()
      else refuse(response, 502, messageOf(error))
    })
  })
  server.maxConnections = CONNECTIONS_MAX
  await once(server.listen(wanted, LOOPBACK), 'listening').catch((error: unknown) => {
    const { code } = error as NodeJS.ErrnoException
    throw new Failure('refused', `--port ${wanted} cannot be used (${code}): give another, or none`)
  })
  const { port } = server.address() as AddressInfo
  output.remark(`The console of ${cluster.metadata.name}, until Ctrl-C. Keep the link to yourself:`)
  await output.lines([`http://${LOOPBACK}:${port}${prefix}/console/`])
  await once(server, 'close')
  return EXIT_CLEAN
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
  const body = await readAll(request)
  const memberResponse = await proxy.members.requestAny({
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
