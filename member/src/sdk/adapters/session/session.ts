// The entry point of `raftbase/session`: a store for express-session and @fastify/session. It never
// emits `disconnect`, because express-session would then serve requests without their sessions.

import { EventEmitter } from 'node:events'
import { systemClock } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { CallOptions } from '../../../client/channel.ts'
import { TTL } from '../../expiry.ts'
import { checkArgument, FLAG, type Validator, type Validators } from '../../options.ts'
import {
  ADAPTER_TIMEOUT_MS,
  ADAPTER_VALIDATORS,
  type AdapterOptions,
  checkAdapterArguments,
  type ClusterSource,
} from '../adapter-options.ts'
import { CircuitBreaker, isOutage } from '../circuit-breaker.ts'
import { type Access, ALL_KEYS } from '../operation-order.ts'
import { loadExpressSession } from '../optional-peers.ts'
import { checkVersion } from '../versions.ts'
import { HeldResponses } from './held-responses.ts'
import { isCloseEnough, type Lifetime, lifetimeOf } from './lifetime.ts'
import { MergedSaves, type Save } from './merged-saves.ts'
import { type SeenDeadline, SessionKeys, type SessionWrite } from './session-keys.ts'
import { type RoomClaim, SessionRoom } from './session-room.ts'
import {
  generationOf,
  maxAgeMsOf,
  remainingMsOf,
  type StoredSession,
  sessionText,
} from './session-value.ts'

export type { StoredSession } from './session-value.ts'

export interface SessionStoreOptions extends AdapterOptions {
  /**
   * A session whose cookie has no expiry ends after this idle time. The default is one day. A
   * function instead returns the seconds that any session has left, whatever its `maxAge`.
   */
  readonly ttlSeconds?: number | ((session: StoredSession) => number) | undefined
  /** With true, only a save renews a session. */
  readonly disableTouch?: boolean | undefined
}

export type SessionCallback<Result = void> = (error: Error | null, result?: Result) => void

/** The methods of express-session's base class that build its own Session and Cookie objects. */
interface ExpressStore {
  regenerate(request: object, callback: SessionCallback): void
  load(id: string, callback: SessionCallback<never>): void
  createSession(request: object, session: object): object
}

const VALIDATORS: Validators<SessionStoreOptions> = {
  ...ADAPTER_VALIDATORS,
  ttlSeconds: {
    accepted: `${TTL.accepted}, or a function of the session`,
    isValid: (value) => typeof value === 'function' || TTL.isValid(value),
  },
  disableTouch: FLAG,
}
const RETURNED_SECONDS: Validator = {
  accepted: 'a function that returns a number of seconds for every session',
  isValid: (value) => typeof value === 'number' && !Number.isNaN(value),
}
const TTL_SECONDS = 24 * 60 * 60
/** After this time, a request reads the deadline again, because another may have shortened it. */
const SEEN_MS_MAX = 1000
/** A delete has a second step only if its outcome is unknown. */
const DELETING = { hasSteps: true, isPerRequest: true } as const

/**
 * Keeps sessions in the cluster, under the prefix `session/` by default. Without a callback, a
 * method returns a promise. Without a majority, a request that needs its session fails with status
 * 503.
 * @example
 * import session from 'express-session'
 * import { SessionStore } from 'raftbase/session'
 *
 * const sessions = new SessionStore(cluster)
 * const secret = process.env.SESSION_SECRET!
 * app.use(session({ store: sessions, secret, resave: false, saveUninitialized: false }))
 */
export class SessionStore extends EventEmitter {
  readonly #prefix: string
  readonly #ttlSeconds: NonNullable<SessionStoreOptions['ttlSeconds']>
  readonly #isTouchEnabled: boolean
  readonly #breaker: CircuitBreaker
  readonly #saves: MergedSaves
  readonly #room: SessionRoom
  /** The ID under which express-session loaded or saved each of its Session objects. */
  readonly #storedIds = new WeakMap<object, unknown>()
  /** The deadline that each session had when it was read, until it is written. */
  readonly #seen = new WeakMap<object, SeenDeadline | undefined>()
  /** How the new session of each request that has regenerated a stored one gets its room. */
  readonly #claims = new WeakMap<object, RoomClaim>()
  /** This is set only while `regenerate` calls `destroy`, which does not get the request. */
  #regenerating: object | undefined
  readonly #responses = new HeldResponses()
  #expressStore: ExpressStore | undefined

  constructor(cluster: ClusterSource, options: SessionStoreOptions = {}) {
    super()
    checkAdapterArguments('SessionStore', cluster, options, VALIDATORS)
    checkVersion('SessionStore', ['express-session', '@fastify/session'], options)
    const { prefix = 'session/', ttlSeconds = TTL_SECONDS, timeoutMs, logger } = options
    this.#prefix = prefix
    this.#ttlSeconds = ttlSeconds
    this.#isTouchEnabled = options.disableTouch !== true
    const report = { adapter: 'raftbase/session', consequence: 'requests with a session fail' }
    this.#breaker = new CircuitBreaker(cluster, { prefix, timeoutMs, logger, ...report })
    this.#room = new SessionRoom(this.#breaker.handle.times.clock)
    this.#saves = new MergedSaves(
      this.#breaker.handle.times.running.clock,
      timeoutMs ?? ADAPTER_TIMEOUT_MS,
    )
  }

  /**
   * The result is null if the session does not exist or has expired.
   * @example
   * const session = await sessions.get(request.sessionID)
   */
  get<Session = StoredSession>(id: string): Promise<Session | null>
  get<Session = StoredSession>(id: string, callback: SessionCallback<Session | null>): void
  get(id: string, callback?: SessionCallback<StoredSession | null>): unknown {
    const earlierText = this.#saves.noteRead(id)
    const read = this.#run({ key: id, hasSteps: false }, async (keys) => {
      const found = await keys.get(id, earlierText)
      if (found !== undefined) this.#seen.set(found.session, found.seen)
      return found?.session ?? null
    })
    return answer(read, callback)
  }

  /**
   * Creates or replaces a session. If express-session loaded or saved the session and it has since
   * been destroyed, it stays destroyed, so that a slow request cannot undo a logout. In a new
   * cluster, it fails with LEVEL_UNSUPPORTED until each member has started.
   * @example
   * await sessions.set(request.sessionID, request.session)
   */
  set(id: string, session: object): Promise<void>
  set(id: string, session: object, callback?: SessionCallback): void
  set(id: string, session: object, callback?: SessionCallback): unknown {
    return answer(this.#set(id, session), callback)
  }

  /**
   * Replaces a session for `@fastify/session`, which passes the generation that it has loaded.
   * Fails with ENOENT if the session was destroyed or regenerated.
   * @example
   * function save(id: string, generation: string, session: object) {
   *   sessions.compareAndSet(id, generation, session, (error) => console.log(error ?? 'saved'))
   * }
   */
  compareAndSet(id: string, generation: string, session: object, callback: SessionCallback): void
  compareAndSet(
    id: string,
    generation: string,
    session: object,
    callback?: SessionCallback,
  ): unknown {
    return answer(this.#compareAndSet(id, generation, session), callback)
  }

  /**
   * Restarts the idle time of a session that exists, without writing its value.
   * @example
   * await sessions.touch(request.sessionID, request.session)
   */
  touch(id: string, session: object): Promise<void>
  touch(id: string, session: object, callback?: SessionCallback): void
  touch(id: string, session: object, callback?: SessionCallback): unknown {
    return answer(this.#touch(id, session), callback)
  }

  /**
   * Deletes a session, which logs its user out on every instance.
   * @example
   * await sessions.destroy(request.sessionID)
   */
  destroy(id: string): Promise<void>
  destroy(id: string, callback?: SessionCallback): void
  destroy(id: string, callback?: SessionCallback): unknown {
    this.#saves.seal(id)
    const request = this.#regenerating
    const deleted = this.#run({ key: id, ...DELETING }, async (keys) => {
      const hasDeleted = await keys.delete(id)
      if (request !== undefined && hasDeleted) this.#claims.set(request, 'inherited')
    })
    this.#responses.holdAllOf(id, deleted)
    return answer(deleted, callback)
  }

  /**
   * The result is an array of all sessions, each with its `id`.
   * @example
   * for (const { id, user } of await sessions.all<{ id: string; user?: string }>()) {
   *   if (user === 'ada') await sessions.destroy(id)
   * }
   */
  all<Session = StoredSession>(): Promise<Session[]>
  all<Session = StoredSession>(callback: SessionCallback<Session[]>): void
  all(callback?: SessionCallback<StoredSession[]>): unknown {
    this.#saves.sealAll()
    const sessions = this.#breaker.listInOrder(
      (call, only) => this.#keysFor(call).list(only),
      ({ id }) => id,
    )
    return answer(sessions, callback)
  }

  /**
   * Lists the IDs, for which it reads every session.
   * @example
   * const ids = await sessions.ids()
   */
  ids(): Promise<string[]>
  ids(callback: SessionCallback<string[]>): void
  ids(callback?: SessionCallback<string[]>): unknown {
    return answer(this.#ids(), callback)
  }

  /**
   * Counts the sessions, for which it reads all of them.
   * @example
   * const count = await sessions.length()
   */
  length(): Promise<number>
  length(callback: SessionCallback<number>): void
  length(callback?: SessionCallback<number>): unknown {
    const count = this.#ids().then(({ length }) => length)
    return answer(count, callback)
  }

  /**
   * Deletes every key with the store's prefix.
   * @example
   * await sessions.clear()
   */
  clear(): Promise<void>
  clear(callback?: SessionCallback): void
  clear(callback?: SessionCallback): unknown {
    this.#saves.sealAll()
    const cleared = this.#run({ key: ALL_KEYS, hasSteps: true }, (keys) => keys.clear())
    return answer(cleared, callback)
  }

  /**
   * Replaces the request's session with a new one. It needs express-session.
   * @example
   * sessions.regenerate(request, (error) => console.log(error ?? 'the session is new'))
   */
  regenerate(request: object, callback: SessionCallback): void {
    const isStored = this.#storedIds.has(Reflect.get(request, 'session'))
    if (isStored) this.#claims.set(request, 'replacement')
    this.#regenerating = request
    try {
      this.#express.regenerate.call(this, request, callback)
    } finally {
      this.#regenerating = undefined
    }
  }

  /**
   * Reads a session as a `Session` object. It needs express-session.
   * @example
   * sessions.load(request.sessionID, (error, session) => console.log(error ?? session?.cookie))
   */
  load<Session = StoredSession>(id: string, callback: SessionCallback<Session>): void {
    this.#express.load.call(this, id, callback)
  }

  /**
   * Sets `request.session` from a stored session. It needs express-session.
   * @example
   * const stored = await sessions.get(request.sessionID)
   * if (stored !== null) sessions.createSession(request, stored)
   */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the type is express-session's
  createSession<Session = StoredSession>(request: object, session: object): Session {
    const willTouch = endsWithTouch(request)
    const created = this.#express.createSession.call(this, request, session)
    const id: unknown = Reflect.get(created, 'id')
    this.#storedIds.set(created, id)
    this.#seen.set(created, this.#seen.get(session))
    this.#responses.track(request, id)
    if (willTouch) this.#renewEarly(String(id), created)
    return created as Session
  }

  /** The package is loaded on first use, because a Fastify application does not have it. */
  get #express(): ExpressStore {
    this.#expressStore ??= (
      loadExpressSession() as { Store: { prototype: ExpressStore } }
    ).Store.prototype
    return this.#expressStore
  }

  async #set(id: string, session: object): Promise<void> {
    // Only express-session's objects have `req`. Others may be used to create a session again.
    const request = (session as { readonly req?: unknown } | null)?.req
    const isStored = (): boolean => this.#storedIds.get(session) === id
    const write = this.#writeOf(session, { restarts: isStored(), mayRoll: request !== undefined })
    // With `resave`, every request saves the session that it has loaded.
    const isPerRequest = this.#seen.delete(session) && isStored()
    // Whether a request's new session must exist depends on the outcome of its earlier saves.
    const unstored = request === undefined ? 'always' : undefined
    const condition = isStored() ? 'exists' : unstored
    const saved = this.#save(id, { write, condition, isPerRequest }, async (keys, last) => {
      if (condition === 'exists' || isStored()) return keys.replace(id, last)
      await keys.upsert(id, last, this.#room, this.#claims.get(request as object) ?? 'new')
      // A save without time to live stores nothing, so a later one may still create the session.
      if (request !== undefined && write.ttlSeconds > 0) this.#storedIds.set(session, id)
      return true
    })
    const socket = this.#responses.track(request, id)
    if (socket !== undefined) this.#responses.hold(socket, saved)
    await saved
  }

  async #compareAndSet(id: string, generation: string, session: object): Promise<void> {
    const write = this.#writeOf(session, { restarts: false, mayRoll: true })
    const accepts = (stored: StoredSession): boolean => generationOf(stored, id) === generation
    const condition = accepts(write.session) ? `generation ${generation}` : undefined
    const save = { write, condition, isPerRequest: true }
    if (await this.#save(id, save, (keys, last) => keys.replace(id, last, accepts))) return
    const error = new Error('the session has expired, or was destroyed or regenerated')
    throw Object.assign(error, { code: 'ENOENT' })
  }

  async #touch(id: string, session: object): Promise<void> {
    if (!this.#isTouchEnabled) return
    const write = this.#writeOf(session, { restarts: true, mayRoll: true })
    const seen = this.#seen.get(session)
    if (seen !== undefined && this.#storedIds.get(session) === id) {
      const ageMs = this.#breaker.handle.times.clock.monotonicMs() - seen.atMs
      if (ageMs < SEEN_MS_MAX && isCloseEnough(seen.leftMs - ageMs, write)) return
    }
    this.#seen.delete(session)
    await this.#renew(id, write)
  }

  /** Renews a session past half of its lifetime, which might otherwise end during its request. */
  #renewEarly(id: string, session: object): void {
    const seen = this.#seen.get(session)
    // An application may also turn renewals off by replacing `touch`.
    const isRolling = this.#isTouchEnabled && this.touch === SessionStore.prototype.touch
    if (seen === undefined || !isRolling || typeof this.#ttlSeconds === 'function') return
    const neededMs = maxAgeMsOf(session as StoredSession) ?? 1000 * this.#ttlSeconds
    if (seen.leftMs >= neededMs / 2) return
    this.#seen.set(session, undefined)
    const lifetime = lifetimeOf(neededMs, { hasMargin: true })
    // The circuit breaker reports a failure, and the end of the request tries again.
    this.#renew(id, lifetime).catch(() => undefined)
  }

  /**
   * Copies the session, which the application may change while the write waits. With `restarts`,
   * the cookie's `maxAge` counts from now. express-session renews the cookie when the response
   * begins, so after a long stream its date would end a session that is still in use.
   */
  #writeOf(given: object, how: { restarts: boolean; mayRoll: boolean }): SessionWrite {
    try {
      const text = sessionText(given)
      const session = JSON.parse(text) as StoredSession
      if (typeof this.#ttlSeconds === 'function') {
        const seconds = this.#ttlSeconds(session)
        checkArgument('SessionStore', 'ttlSeconds', seconds, RETURNED_SECONDS)
        return { session, text, ...lifetimeOf(1000 * seconds, { hasMargin: false }) }
      }
      const neededMs =
        (how.restarts ? maxAgeMsOf(session) : undefined) ??
        remainingMsOf(session, systemClock.wallMs()) ??
        1000 * this.#ttlSeconds
      const hasMargin = how.mayRoll && this.#isTouchEnabled
      return { session, text, ...lifetimeOf(neededMs, { hasMargin }) }
    } catch (error) {
      if (error instanceof RaftbaseError) this.#breaker.report(error)
      throw error
    }
  }

  #save(
    id: string,
    save: Save & { readonly isPerRequest: boolean },
    operation: (keys: SessionKeys, last: SessionWrite) => Promise<boolean>,
  ): Promise<boolean> {
    return this.#saves.save(id, save, (take, hasBacklog) => {
      // Saves that overlap lose their order, so they do that only if merging has not helped.
      const access = { key: id, hasSteps: true, isPerRequest: save.isPerRequest && hasBacklog }
      return this.#run(access, (keys) => operation(keys, take()))
    })
  }

  #renew(id: string, lifetime: Lifetime): Promise<void> {
    this.#saves.noteTouch(id, lifetime.ttlSeconds)
    const access = { key: id, hasSteps: true, isPerRequest: true }
    return this.#run(access, (keys) => keys.touch(id, lifetime))
  }

  #run<T>(access: Access, operation: (keys: SessionKeys) => Promise<T>): Promise<T> {
    return this.#breaker.runInOrder(access, (call) => operation(this.#keysFor(call)))
  }

  #ids(): Promise<string[]> {
    this.#saves.sealAll()
    return this.#breaker.listInOrder((call, only) => this.#keysFor(call).ids(only), String)
  }

  #keysFor(call: () => CallOptions): SessionKeys {
    return new SessionKeys(this.#breaker.handle, this.#prefix, call)
  }
}

/** Returns false for `load`, `reload` and a WebSocket, which read a session without renewing it. */
function endsWithTouch(request: { headers?: { upgrade?: string }; session?: unknown }): boolean {
  const { headers, session } = request
  return headers !== undefined && headers.upgrade === undefined && session === undefined
}

function answer<T>(result: Promise<T>, callback?: SessionCallback<T>): Promise<T> | undefined {
  if (typeof callback === 'function') {
    void callBack(result, callback)
    return undefined
  }
  const answered: Promise<T> = result.catch((error: Error) => {
    // `req.session.destroy()` drops the promise, and the circuit breaker has reported this failure.
    // The cluster may come from another copy of the package, which has its own error class.
    if (error.name === 'RaftbaseError') answered.catch(() => undefined)
    throw withStatus(error)
  })
  return answered
}

async function callBack<T>(result: Promise<T>, callback: SessionCallback<T>): Promise<void> {
  let value: T
  try {
    value = await result
  } catch (error) {
    return callback(withStatus(error as Error))
  }
  callback(null, value)
}

/** Error handlers of Express and Fastify respond with an error's `status` or `statusCode`. */
function withStatus(error: Error): Error {
  return isOutage(error) ? Object.assign(error, { status: 503, statusCode: 503 }) : error
}
