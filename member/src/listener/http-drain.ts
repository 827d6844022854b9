// Moves HTTP/1.1 clients away from this thread's servers without failing a request. A Kubernetes
// Service routes only new connections, so a client with a keep-alive connection would otherwise stay.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server, ServerResponse } from 'node:http'
import type { TimerHandle, Timers } from '../../../lib/clock.ts'

const REQUEST_START = 'http.server.request.start'
const TICK_MS = 1000
/** Busy clients have left by then, so closing the other connections rarely races with a request. */
const TICKS_BEFORE_CLOSING = 2

export class HttpDrain {
  readonly #timers: Timers
  readonly #onTick: () => void
  readonly #servers = new Set<Server>()
  #openRequests = 0
  #timer: TimerHandle | undefined

  /** `onTick` is called every second of a drain. */
  constructor(timers: Timers, onTick: () => void) {
    this.#timers = timers
    this.#onTick = onTick
    subscribe(REQUEST_START, this.#onRequest)
  }

  /** The number of unfinished responses. It is undefined except during a drain. */
  get openRequests(): number | undefined {
    return this.#timer === undefined ? undefined : this.#openRequests
  }

  /** Starts or ends the drain. The servers keep accepting connections and requests either way. */
  set({ isDraining }: { readonly isDraining: boolean }): void {
    if (!isDraining) {
      this.#timer?.cancel()
      this.#timer = undefined
      return
    }
    let ticks = 0
    this.#timer ??= this.#timers.every(TICK_MS, () => {
      if (++ticks >= TICKS_BEFORE_CLOSING) {
        for (const server of this.#servers) server.closeIdleConnections?.()
      }
      this.#onTick()
    })
  }

  close(): void {
    this.set({ isDraining: false })
    unsubscribe(REQUEST_START, this.#onRequest)
  }

  readonly #onRequest = (message: unknown): void => {
    const { server, response } = message as { server: Server; response: ServerResponse }
    if (!this.#servers.has(server)) {
      this.#servers.add(server)
      server.once('close', () => this.#servers.delete(server))
    }
    this.#openRequests++
    response.on('close', this.#onResponseClosed)
    if (this.#timer !== undefined) response.setHeader('connection', 'close')
  }

  readonly #onResponseClosed = (): void => {
    this.#openRequests--
  }
}
