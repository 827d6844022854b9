// The API of a mirror, which reads the keys with a prefix from the program's own memory.

import { inspect } from 'node:util'
import type { RpcClient } from '../../client/rpc-client.ts'
import type { CallOptions } from '../../client/channel.ts'
import type { KeyRange } from '../../client/key-order.ts'
import { type Entry, type Key, keyBytes, MISSING, type Missing } from '../entry.ts'
import {
  CALL_VALIDATORS,
  checkArgument,
  checkOptions,
  isWhole,
  type Validators,
} from '../options.ts'
import { idOf } from './copy.ts'
import { Follower } from './follower.ts'

const MAX_BYTES = 64 * 1024 * 1024

/** `timeoutMs` and `signal` apply to loading the mirror. */
export interface MirrorOptions extends CallOptions {
  /** Mirrors all keys with this prefix. */
  readonly prefix: string
  /** Bounds the size of the keys and values, plus 512 bytes for each key. The default is 64 MiB. */
  readonly maxBytes?: number | undefined
}

const MIRROR_VALIDATORS: Validators<MirrorOptions> = {
  prefix: { accepted: "text, such as 'flags/'", isValid: (value) => typeof value === 'string' },
  maxBytes: { accepted: 'a whole number of bytes, at least 1', isValid: isWhole(1) },
  ...CALL_VALIDATORS,
}

const ENTRIES: PropertyDescriptor = {
  enumerable: true,
  get(this: Mirror) {
    return [...this]
  },
}

/** The keys with a prefix, as they were at one recent revision of the store. */
export class Mirror {
  /** The entries in key order. JSON and deep comparisons of a mirror see this field. */
  declare readonly entries: readonly Entry[]
  readonly #follower: Follower
  readonly #entries: ReadonlyMap<string, Entry>
  readonly #prefix: string

  /** @internal */
  constructor(follower: Follower, prefix: string) {
    this.#follower = follower
    this.#entries = follower.copy.entries
    this.#prefix = prefix
    Object.defineProperty(this, 'entries', ENTRIES)
  }

  /** False while the mirror cannot follow the cluster. It then keeps its last values. */
  get isCurrent(): boolean {
    return this.#follower.isCurrent
  }

  /** The mirror equals the store at this revision. */
  get revision(): number {
    return this.#follower.copy.revision
  }

  /** The number of keys. */
  get size(): number {
    return this.#entries.size
  }

  /**
   * Takes the whole key, as `kv.get` does. Throws INVALID_ARGUMENT if it lacks the prefix.
   * @example
   * const theme = flags.get('flags/theme').value ?? 'light'
   */
  get(key: Key): Entry | Missing {
    return (typeof key === 'string' ? this.#entries.get(key) : undefined) ?? this.#find(key)
  }

  /**
   * Returns whether the key exists.
   * @example
   * if (flags.has('flags/maintenance')) console.log('closed for maintenance')
   */
  has(key: Key): boolean {
    return this.get(key) !== MISSING
  }

  /**
   * Yields entries in key order, all from the revision at which the loop began.
   * @example
   * for (const { key, value } of flags) console.log(key, value)
   */
  [Symbol.iterator](): IterableIterator<Entry> {
    return this.#follower.copy.sorted.values()
  }

  /**
   * Stops following the cluster. The last values stay readable.
   * @example
   * flags.close()
   */
  close(): void {
    this.#follower.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /** @internal Returns the fields that `console.log` prints. */
  [inspect.custom](): object {
    const { isCurrent, revision, entries } = this
    return { prefix: this.#prefix, isCurrent, revision, entries }
  }

  #find(key: Key): Entry | Missing {
    if (typeof key === 'string' && key.startsWith(this.#prefix) && key.isWellFormed())
      return MISSING
    const bytes = keyBytes(key)
    checkArgument('a mirror', 'key', key, {
      accepted: `a whole key, which begins with ${JSON.stringify(this.#prefix)}`,
      isValid: () => this.#follower.overlaps({ key: bytes }),
    })
    return this.#entries.get(idOf(bytes)) ?? MISSING
  }
}

/** @internal The open mirrors of one client, which its writes wait for. */
export class Mirrors {
  readonly #rpc: RpcClient
  readonly #closed: AbortSignal
  readonly #followers = new Set<Follower>()

  constructor(rpc: RpcClient, closed: AbortSignal) {
    this.#rpc = rpc
    this.#closed = closed
    closed.addEventListener('abort', () => {
      for (const follower of this.#followers) follower.close()
    })
  }

  async open(options: MirrorOptions): Promise<Mirror> {
    checkOptions('mirror', options, MIRROR_VALIDATORS)
    const { prefix, maxBytes = MAX_BYTES } = options
    checkArgument('mirror', 'prefix', prefix, MIRROR_VALIDATORS.prefix)
    this.#closed.throwIfAborted()
    const follower = new Follower(this.#rpc, prefix, maxBytes)
    this.#followers.add(follower)
    follower.ended.addEventListener('abort', () => this.#followers.delete(follower))
    this.#rpc.afterWrite ??= (...write) => this.#afterWrite(...write)
    this.#rpc.timeObserver?.addMirror(follower)
    await follower.start(options)
    return new Mirror(follower, prefix)
  }

  #afterWrite(ranges: readonly KeyRange[], revision: number, options: CallOptions) {
    const waits: Promise<void>[] = []
    for (const follower of this.#followers) {
      if (ranges.some((range) => follower.overlaps(range)))
        waits.push(follower.reach(revision, options))
    }
    return waits.length === 0 ? undefined : Promise.all(waits).then(() => undefined)
  }
}
