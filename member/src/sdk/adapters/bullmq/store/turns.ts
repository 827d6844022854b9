// Keeps a slow batch, such as a large flow, from losing every race against a stream of quick ones.
// Its program claims a turn, and the others hold back until it is done or its time is over. Turns only
// give fairness: the compare-and-swap of an append keeps the journal correct.

import { codeOf, type Host } from './host.ts'

const LOSSES_MAX = 3
/** A large batch counts as several losses, because each attempt blocks its program for long. */
const WRITES_PER_LOSS = 1000
/** A turn is this much longer for each loss. */
const TURN_MS = { perLoss: 250, max: 5000 }
const CLAIM_TTL_SECONDS = 10

export class Turns {
  readonly #host: Host
  readonly #writer: string
  /** The monotonic time at which each writer's claim ends, in the order of the claims. */
  readonly #claims = new Map<string, number>()
  readonly #waiters = new Set<() => void>()
  #lossCount = 0

  constructor(host: Host, writer: string) {
    this.#host = host
    this.#writer = writer
  }

  /** True if the calls that are waiting have lost a race. */
  get hasLost(): boolean {
    return this.#lossCount > 0
  }

  get hasClaimed(): boolean {
    return this.#lossCount >= LOSSES_MAX
  }

  note(writer: string, durationMs: string | undefined): void {
    if (durationMs === undefined) this.#claims.delete(writer)
    else this.#claims.set(writer, this.#host.clock.monotonicMs() + Number(durationMs))
    for (const wake of this.#waiters) wake()
  }

  /**
   * Waits for the claims that are ahead of this program now, for the longest turn at most. A renewal
   * prolongs the wait, because an append at that moment would make the claimant lose again.
   */
  async wait(): Promise<void> {
    const { clock } = this.#host
    const limitMs = clock.monotonicMs() + TURN_MS.max
    // The watch may have missed the end of this program's last turn.
    if (!this.hasClaimed) this.#claims.delete(this.#writer)
    for (const writer of new Set(this.#claims.keys())) {
      if (writer === this.#writer) return
      while (this.#claims.has(writer)) {
        const [nowMs, endMs] = [clock.monotonicMs(), this.#claims.get(writer)!]
        if (nowMs >= endMs) this.#claims.delete(writer)
        else if (nowMs >= limitMs) return
        else await this.#host.pause(Math.min(endMs, limitMs) - nowMs, undefined, this.#waiters)
      }
    }
  }

  async lost(writeCount: number): Promise<void> {
    this.#lossCount += Math.max(1, Math.floor(writeCount / WRITES_PER_LOSS))
    if (this.#lossCount < LOSSES_MAX) return
    const { kv, layout, call } = this.#host
    const durationMs = Math.min(this.#lossCount * TURN_MS.perLoss, TURN_MS.max)
    try {
      await kv.put(layout.turns + this.#writer, durationMs, {
        ttlSeconds: CLAIM_TTL_SECONDS,
        ...call,
      })
    } catch (error) {
      // The next append makes space.
      if (codeOf(error) !== 'NO_SPACE') throw error
    }
  }

  release(): void {
    if (this.hasClaimed) {
      const { kv, layout, call } = this.#host
      kv.delete(layout.turns + this.#writer, call).catch((error: unknown) =>
        this.#host.report('end its turn', error),
      )
    }
    this.#lossCount = 0
  }
}
