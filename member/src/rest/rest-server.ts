// The HTTP server below the REST API: its timeouts, the addresses that it listens at, and its end. app.ts answers the requests.

import { lookup } from 'node:dns'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import { type AddressInfo, createServer as createListener, type Server as Listener } from 'node:net'
import type { RestLimits } from './limits.ts'

interface Address {
  readonly host: string
  readonly port: number
  readonly backlog?: number
}

interface Hooks {
  /** Called once, before the server listens. */
  readonly prepare: () => Promise<void>
  /** Called once, when `close` begins. */
  readonly onClosing: (closed: Promise<unknown>) => void
}

/** What `node:http` gives the sockets that it accepts itself. */
const SOCKET_OPTIONS = { allowHalfOpen: true, noDelay: true, keepAlive: true }

export class RestServer {
  readonly server: Server
  /** At the other addresses of `localhost`. They hand their connections to `server`, so TLS and all checks hold there too. */
  readonly #others: Listener[] = []
  readonly #hooks: Hooks
  #prepared: Promise<void> | undefined
  #closed: Promise<unknown> | undefined

  constructor(limits: RestLimits, hooks: Hooks) {
    this.#hooks = hooks
    this.server = createServer({
      maxHeaderSize: limits.headerBytesMax,
      headersTimeout: Math.min(limits.headersTimeoutMs, limits.requestTimeoutMs),
      requestTimeout: limits.requestTimeoutMs,
      connectionsCheckingInterval: limits.timeoutCheckMs,
      keepAlive: true,
      // Ours is a problem document.
      requireHostHeader: false,
    })
    this.server.keepAliveTimeout = limits.keepAliveTimeoutMs
    this.server.maxConnections = limits.connectionsMax
    this.server.setTimeout(limits.idleTimeoutMs)
  }

  /** Resolves once `server` can take requests. */
  ready(): Promise<void> {
    return (this.#prepared ??= this.#hooks.prepare())
  }

  /** Rejects with the error of the system. */
  async listen(address: Address): Promise<void> {
    await this.ready()
    await once(this.server.listen(address), 'listening')
    if (address.host === 'localhost') await this.#listenAtOthers(address)
  }

  /** Resolves when the last connection has ended. */
  async close(): Promise<void> {
    if (this.#closed === undefined) {
      const { promise, resolve } = Promise.withResolvers<unknown>()
      this.#closed = promise
      this.#hooks.onClosing(promise)
      const listeners = [this.server, ...this.#others].filter(({ listening }) => listening)
      resolve(Promise.all(listeners.map((one) => new Promise((closed) => one.close(closed)))))
    }
    await this.#closed
  }

  /** A client of `localhost` may come over IPv4 or IPv6. A family that this machine lacks is left out. */
  async #listenAtOthers(address: Address): Promise<void> {
    const { server } = this
    const { address: taken, port } = server.address() as AddressInfo
    for (const host of await addressesOf(address.host)) {
      if (host === taken) continue
      const other = createListener(SOCKET_OPTIONS, (socket) => server.emit('connection', socket))
      other.maxConnections = server.maxConnections
      other.on('drop', () => server.emit('drop'))
      const isOpen = await once(other.listen({ ...address, host, port }), 'listening').then(
        () => true,
        () => false,
      )
      if (!isOpen) continue
      other.on('error', (error) => server.emit('error', error))
      this.#others.push(other)
    }
  }
}

/** None if the name cannot be resolved a second time. */
function addressesOf(host: string): Promise<readonly string[]> {
  return new Promise((resolve) => {
    lookup(host, { all: true }, (error, found) => {
      resolve(error === null ? found.map(({ address }) => address) : [])
    })
  })
}
