// The entry point of `raftbase/keyv`: a store for Keyv 5 and 6. An entry is a disposable key. Its
// value begins with a line of JSON, because keys expire in whole seconds and a long key is hashed:
//
//    cache/keyv/keyv:greeting    {"expires":1800000000250}\n{"value":"hello",…}

import { systemClock } from '../../../../../lib/clock.ts'
import { hasCode, RaftbaseError } from '../../../../../lib/errors.ts'
import type { Cluster } from '../../cluster.ts'
import { TTL_SECONDS_MAX } from '../../expiry.ts'
import { checkArgument, type Validator } from '../../options.ts'
import { inBackground } from '../../tracing/background.ts'
import { warnProcess } from '../../warnings.ts'
import {
  ADAPTER_VALIDATORS,
  type AdapterOptions,
  checkAdapterArguments,
  type ClusterSource,
} from '../adapter-options.ts'
import { boundedKey, keySegment } from '../bounded-key.ts'
import { CircuitBreaker, isOutage } from '../circuit-breaker.ts'
import { ALL_KEYS, OperationOrder } from '../operation-order.ts'
import { checkVersion } from '../versions.ts'
import { StaleKeys } from './stale-keys.ts'

interface Header {
  /** The deadline by the writer's clock, which Keyv itself also uses. */
  readonly expires?: number | undefined
  /** The original of a key that was hashed. */
  readonly key?: string | undefined
}

const ADAPTER = 'raftbase/keyv'
/** A method for many keys has this many calls in flight. */
const BATCH_KEYS = 256
const NAMESPACE = { key: ALL_KEYS, hasSteps: false } as const
/** A new cluster refuses a TTL with LEVEL_UNSUPPORTED until all its members have started. */
const CANNOT_STORE = ['REQUEST_TOO_LARGE', 'NO_SPACE', 'LEVEL_UNSUPPORTED'] as const
const SERIALIZED: Validator = {
  accepted: "text: leave Keyv's serialization on",
  isValid: (value) => typeof value === 'string',
}

/**
 * The `store` of one Keyv. It is a cache: the cluster evicts entries when their space is full.
 * After failed writes of 100,000 keys in an outage, or a million in a burst, it deletes its namespace.
 * @example
 * import { Keyv } from 'keyv'
 * import { KeyvRaftbase } from 'raftbase/keyv'
 *
 * const keyv = new Keyv({ store: new KeyvRaftbase(cluster), namespace: 'products' })
 */
export class KeyvRaftbase {
  /** Keyv sets this. */
  namespace: string | undefined = undefined
  /** Keyv 5 offers `iterator` only for the dialects that it knows. Up to 5.1, it searches `url`. */
  readonly opts: { dialect: string; url: string } = {
    dialect: 'etcd',
    url: 'raftbase, in place of redis',
  }
  readonly #root: string
  readonly #breaker: CircuitBreaker
  readonly #stale: StaleKeys
  readonly #order = new OperationOrder((later) => this.#breaker.handle.finishBeforeClose(later))
  #isKeyv6 = false
  #ownerCount = 0

  constructor(cluster: ClusterSource, options: AdapterOptions = {}) {
    checkAdapterArguments('KeyvRaftbase', cluster, options, ADAPTER_VALIDATORS)
    checkVersion('KeyvRaftbase', ['keyv'], options)
    const { prefix = 'cache/' } = options
    this.#root = prefix
    const report = { adapter: ADAPTER, consequence: 'the cache misses' }
    this.#breaker = new CircuitBreaker(cluster, { ...options, ...report, prefix })
    this.#stale = new StaleKeys(
      (target) => this.#breaker.run((call) => this.#kv.delete(target, inBackground(call))),
      () => this.#breaker.handle.isClosing,
    )
    // Only Keyv 6 reads this property. If it is undefined, Keyv 6 passes relative TTLs as Keyv 5
    // does, and the two differ only in the result that they expect of `deleteMany`.
    Object.defineProperty(this, 'capabilities', { get: () => void (this.#isKeyv6 = true) })
  }

  /**
   * Each Keyv calls this once. The store emits no events, because its methods reject instead.
   * @example
   * keyv.on('error', (error) => console.error(error)) // Listen on the Keyv, not on its store.
   */
  on(event: string, _listener?: unknown): this {
    if (event === 'error' && ++this.#ownerCount === 2) {
      const message = `${ADAPTER}: two Keyv instances share one store, and so its last namespace: create a KeyvRaftbase for each`
      warnProcess('sharedStore', message)
    }
    return this
  }

  /**
   * Misses while the cluster is unavailable.
   * @example
   * const price = await keyv.get<number>('tea')
   */
  get<Value = string>(key: string): Promise<Value | undefined> {
    return this.#order.run({ key: this.#keyOf(key), hasSteps: false }, () => this.#get<Value>(key))
  }

  async #get<Value>(key: string): Promise<Value | undefined> {
    try {
      return (await this.#read(this.#keyOf(key))) as Value | undefined
    } catch (error) {
      if (isOutage(error)) return undefined
      throw error
    }
  }

  /**
   * Resolves with false while the cluster is unavailable.
   * @example
   * const isCached = await keyv.has('tea')
   */
  async has(key: string): Promise<boolean> {
    return (await this.get(key)) !== undefined
  }

  /**
   * Resolves with false if the cluster is unavailable or has no room for the value, so that the
   * request that computed the value still succeeds. The key's earlier value is then deleted. A
   * value is limited by `maxRequestBytes`.
   * @example
   * await keyv.set('tea', 3.5, 60_000)
   */
  set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    return this.#order.run({ key: this.#keyOf(key), hasSteps: false }, () =>
      this.#set(key, value, ttlMs),
    )
  }

  async #set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    checkArgument('KeyvRaftbase.set', 'value', value, SERIALIZED)
    const prefix = this.#prefix
    const stored = this.#keyOf(key)
    const isLasting = ttlMs === undefined || ttlMs === 0 || !(ttlMs <= 1000 * TTL_SECONDS_MAX)
    const header: Header = {
      expires: isLasting ? undefined : systemClock.wallMs() + ttlMs,
      key: stored === prefix + key ? undefined : key,
    }
    const text = `${JSON.stringify(header)}\n${value as string}`
    const ttlSeconds = isLasting ? undefined : Math.max(1, Math.ceil(ttlMs / 1000))
    const isRefused = this.#breaker.isOpen
    try {
      await this.#stale.replacing(stored, 'key', () =>
        this.#breaker.run((call) =>
          this.#kv.put(stored, text, { ttlSeconds, disposable: 'cache', ...call }),
        ),
      )
      return true
    } catch (error) {
      this.#stale.addKey(stored, prefix, { isRefused })
      if (isOutage(error)) return false
      // The cluster is available, so other instances need not see the old value until a retry.
      await this.#stale.replacing(stored, 'key', () => this.#remove(stored)).catch(ifUnavailable)
      if (CANNOT_STORE.some((code) => hasCode(error, code))) return false
      throw error
    }
  }

  /**
   * Rejects while the cluster is unavailable, because false would mean that no value exists.
   * @example
   * await keyv.delete('tea')
   */
  delete(key: string): Promise<boolean> {
    return this.#order.run({ key: this.#keyOf(key), hasSteps: false }, () => this.#delete(key))
  }

  async #delete(key: string): Promise<boolean> {
    const prefix = this.#prefix
    const stored = this.#keyOf(key)
    const isRefused = this.#breaker.isOpen
    try {
      // The key of an expired entry exists for up to a second longer.
      const [value, { count }] = await Promise.all([
        this.#read(stored),
        this.#stale.replacing(stored, 'key', () => this.#remove(stored)),
      ])
      return value !== undefined && count > 0
    } catch (error) {
      this.#stale.addKey(stored, prefix, { isRefused })
      throw error
    }
  }

  /**
   * Deletes the entries of this namespace only. Rejects while the cluster is unavailable.
   * @example
   * await keyv.clear()
   */
  async clear(): Promise<void> {
    const prefix = this.#prefix
    try {
      await this.#order.run(NAMESPACE, () =>
        this.#stale.replacing(prefix, 'prefix', () => this.#remove({ prefix })),
      )
    } catch (error) {
      this.#stale.addPrefix(prefix)
      throw error
    }
  }

  /**
   * Acts as `get` for each key.
   * @example
   * const [tea, milk] = await keyv.getMany<number>(['tea', 'milk'])
   */
  async getMany<Value = string>(keys: string[]): Promise<(Value | undefined)[]> {
    return this.#each(keys, (key) => this.#get<Value>(key))
  }

  /**
   * Acts as `has` for each key.
   * @example
   * const [hasTea, hasMilk] = await keyv.hasMany(['tea', 'milk'])
   */
  async hasMany(keys: string[]): Promise<boolean[]> {
    return (await this.getMany(keys)).map((value) => value !== undefined)
  }

  /**
   * Resolves with a boolean for each entry. The two versions of Keyv declare different results.
   * @example
   * await keyv.setMany([{ key: 'tea', value: 3.5 }, { key: 'milk', value: 1, ttl: 60_000 }])
   */
  async setMany<Result = boolean[]>(
    entries: { key: string; value: unknown; ttl?: number | undefined }[],
  ): Promise<Result> {
    const keys = entries.map(({ key }) => key)
    const set = (key: string, i: number) => this.#set(key, entries[i]!.value, entries[i]!.ttl)
    return (await this.#each(keys, set)) as Result
  }

  /**
   * Resolves with whether any key existed for Keyv 5, and with a boolean for each for Keyv 6.
   * @example
   * await keyv.deleteMany(['tea', 'milk'])
   */
  async deleteMany<Result = boolean>(keys: string[]): Promise<Result> {
    const results = await this.#each(keys, (key) => this.#delete(key))
    return (this.#isKeyv6 ? results : results.some(Boolean)) as Result
  }

  /**
   * Yields the keys and values of this namespace. Throws while the cluster is unavailable.
   * @example
   * for await (const [key, value] of keyv.iterator()) console.log(key, value)
   */
  async *iterator<Value = string>(): AsyncGenerator<(string | Awaited<Value>)[], void> {
    const prefix = this.#prefix
    let entries: ReturnType<Cluster['kv']['list']> | undefined
    for (;;) {
      const { done, value: entry } = await this.#order.run(NAMESPACE, () =>
        this.#breaker.run((call) =>
          (entries ??= this.#kv.list({ prefix, compacted: 'continue', ...call })).next(),
        ),
      )
      if (done === true) return
      const live = this.#stale.has(entry.key) ? undefined : liveEntry(entry.value)
      if (live !== undefined) yield [live.key ?? entry.key.slice(prefix.length), live.value]
    }
  }

  /**
   * Makes a last attempt to delete stale entries. The cluster stays open.
   * @example
   * await keyv.disconnect()
   */
  async disconnect(): Promise<void> {
    await this.#stale.close().catch(ifUnavailable)
  }

  /** Only a call that the circuit breaker runs may read this. */
  get #kv(): Cluster['kv'] {
    return this.#breaker.handle.cluster.kv
  }

  get #prefix(): string {
    return `${this.#root}${keySegment(this.namespace ?? '')}/`
  }

  /**
   * Every key takes its place in the order at once, and waits there for the batch before its own.
   * All are tried before the first failure is thrown, so that none is left stale unnoticed.
   */
  async #each<T>(keys: readonly string[], work: (key: string, i: number) => Promise<T>) {
    const results: Promise<T>[] = []
    for (let first = 0; first < keys.length; first += BATCH_KEYS) {
      const before = first === 0 ? undefined : Promise.allSettled(results.slice(-BATCH_KEYS))
      for (const [i, key] of keys.slice(first, first + BATCH_KEYS).entries()) {
        const access = { key: this.#keyOf(key), hasSteps: before !== undefined }
        const start = () => work(key, first + i)
        results.push(this.#order.run(access, () => before?.then(start) ?? start()))
      }
    }
    await Promise.allSettled(results)
    return Promise.all(results)
  }

  /** Keyv 6 passes on a key that is a number. */
  #keyOf(key: unknown): string {
    return this.#prefix + boundedKey(String(key))
  }

  async #read(stored: string): Promise<string | undefined> {
    if (this.#stale.has(stored)) return undefined
    const { value } = await this.#breaker.run((call) => this.#kv.get(stored, call))
    return value === undefined ? undefined : liveEntry(value)?.value
  }

  #remove(target: string | { readonly prefix: string }) {
    return this.#breaker.run((call) => this.#kv.delete(target, call))
  }
}

/** Returns undefined for an entry that has expired. */
function liveEntry(text: string): (Header & { readonly value: string }) | undefined {
  const end = text.indexOf('\n')
  const header = headerOf(text.slice(0, Math.max(0, end)))
  const isExpired = header.expires !== undefined && systemClock.wallMs() > header.expires
  return isExpired ? undefined : { ...header, value: text.slice(end + 1) }
}

function headerOf(line: string): Header {
  try {
    return { ...(JSON.parse(line) as Header) }
  } catch (cause) {
    const message = `a key below the prefix of ${ADAPTER} was written by something else: give the cache a prefix of its own`
    throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'prefix' }, cause })
  }
}

/** The circuit breaker has reported the outage, and the stale keys are retried. */
function ifUnavailable(error: unknown): void {
  if (!isOutage(error)) throw error
}
