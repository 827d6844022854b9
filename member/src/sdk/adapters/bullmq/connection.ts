// The life of one Queue, Worker, QueueEvents or FlowProducer on the store that they share: its
// unfinished calls, its blocking wait, and its entry in the list of clients.

import { randomId } from '../../../../../lib/prng.ts'
import { codeOf, pause } from './store/host.ts'
import type { Store } from './store/store.ts'

const CLIENT_TTL_SECONDS = 30
const CLIENT_RENEWAL_MS = 10_000

export class Connection {
  readonly store: Store
  closing: Promise<void> | undefined
  /** Resolves once the connection's name is listed, or could not be. */
  ready: Promise<unknown>
  readonly #closed = new AbortController()
  readonly #unfinished = new Set<Promise<unknown>>()
  #blocking = new AbortController()
  #listing: Promise<void> | undefined

  constructor(store: Store) {
    this.store = store
    store.retain()
    this.ready = new Promise<void>((resolve, reject) => {
      store.host.handle.onSettled((failure) =>
        failure === undefined ? resolve() : reject(failure),
      )
    })
    // Every call reports this failure too.
    this.ready.catch(() => undefined)
  }

  /** Aborts when a worker begins to pause or close. */
  get blocking(): AbortSignal {
    return this.#blocking.signal
  }

  interrupt(): void {
    this.#blocking.abort()
  }

  resume(): void {
    if (this.blocking.aborted && this.closing === undefined) this.#blocking = new AbortController()
  }

  /** Runs a call that `close` waits for. Later calls work too, as on a shared Redis connection. */
  async track<T>(call: () => Promise<T>): Promise<T> {
    const result = call()
    this.#unfinished.add(result)
    try {
      return await result
    } finally {
      this.#unfinished.delete(result)
    }
  }

  /** Lists the connection under this name until it closes. */
  announce(name: string): void {
    if (this.#listing !== undefined) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#listing = this.#keepListed(name, resolve).finally(resolve)
    this.ready = Promise.all([this.ready, promise])
    this.ready.catch(() => undefined)
  }

  close(isForced: boolean): Promise<void> {
    this.closing ??= this.#close(isForced)
    return this.closing
  }

  async #close(isForced: boolean): Promise<void> {
    this.interrupt()
    this.#closed.abort()
    if (!isForced) await Promise.allSettled([...this.#unfinished, Promise.resolve(this.#listing)])
    await this.store.release()
  }

  async #keepListed(name: string, onListed: () => void): Promise<void> {
    const { host } = this.store
    const { signal } = this.#closed
    const id = randomId()
    const key = host.layout.clients + id
    const report = (error: unknown): void => {
      if (codeOf(error) !== 'NO_SPACE') host.report('list a worker', error)
    }
    while (!signal.aborted && !host.handle.isClosing) {
      await host.handle
        .whenOpen(host.timeoutMs, async ({ kv }, call) => {
          const options = { ttlSeconds: CLIENT_TTL_SECONDS, ...call }
          if ((await kv.touch(key, options)) === undefined)
            await kv.put(key, `id=${id} name=${name}`, options)
        })
        .catch(report)
      onListed()
      await pause(CLIENT_RENEWAL_MS, signal)
    }
    await host.handle.whenOpen(host.timeoutMs, ({ kv }, call) => kv.delete(key, call)).catch(report)
  }
}
