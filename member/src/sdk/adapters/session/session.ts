// The entry point of `raftbase/session`: a store for express-session and @fastify/session. It never
// emits `disconnect`, because express-session would then serve requests without their sessions.

import { EventEmitter } from 'node:events'
import { systemClock } from '../../../../../lib/clock.ts'
import { TTL } from '../../expiry.ts'
import type { Kinds } from '../../options.ts'
import {
  ADAPTER_KINDS,
  type AdapterOptions,
  checkAdapterArguments,
  type ClusterSource,
} from '../adapter-options.ts'
import { CircuitBreaker, isOutage } from '../circuit-breaker.ts'
import { loadExpressSession } from '../optional-peers.ts'
import { checkVersion } from '../versions.ts'
import { SessionKeys, type SessionWrite } from './session-keys.ts'
import {
  generationOf,
  maxAgeMsOf,
  remainingMsOf,
  type StoredSession,
  toStored,
  ttlSecondsOf,
} from './session-value.ts'

export type { StoredSession } from './session-value.ts'

export interface SessionStoreOptions extends AdapterOptions {
  /** A session whose cookie has no expiry ends after this idle time. The default is one day. */
  readonly ttlSeconds?: number | undefined
}

export type SessionCallback<Result = void> = (error: Error | null, result?: Result) => void

/** The methods of express-session's base class that build its own Session and Cookie objects. */
interface ExpressStore {
  regenerate(request: object, callback: SessionCallback): void
  load(id: string, callback: SessionCallback<never>): void
  createSession(request: object, session: object): object
}

const KINDS: Kinds<SessionStoreOptions> = { ...ADAPTER_KINDS, ttlSeconds: TTL }
const TTL_SECONDS = 24 * 60 * 60

/** Keeps sessions in the cluster, under the prefix `session/` by default. */
export class SessionStore extends EventEmitter {
  readonly #prefix: string
  readonly #ttlSeconds: number
  readonly #breaker: CircuitBreaker
  /** The ID under which express-session loaded or saved each of its Session objects. */
  readonly #storedIds = new WeakMap<object, unknown>()
  #expressStore: ExpressStore | undefined

  constructor(cluster: ClusterSource, options: SessionStoreOptions = {}) {
    super()
    checkAdapterArguments('SessionStore', cluster, options, KINDS)
    checkVersion('SessionStore', ['express-session', '@fastify/session'], options)
    const { prefix = 'session/', ttlSeconds = TTL_SECONDS, timeoutMs, logger } = options
    this.#prefix = prefix
    this.#ttlSeconds = ttlSeconds
    const report = { adapter: 'raftbase/session', consequence: 'requests with a session fail' }
    this.#breaker = new CircuitBreaker(cluster, { prefix, timeoutMs, logger, ...report })
  }

  /** Calls back with null if the session does not exist or has expired. */
  get<Session = StoredSession>(id: string, callback: SessionCallback<Session | null>): void {
    this.#answer(callback, (keys) => keys.get(id) as Promise<Session | null>)
  }

  /**
   * Creates or replaces a session. If express-session loaded or saved the session and it has since
   * been destroyed, it stays destroyed, so that a slow request cannot undo a logout.
   */
  set(id: string, session: object, callback?: SessionCallback): void {
    this.#answer(callback, async (keys) => {
      if (this.#storedIds.get(session) === id) {
        await keys.replace(id, this.#renewed(session))
        return
      }
      await keys.upsert(id, this.#untilExpiry(session))
      // Only express-session's objects have `req`. Others may be used to create a session again.
      if ('req' in session) this.#storedIds.set(session, id)
    })
  }

  /** Replaces a session of @fastify/session. Fails with ENOENT if it was destroyed or regenerated. */
  compareAndSet(id: string, generation: string, session: object, callback: SessionCallback): void {
    this.#answer(callback, async (keys) => {
      const accepts = (stored: StoredSession): boolean => generationOf(stored, id) === generation
      if (await keys.replace(id, this.#untilExpiry(session), accepts)) return
      const error = new Error('the session has expired, or was destroyed or regenerated')
      throw Object.assign(error, { code: 'ENOENT' })
    })
  }

  /** Restarts the idle time of a session that exists, without writing its value. */
  touch(id: string, session: object, callback?: SessionCallback): void {
    this.#answer(callback, (keys) => keys.touch(id, this.#renewed(session).ttlSeconds))
  }

  destroy(id: string, callback?: SessionCallback): void {
    this.#answer(callback, (keys) => keys.delete(id))
  }

  /** Calls back with an array of all sessions, each with its `id`. */
  all<Session = StoredSession>(callback: SessionCallback<Session[]>): void {
    this.#answer(callback, (keys) => keys.list() as Promise<Session[]>)
  }

  length(callback: SessionCallback<number>): void {
    this.#answer(callback, (keys) => keys.count())
  }

  /** Deletes every key with the store's prefix. */
  clear(callback?: SessionCallback): void {
    this.#answer(callback, (keys) => keys.clear())
  }

  /** This method and the next two are those of express-session's `Store`, and need that package. */
  regenerate(request: object, callback: SessionCallback): void {
    this.#express.regenerate.call(this, request, callback)
  }

  load<Session = StoredSession>(id: string, callback: SessionCallback<Session>): void {
    this.#express.load.call(this, id, callback)
  }

  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the type is express-session's
  createSession<Session = StoredSession>(request: object, session: object): Session {
    const created = this.#express.createSession.call(this, request, session)
    this.#storedIds.set(created, Reflect.get(created, 'id'))
    return created as Session
  }

  /** The package is loaded on first use, because a Fastify application does not have it. */
  get #express(): ExpressStore {
    this.#expressStore ??= (
      loadExpressSession() as { Store: { prototype: ExpressStore } }
    ).Store.prototype
    return this.#expressStore
  }

  #untilExpiry(given: object): SessionWrite {
    const session = toStored(given)
    const remainingMs = remainingMsOf(session, systemClock.wallMs())
    return { session, ttlSeconds: ttlSecondsOf(remainingMs ?? 1000 * this.#ttlSeconds) }
  }

  /**
   * express-session renews the cookie when the response begins, and the session when it ends. After
   * a long stream, the cookie's date would therefore end a session that is still in use.
   */
  #renewed(given: object): SessionWrite {
    const write = this.#untilExpiry(given)
    const maxAgeMs = maxAgeMsOf(write.session)
    return maxAgeMs === undefined ? write : { ...write, ttlSeconds: ttlSecondsOf(maxAgeMs) }
  }

  /** Without a callback, a failure is not lost, because the circuit breaker reports it. */
  #answer<Result>(
    callback: SessionCallback<Result> | undefined,
    operation: (keys: SessionKeys) => Promise<Result>,
  ): void {
    const respond = async (): Promise<void> => {
      let result: Result
      try {
        result = await this.#breaker.run((options) =>
          operation(new SessionKeys(this.#breaker.handle.cluster.kv, this.#prefix, options)),
        )
      } catch (error) {
        return callback?.(withStatus(error as Error))
      }
      callback?.(null, result)
    }
    void respond()
  }
}

/** The default error handlers of Express and Fastify respond with an error's `statusCode`. */
function withStatus(error: Error): Error {
  return isOutage(error) ? Object.assign(error, { statusCode: 503 }) : error
}
