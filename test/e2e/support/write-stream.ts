// A stream of writes through the REST API. Each of several lanes writes sequentially, to each
// member in turn. Every key is written once with its own value, and an acknowledged write must
// never go missing.

import type { MemberApi } from './member-api.ts'

const LANES = 4
const WRITE_TIMEOUT_MS = 3_000

export class WriteStream {
  readonly #members: readonly MemberApi[]
  readonly #prefix: string
  readonly #acknowledged = new Map<string, string>()
  readonly #lanes: Promise<void>[] = []
  #sequence = 0
  #failures = 0
  #stopped = false
  #lastAckMs = performance.now()
  #longestGapMs = 0

  constructor(members: readonly MemberApi[], prefix: string) {
    this.#members = members
    this.#prefix = prefix
  }

  start(): void {
    for (let lane = 0; lane < LANES; lane++) this.#lanes.push(this.#run(lane))
  }

  /** Resolves when the writes in flight have completed or timed out. */
  async stop(): Promise<void> {
    this.#stopped = true
    await Promise.all(this.#lanes)
  }

  get acknowledged(): ReadonlyMap<string, string> {
    return this.#acknowledged
  }

  /** The number of writes that were refused, timed out or cut off. Their outcome is unknown. */
  get failures(): number {
    return this.#failures
  }

  /** The longest time between two acknowledgements, in milliseconds, since the last call. */
  takeLongestGapMs(): number {
    const gap = this.#longestGapMs
    this.#longestGapMs = 0
    return gap
  }

  async #run(lane: number): Promise<void> {
    for (let turn = lane; !this.#stopped; turn++) {
      const key = `${this.#prefix}/${this.#sequence++}`
      const value = `${key}#${lane}`
      const member = this.#members[turn % this.#members.length]!
      // After a refused connection or a timeout, the write simply counts as not acknowledged.
      const done = await member.put(key, value, WRITE_TIMEOUT_MS).catch(() => false)
      if (!done) {
        this.#failures++
        continue
      }
      const nowMs = performance.now()
      this.#longestGapMs = Math.max(this.#longestGapMs, nowMs - this.#lastAckMs)
      this.#lastAckMs = nowMs
      this.#acknowledged.set(key, value)
    }
  }
}
