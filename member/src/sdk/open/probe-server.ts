// Serves the probes, the status and the operator's activations for a managed client. It shares the
// program's event loop, and only an activation waits for the cluster.

import { Buffer } from 'node:buffer'
import { createHash, timingSafeEqual } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import { readFileContent } from '../../../../lib/config/watched-files.ts'
import {
  activationHeader,
  CLIENT_PATHS,
  type ClientSettings,
  type ClientStatus,
} from '../../../../lib/contracts/client-pod.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { listenHost } from '../../../../lib/net/listen.ts'
import { parseTarget } from '../../../../lib/net/request-target.ts'
import { type SimpleRequest, simpleServer } from '../../../../lib/net/simple-server.ts'
import { TIMEOUT_MS } from '../../client/rpc-client.ts'
import { WARNING_CODES } from '../../client/warning-codes.ts'
import type { Application } from '../../server/rest/application.ts'
import { type BufferedResponse, problemResponse, textResponse } from '../../server/rest/errors.ts'
import type { MemberLogger } from '../embed/logger.ts'
import { checkArgument, isWhole, NAME } from '../options.ts'

const BODY_BYTES_MAX = 4096
const TOKEN_BYTES_MAX = 4096
const VERSION_VALIDATOR = { accepted: 'a whole number, at least 1', isValid: isWhole(1) }

interface ProbeOptions {
  readonly settings: ClientSettings
  readonly status: () => ClientStatus
  readonly application: Pick<Application, 'activate'>
  readonly log: MemberLogger
}

/** Resolves with undefined without a probe port. Rejects with ADDRESS_IN_USE or CONFIG_INVALID. */
export async function serveProbes(options: ProbeOptions): Promise<Server | undefined> {
  const { probePort: port, probeHost = '::' } = options.settings
  if (port === undefined) return undefined
  const server = simpleServer({
    handle: (request) => respondTo(request, options.status()),
    takeOver: (request, response) => {
      const { path } = parseTarget(request.url ?? '/')
      if (request.method !== 'POST' || path !== CLIENT_PATHS.activate) return false
      void respondToActivation(request, response, options)
      return true
    },
    failure: problemResponse(undefined),
    log: options.log,
    connectionsMax: 256,
    headerBytesMax: 8 * 1024,
    requestTimeoutMs: 5000,
    idleTimeoutMs: 30_000,
  })
  try {
    await once(server.listen({ host: listenHost(probeHost), port }), 'listening')
  } catch (cause) {
    const isTaken = (cause as NodeJS.ErrnoException).code === 'EADDRINUSE'
    const message = isTaken
      ? `port ${port} is reserved for the probes of this instance: let the program listen on another`
      : `the probes of this instance cannot listen on port ${port}: ${(cause as Error).message}`
    throw new RaftbaseError(isTaken ? 'ADDRESS_IN_USE' : 'CONFIG_INVALID', message, { cause })
  }
  return server.on('error', (err) =>
    options.log.warn({ code: WARNING_CODES.notice, err }, 'probe connection not accepted'),
  )
}

function respondTo({ method, path }: SimpleRequest, status: ClientStatus): BufferedResponse {
  const { notReady } = status.application
  switch (method === 'GET' || method === 'HEAD' ? path : undefined) {
    case CLIENT_PATHS.startup:
    case CLIENT_PATHS.liveness:
      return textResponse('ok')
    case CLIENT_PATHS.readiness: {
      if (notReady === undefined) return textResponse('ok')
      const details = { reason: 'application' }
      return problemResponse(new RaftbaseError('NOT_READY', notReady, { details }))
    }
    case CLIENT_PATHS.status:
      return jsonResponse(status)
    default: {
      const details = { accepted: Object.values(CLIENT_PATHS).join(', ') }
      const message = 'this instance is a client, and this port serves only its probes and status'
      return problemResponse(new RaftbaseError('ROUTE_NOT_FOUND', message, { details }))
    }
  }
}

/** Never rejects. */
async function respondToActivation(
  request: IncomingMessage,
  response: ServerResponse,
  options: ProbeOptions,
): Promise<void> {
  const { status, headers, body } = await activate(request, options).then(
    (activeVersion) => jsonResponse({ activeVersion }),
    (err: unknown) => {
      if (!(err instanceof RaftbaseError)) options.log.error({ err }, 'activation failed')
      return problemResponse(err)
    },
  )
  response.writeHead(status, { ...headers, 'content-length': Buffer.byteLength(body) }).end(body)
}

async function activate(
  request: IncomingMessage,
  { settings: { tokenFile }, application }: ProbeOptions,
): Promise<number> {
  const message = `the body must be { name, version } in JSON, with a Content-Length of at most ${BODY_BYTES_MAX}`
  if (!(Number(request.headers['content-length']) <= BODY_BYTES_MAX)) {
    throw new RaftbaseError('INVALID_ARGUMENT', message)
  }
  const body = await json(request).catch((cause: unknown) => {
    throw new RaftbaseError('INVALID_ARGUMENT', message, { cause })
  })
  const { name, version } = Object(body) as { readonly name: string; readonly version: number }
  if (tokenFile !== undefined && !(await isSigned(request, { name, version }, tokenFile))) {
    throw new RaftbaseError('UNAUTHENTICATED', 'only the operator may activate new rules here')
  }
  checkArgument('an activation', 'name', name, NAME)
  checkArgument('an activation', 'version', version, VERSION_VALIDATOR)
  return application.activate({ name, version }, TIMEOUT_MS)
}

/** A file that is missing or empty admits no request. */
async function isSigned(
  { headers }: IncomingMessage,
  rules: { readonly name: string; readonly version: number },
  tokenFile: string,
): Promise<boolean> {
  const { bytes } = await readFileContent(tokenFile, TOKEN_BYTES_MAX)
  if (bytes === undefined || bytes.length === 0) return false
  const expected = digestOf(activationHeader(bytes.toString('utf8'), rules))
  return timingSafeEqual(digestOf(headers.authorization ?? ''), expected)
}

function digestOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}

function jsonResponse(value: object): BufferedResponse {
  return textResponse(JSON.stringify(value), 'application/json')
}
