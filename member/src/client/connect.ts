// A program outside of a cluster, with the same calls as one that has a member inside.

import { hostname } from 'node:os'
import { systemTimers } from '../../../lib/clock.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import { systemPrng } from '../../../lib/prng.ts'
import { parseAsMeant, type Parsed, splitList, unwrap } from '../../../lib/typed-text.ts'
import { Caller, SYSTEM_WORLD } from './caller.ts'
import { Cluster } from './cluster.ts'
import { type ClientTls, readTls } from './credentials.ts'
import { Http2Channel } from './http2-channel.ts'
import { accountOf, LOGIN_KINDS, type LoginOptions, withLogin } from './login.ts'
import { checkOptions, type Kinds } from './options.ts'

const GIVEN_LENGTH_MAX = 200

export interface ConnectOptions extends LoginOptions {
  /** Client URLs of some or all members. */
  readonly endpoints: string | readonly string[]
  /** For members with https. */
  readonly tls?: ClientTls | undefined
}

export class ConnectedCluster extends Cluster {
  readonly #caller: Caller

  /** @internal */
  constructor(caller: Caller) {
    super(caller, `${hostname()}/${process.pid}`)
    this.#caller = caller
  }

  close(): void {
    this.#caller.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

/** What the values are worth is judged where they are read. */
const CONNECT_KINDS: Kinds<ConnectOptions> = {
  endpoints: { accepted: 'the client URLs of members', isIt: () => true },
  tls: { accepted: '{ ca, cert, key }', isIt: (value) => typeof value === 'object' },
  ...LOGIN_KINDS,
}

/** Connects with the first request. Throws INVALID_ARGUMENT where an endpoint is no URL, or `tls` cannot be used. */
export function connect(options: ConnectOptions): ConnectedCluster {
  checkOptions('connect', options, CONNECT_KINDS)
  const { endpoints, tls = {} } = options
  const account = accountOf('connect', options)
  const credentials = readTls(tls)
  const urls = urlsOf(endpoints, Object.keys(credentials).length > 0)
  const channel = new Http2Channel({
    endpoints: urls,
    credentials,
    timers: systemTimers,
    // Many programs spread over the members.
    first: systemPrng().next(urls.length),
  })
  return new ConnectedCluster(new Caller(withLogin(channel, account, SYSTEM_WORLD), SYSTEM_WORLD))
}

/** Also several in one text, as a variable of the environment has them. */
function urlsOf(endpoints: ConnectOptions['endpoints'], isSecure: boolean): readonly string[] {
  const given: readonly unknown[] = [endpoints].flat()
  const stray = given.find((endpoint) => typeof endpoint !== 'string')
  if (stray !== undefined || given.includes(undefined)) throw invalid(String(stray))
  const urls = (given as readonly string[])
    .flatMap((text) => splitList(unwrap(text)))
    .map((endpoint) => {
      if (endpoint.includes('@')) throw credentialsInUrl()
      const parsed = parseAsMeant(endpoint, (text) => urlOf(text, isSecure))
      if (!parsed.ok) throw invalid(endpoint)
      return parsed.value
    })
  if (urls.length === 0) throw invalid('nothing')
  return [...new Set(urls)]
}

/** Without a scheme, what is given for TLS is meant to be used. */
function urlOf(text: string, isSecure: boolean): Parsed<string> {
  const url = URL.parse(text.includes('://') ? text : `${isSecure ? 'https' : 'http'}://${text}`)
  if (url === null || !/^https?:$/.test(url.protocol)) return { ok: false, reason: 'is no URL' }
  return { ok: true, value: url.origin }
}

/** The URL is not shown: it may have a password in it. */
function credentialsInUrl(): RaftbaseError {
  const message = 'endpoints: a URL has @ in it: give who logs in as user and password'
  return new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'endpoints' } })
}

function invalid(given: string): RaftbaseError {
  const accepted = 'http://HOST:PORT or https://HOST:PORT'
  const message = `endpoints: ${accepted} is needed, not ${given.slice(0, GIVEN_LENGTH_MAX)}`
  return new RaftbaseError('INVALID_ARGUMENT', message, {
    details: { field: 'endpoints', accepted },
  })
}
