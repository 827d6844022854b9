// Carries a program's calls to the voters that discovery has found. While it knows of none, a call
// fails as unsent, so that it is retried until its timeout and then names the cause.

import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { systemPrng } from '../../../../lib/prng.ts'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../client/rpc-client.ts'
import type { Channel, Listener, Reply, SendOptions, StreamingCall } from '../../client/channel.ts'
import type { Access } from '../../client/dial.ts'
import { Http2Channel } from '../../client/http2-channel.ts'
import { type Account, withLogin } from '../../client/login.ts'
import { GUESSABLE_SECRET } from '../../server/discovery/guessable-secret.ts'
import { HttpsDiscovery } from '../../server/discovery/network.ts'
import type { Warn } from '../../server/discovery/problems.ts'
import { Locator, type Route } from '../../server/discovery/route.ts'
import { ANY_HOST, type InstanceTls } from '../../server/discovery/secret.ts'
import { type Status, status } from '../../net/grpc/status.ts'
import type { Discovery } from './options.ts'

/** Every number of voters divides this, so programs spread evenly. */
const FIRST_ENDPOINT_RANGE = 840

/** Starts to report routes, and returns a function that stops. */
type RouteSource = (onRoute: (route: Route) => void) => () => void

export class RoutedChannel implements Channel {
  readonly access: Access
  readonly rpc: RpcClient
  readonly #served = Promise.withResolvers<void>()
  /** Resolves when the program may begin. */
  readonly served = this.#served.promise
  readonly #inner: Http2Channel
  readonly #source: RouteSource | undefined
  #stopSource: (() => void) | undefined
  #route: Route = { endpoints: [], isServed: false, isOpen: false, problem: undefined }

  /** `source` starts with the first call, or with `start`. */
  constructor(tls: InstanceTls, account: Account | undefined, source?: RouteSource) {
    const credentials = { ...tls, ...ANY_HOST }
    const first = systemPrng().next(FIRST_ENDPOINT_RANGE)
    this.#inner = new Http2Channel({ endpoints: [], credentials, timers: systemTimers, first })
    this.#source = source
    this.access = { credentials, account }
    this.rpc = new RpcClient(withLogin(this, account, SYSTEM_DEPENDENCIES), SYSTEM_DEPENDENCIES)
  }

  get isClosed(): boolean {
    return this.#inner.isClosed
  }

  get connectionId(): number {
    return this.#inner.connectionId
  }

  get isLeaderless(): boolean {
    return !this.#route.isServed
  }

  start(): void {
    if (!this.isClosed) this.#stopSource ??= this.#source?.((route) => this.follow(route))
  }

  follow(route: Route): void {
    this.#route = route
    if (route.endpoints.length > 0) this.#inner.redirect({ endpoints: route.endpoints })
    if (route.isOpen) this.#served.resolve()
  }

  call(path: string, request: Uint8Array, options: SendOptions): Promise<Reply> {
    const refusal = this.#refusal()
    if (refusal === undefined) return this.#inner.call(path, request, options)
    return Promise.resolve({ status: refusal, isUnsent: true })
  }

  listen(path: string, request: Uint8Array, listener: Listener, token?: string): StreamingCall {
    const refusal = this.#refusal()
    if (refusal === undefined) return this.#inner.listen(path, request, listener, token)
    const ending = systemTimers.after(0, () => listener.ended(refusal))
    return { flow: () => undefined, cancel: () => ending.cancel() }
  }

  close(): void {
    this.#inner.close()
    this.#stopSource?.()
  }

  #refusal(): Status | undefined {
    if (this.#route.endpoints.length > 0 || this.isClosed) return undefined
    this.start()
    return status('unavailable', this.#route.problem ?? 'discovery has found no voter')
  }
}

/** Returns the channel of a program that only looks for the voters, and never becomes one. */
export function locatingChannel(
  { names, tls, hasGuessableSecret }: Discovery,
  account: Account | undefined,
  warn: Warn,
): RoutedChannel {
  if (hasGuessableSecret) warn('guessableSecret', GUESSABLE_SECRET)
  return new RoutedChannel(tls, account, (onRoute) => {
    const network = new HttpsDiscovery(tls)
    const times = { clock: systemClock, timers: systemTimers }
    const locator = new Locator({ names, network, warn, onRoute, ...times })
    return () => {
      locator.stop()
      network.close()
    }
  })
}
