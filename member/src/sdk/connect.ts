// A client for a program outside the cluster. It has the same API as an embedded member.

import { hostname } from 'node:os'
import { RaftbaseError } from '../../../lib/errors.ts'
import { parseLeniently, type Parsed, splitList, unwrap } from '../../../lib/config/typed-text.ts'
import type { RpcClient } from '../client/rpc-client.ts'
import { Cluster } from './cluster.ts'
import { type ClientTls, type Credentials, readTls } from '../client/credentials.ts'
import { type Access, dial } from '../client/dial.ts'
import {
  DISCOVER_VALIDATORS,
  type DiscoverOptions,
  hasDiscovery,
  readDiscovery,
} from './discovery/options.ts'
import { locatingChannel } from './discovery/routed-channel.ts'
import { revokeOverNetwork } from './embed/process/exit-release.ts'
import { areOnThisMachine } from './embed/process/lease-notes.ts'
import { INSTANCE, type InstanceOptions, readInstanceOption } from './instances/instance-options.ts'
import { accountOf, LOGIN_VALIDATORS, type LoginOptions } from './login-options.ts'
import { checkOptions, type Validators } from './options.ts'
import { warner, warnProcess } from './warnings.ts'

const GIVEN_LENGTH_MAX = 200

export interface ConnectOptions extends LoginOptions {
  /**
   * Client URLs of some or all members. A host name with several addresses may stand for all of
   * them.
   */
  readonly endpoints: string | readonly string[]
  /** The TLS settings for https endpoints. */
  readonly tls?: ClientTls | undefined
  /** Registers this program, so that `instances()` lists it. By default it does not register. */
  readonly instance?: boolean | InstanceOptions | undefined
}

/** Without `endpoints`, a client finds the voters by discovery. It never becomes one. */
export interface DiscoveredOptions extends Omit<ConnectOptions, 'endpoints'>, DiscoverOptions {}

/** `user`, `password` and `tls` default to the member's own user and certificate files. */
export interface JoinOptions extends Omit<ConnectOptions, 'instance'> {
  /** The whole join may take this long, including the copy of the data. The default is 60,000. */
  readonly timeoutMs?: number | undefined
}

/** A client, as `connect` returns it. */
export class ConnectedCluster extends Cluster {
  readonly #rpc: RpcClient

  /** @internal */
  constructor(rpc: RpcClient, access: Access, holder = processName()) {
    super(rpc, holder, () => access)
    this.#rpc = rpc
    rpc.warn = warner(undefined)
    const { currentEndpoints } = access
    this.exitRelease.revoke =
      currentEndpoints && ((leases) => revokeOverNetwork(leases, currentEndpoints(), access))
    this.exitRelease.localCluster = () => {
      const endpoints = currentEndpoints?.() ?? []
      return areOnThisMachine(endpoints) ? endpoints.toSorted().join() : undefined
    }
  }

  /**
   * Completes the earlier writes, releases this client's locks and leaderships, and then closes its
   * connection. Never rejects.
   * @example
   * await cluster.close()
   */
  close(): Promise<void> {
    return this.afterWrites(() => this.#close())
  }

  async #close(): Promise<void> {
    const released = Promise.all([this.locks.close(), this.registration.close()])
    // A client that holds nothing is closed before this call returns.
    if (this.locks.hasLeases || this.registration.hasLease) await released
    this.#rpc.close()
    this.exitRelease.stop()
  }

  [Symbol.dispose](): void {
    void this.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** These check only the types. The values are validated where they are parsed. */
export const CONNECT_VALIDATORS: Validators<Omit<ConnectOptions, 'instance'>> = {
  endpoints: { accepted: 'the client URLs of members', isValid: () => true },
  tls: {
    accepted: '{ ca, cert, key }',
    isValid: (value) => typeof value === 'object' && value !== null,
  },
  ...LOGIN_VALIDATORS,
}

/**
 * Creates a client, which connects on its first request. Throws INVALID_ARGUMENT if an endpoint or
 * `tls` is invalid, and CONFIG_INVALID if a setting of discovery is.
 * @example
 * import { connect } from 'raftbase'
 *
 * const cluster = connect({ endpoints: ['http://10.0.0.1:2379', 'http://10.0.0.2:2379'] })
 */
export function connect(options: ConnectOptions | DiscoveredOptions = {}): ConnectedCluster {
  const hasEndpoints = (options as Partial<ConnectOptions> | null)?.endpoints !== undefined
  const validators = {
    ...CONNECT_VALIDATORS,
    instance: INSTANCE,
    ...(hasEndpoints ? {} : DISCOVER_VALIDATORS),
  }
  checkOptions('connect', options, validators)
  const instance = readInstanceOption('connect', options.instance)
  const { rpc, access } =
    !hasEndpoints && hasDiscovery(options as DiscoveredOptions)
      ? locatingChannel(readDiscovery(options), accountOf('connect', options), warnProcess)
      : dialEndpoints(options as ConnectOptions)
  const cluster = new ConnectedCluster(rpc, access)
  if (instance !== undefined) cluster.registration.start(instance)
  return cluster
}

function dialEndpoints(options: ConnectOptions): { rpc: RpcClient; access: Access } {
  const { urls, access } = readConnectOptions('connect', options)
  return { rpc: dial(urls, access), access }
}

/** @internal `call` names the function in errors. */
export function readConnectOptions(
  call: string,
  options: ConnectOptions,
): { readonly urls: readonly string[]; readonly access: Access } {
  const { endpoints, tls = {} } = options
  const account = accountOf(call, options)
  const credentials = readTls(tls)
  const urls = urlsOf(endpoints, credentials)
  warnOfUnusedTls(call, tls, urls)
  return { urls, access: { credentials, account, currentEndpoints: () => urls } }
}

/** The default name of a client. */
export function processName(): string {
  return `${hostname()}/${process.pid}`
}

/**
 * Warns if `tls` is given, but every connection would be unencrypted. It does not throw, because
 * programs of 0.3.0 may pass the same options in every environment.
 */
export function warnOfUnusedTls(
  call: string,
  tls: ClientTls | undefined,
  urls: readonly string[],
): void {
  if (urls.some((url) => url.startsWith('https:'))) return
  if (Object.values(tls ?? {}).every((value) => value === undefined)) return
  warnProcess(
    'ignoredSetting',
    `${call}: tls has no effect, because all endpoints use http: change them to https, or leave tls out`,
  )
}

/** Parses the endpoints. One string may list several, as an environment variable does. */
export function urlsOf(
  endpoints: ConnectOptions['endpoints'],
  credentials: Credentials,
): readonly string[] {
  const isSecure = Object.keys(credentials).length > 0
  const given: readonly unknown[] = [endpoints].flat()
  const stray = given.find((endpoint) => typeof endpoint !== 'string')
  if (stray !== undefined || given.includes(undefined)) throw invalid(String(stray))
  const urls = (given as readonly string[])
    .flatMap((text) => splitList(unwrap(text)))
    .map((endpoint) => {
      if (endpoint.includes('@')) throw credentialsInUrl()
      const parsed = parseLeniently(endpoint, (text) => urlOf(text, isSecure))
      if (!parsed.ok) throw invalid(endpoint)
      return parsed.value
    })
  if (urls.length === 0) throw invalid('nothing')
  return [...new Set(urls)]
}

/** An endpoint without a scheme uses https if TLS credentials were given. */
function urlOf(text: string, isSecure: boolean): Parsed<string> {
  const url = URL.parse(text.includes('://') ? text : `${isSecure ? 'https' : 'http'}://${text}`)
  if (url === null || !/^https?:$/.test(url.protocol)) return { ok: false, reason: 'is not a URL' }
  return { ok: true, value: url.origin }
}

/** The error omits the URL, because the URL may contain a password. */
function credentialsInUrl(): RaftbaseError {
  const message = 'endpoints: a URL has @ in it: pass credentials in the user and password options'
  return new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'endpoints' } })
}

function invalid(given: string): RaftbaseError {
  const accepted = 'http://HOST:PORT or https://HOST:PORT'
  const message = `endpoints: ${accepted} is needed, not ${given.slice(0, GIVEN_LENGTH_MAX)}`
  return new RaftbaseError('INVALID_ARGUMENT', message, {
    details: { field: 'endpoints', accepted },
  })
}
