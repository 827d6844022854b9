// The life of one Queue, Worker, QueueEvents or FlowProducer on the store that they share: its
// unfinished calls, its blocking wait, and its entry in the list of clients. Renewing that entry also
// shows whether the cluster can be reached, which calls without a timeout would never say.

import { setMaxListeners } from 'node:events'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { codeOf } from './store/host.ts'
import type { Store } from './store/store.ts'

const CLIENT_TTL_SECONDS = 30
/** Shorter failures, such as an election, are no error. */
const OUTAGE_MS = 4000
const RENEWAL = { everyMs: 10_000, timeoutMs: 5000, afterFailureMs: 2000 }
/** BullMQ follows a failed call with the next step of its close within this time. */
const FOLLOW_UP_MS = 250

export class Connection {
  readonly store: Store
  readonly id: string
  /** Takes the failures that reject no call. */
  onError: (error: Error) => void = () => undefined
  closing: Promise<void> | undefined
  /** Resolves once the cluster is open, and after `announce` only once the queues can be read. */
  ready: Promise<unknown>
  readonly #closed = new AbortController()
  readonly #answered = Promise.withResolvers<void>()
  readonly #unfinished = new Set<Promise<unknown>>()
  #blocking = newController()
  #listing: Promise<void> | undefined
  #timedOut: { readonly error: RaftbaseError; readonly atMs: number } | undefined

  constructor(store: Store) {
    this.store = store
    this.id = store.host.newId()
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
    if (this.blocking.aborted && this.closing === undefined) this.#blocking = newController()
  }

  /** Runs a call that `close` waits for. Later calls work too, as on a shared Redis connection. */
  async track<T>(call: () => Promise<T>): Promise<T> {
    if (this.#hasGivenUp) throw outage(this.#timedOut!.error)
    const result = call()
    this.#unfinished.add(result)
    try {
      const value = await result
      this.#answered.resolve()
      return value
    } catch (error) {
      if (codeOf(error) === 'TIMEOUT' || codeOf(error) === 'OUTCOME_UNKNOWN')
        this.#timedOut = {
          error: error as RaftbaseError,
          atMs: this.store.host.clock.monotonicMs(),
        }
      throw error
    } finally {
      this.#unfinished.delete(result)
    }
  }

  /** Lists the connection under this name until it closes. */
  announce(name: string): void {
    if (this.#listing !== undefined) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#listing = this.#keepListed(name, resolve).finally(resolve)
    const read = this.store.query(() => undefined, {
      lane: this,
      timeoutStartsAt: this.#closed.signal,
    })
    // BullMQ awaits readiness before it completes a job, so a worker that has one must be ready.
    const reached = Promise.race([read, this.#answered.promise])
    this.ready = Promise.all([this.ready, promise, reached])
    this.ready.catch(() => undefined)
  }

  close(isForced: boolean): Promise<void> {
    this.closing ??= this.#close(isForced || this.#hasGivenUp)
    return this.closing
  }

  /** True if a closing worker's call has just timed out. Its next steps would each wait as long. */
  get #hasGivenUp(): boolean {
    if (this.#timedOut === undefined || !this.blocking.aborted) return false
    return this.store.host.clock.monotonicMs() - this.#timedOut.atMs < FOLLOW_UP_MS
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
    const { id } = this
    const key = host.layout.clients + id
    const report = (error: unknown): void => {
      if (codeOf(error) !== 'NO_SPACE') host.report('list a worker', error)
    }
    let failingSinceMs = Infinity
    while (!signal.aborted && !host.handle.isClosing) {
      let delayMs = RENEWAL.everyMs
      const sinceMs = Math.min(failingSinceMs, host.clock.monotonicMs())
      failingSinceMs = Infinity
      await host.handle
        .whenOpen(RENEWAL.timeoutMs, async ({ kv }, call) => {
          const options = { ttlSeconds: CLIENT_TTL_SECONDS, ...host.call, ...call }
          if ((await kv.touch(key, options)) === undefined)
            await kv.put(key, `id=${id} name=${name}`, options)
        })
        .catch((error: unknown) => {
          if (!host.isTransient(error)) return report(error)
          delayMs = RENEWAL.afterFailureMs
          failingSinceMs = sinceMs
          const isOutage = host.clock.monotonicMs() - sinceMs >= OUTAGE_MS
          if (isOutage && !signal.aborted) this.onError(outage(error as RaftbaseError))
        })
      onListed()
      await host.pause(delayMs, signal)
    }
    await host.handle
      .whenOpen(host.timeoutMs, ({ kv }, call) => kv.delete(key, { ...host.call, ...call }))
      .catch(report)
  }
}

/** Each of a worker's jobs may listen while it waits for space. */
function newController(): AbortController {
  const controller = new AbortController()
  setMaxListeners(0, controller.signal)
  return controller
}

function outage(cause: RaftbaseError): RaftbaseError {
  const message = `the queue cannot reach its cluster, and continues once a majority of the members is up and connected: ${cause.message}`
  return new RaftbaseError('TIMEOUT', message, { cause })
}
