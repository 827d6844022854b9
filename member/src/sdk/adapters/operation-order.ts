// The cluster orders single calls on a key. An adapter's operation may need several calls, such as a
// read and then a write, so later operations on its key wait here until it has made them all. That
// wait is bounded by the timeouts of the earlier operations.

export const ALL_KEYS = Symbol('all keys')
/** A key is busy once this many operations hold back the later ones. */
const HOLDERS_MAX = 8
/** A listing reads at most this many keys separately. With more, it waits for their operations. */
const SEPARATE_READS_MAX = 100

export interface Access {
  readonly key: string | typeof ALL_KEYS
  /** True if the operation makes a call after its first `await`. */
  readonly hasSteps: boolean
  /**
   * True if every request may cause the operation. On a busy key it then overlaps with others of its
   * kind and with single calls, because concurrent requests have no order to keep, and one at a time
   * they would time out.
   */
  readonly isPerRequest?: boolean
}

type Track = <T>(operation: Promise<T>) => Promise<T>

export class OperationOrder {
  readonly #track: Track
  readonly #last = new Map<Access['key'], Promise<void>>()
  readonly #holders = new Map<Access['key'], number>()
  /** Each promise resolves once the overlapping operations that have begun on its key have ended. */
  readonly #overlapping = new Map<Access['key'], Promise<void>>()

  /** `track` gets each operation that makes a call later, so that `close` can wait for it. */
  constructor(track: Track) {
    this.#track = track
  }

  /** Starts `operation` synchronously, unless an earlier one has calls left to make. */
  run<T>(access: Access, operation: () => Promise<T>): Promise<T> {
    const earlier = this.#earlier(access.key)
    if (earlier === undefined && !access.hasSteps) return operation()
    if (access.key === ALL_KEYS) this.#last.clear()
    return this.#track(this.#runAfter(earlier, access, operation))
  }

  /**
   * Lists all keys at this place in the order. Waiting for every earlier operation would hold back
   * all later ones, so each key with an unfinished operation is read separately, in its own order.
   * `read` returns the rows of all keys or of one, and must make its first call at once.
   */
  async list<Row>(
    read: (key?: string) => Promise<Row[]>,
    keyOf: (row: Row) => string,
  ): Promise<Row[]> {
    const all = { key: ALL_KEYS, hasSteps: false } as const
    if (this.#last.size === 0 || this.#last.size > SEPARATE_READS_MAX) return this.run(all, read)
    const unfinished = new Set([...this.#last.keys()].filter((key) => typeof key === 'string'))
    const [listed, ...separate] = await Promise.all([
      this.#runAfter(this.#last.get(ALL_KEYS), all, read),
      ...Array.from(unfinished, (key) => this.run({ key, hasSteps: false }, () => read(key))),
    ])
    const rows = listed.filter((row) => !unfinished.has(keyOf(row))).concat(...separate)
    return rows.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
  }

  #earlier(key: Access['key']): Promise<unknown> | undefined {
    if (this.#last.size === 0) return undefined
    if (key === ALL_KEYS) return Promise.all(this.#last.values())
    return this.#last.get(key) ?? this.#last.get(ALL_KEYS)
  }

  async #runAfter<T>(
    earlier: Promise<unknown> | undefined,
    { key, hasSteps, isPerRequest = false }: Access,
    operation: () => Promise<T>,
  ): Promise<T> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#last.set(key, promise)
    const holds = hasSteps && !(isPerRequest && (this.#holders.get(key) ?? 0) >= HOLDERS_MAX)
    if (holds) this.#countHolder(key, 1)
    let result: Promise<T>
    try {
      if (earlier !== undefined) await earlier
      // Otherwise the second attempt of a delete could remove what this operation creates.
      if (hasSteps && !isPerRequest && this.#overlapping.has(key)) await this.#overlapping.get(key)
      result = operation()
      if (holds) await result
      else if (hasSteps) this.#addOverlapping(key, result)
    } finally {
      if (holds) this.#countHolder(key, -1)
      if (this.#last.get(key) === promise) this.#last.delete(key)
      resolve()
    }
    return result
  }

  #addOverlapping(key: Access['key'], result: Promise<unknown>): void {
    const forget = (): void => {
      if (this.#overlapping.get(key) === ended) this.#overlapping.delete(key)
    }
    const ended = Promise.allSettled([this.#overlapping.get(key) ?? result, result]).then(forget)
    this.#overlapping.set(key, ended)
  }

  #countHolder(key: Access['key'], change: number): void {
    const count = (this.#holders.get(key) ?? 0) + change
    if (count === 0) this.#holders.delete(key)
    else this.#holders.set(key, count)
  }
}
