// The history of leaders that one member has seen since its process started. It is recorded even
// while no console is open, because users open one after a failover.

import type { Leadership } from './state.ts'

export const LEADERSHIPS_MAX = 100

export interface LeaderView {
  readonly nowMs: number
  readonly term: number
  readonly leader: { readonly id: string; readonly name: string } | undefined
  /**
   * Returns when a disconnected or silent member was last heard, or undefined for any other member.
   */
  readonly lostSinceMs: (id: string) => number | undefined
}

export class LeaderHistory {
  readonly #electionMs: number
  readonly #leaderships: Leadership[] = []
  /** The leader of the newest leadership. */
  #leaderId = ''

  constructor({ electionMs }: { readonly electionMs: number }) {
    this.#electionMs = electionMs
  }

  get leaderships(): readonly Leadership[] {
    return this.#leaderships
  }

  /** Call this whenever the leader or the term may have changed. */
  saw({ nowMs, term, leader, lostSinceMs }: LeaderView): void {
    const last = this.#leaderships.at(-1)
    const isSame = leader?.id === this.#leaderId && term === last?.term
    if (last !== undefined && last.untilMs === undefined) {
      // A member that joins learns the name of its leader late.
      if (isSame) return this.#replaceLast({ ...last, leader: leader.name })
      const untilMs = Math.max(last.fromMs, lostSinceMs(this.#leaderId) ?? nowMs)
      this.#replaceLast({ ...last, untilMs })
    }
    if (leader === undefined) return
    const gapMs = nowMs - (this.#leaderships.at(-1)?.untilMs ?? nowMs)
    const wasLong = gapMs >= this.#electionMs
    if (last !== undefined && isSame && !wasLong) {
      // Only this member lost the leader, and only briefly, so the leadership continues.
      this.#replaceLast({
        leader: last.leader,
        term,
        fromMs: last.fromMs,
        isFailover: last.isFailover,
      })
      return
    }
    const isOther = last !== undefined && leader.id !== this.#leaderId
    const isFailover = isOther && (wasLong || lostSinceMs(this.#leaderId) !== undefined)
    this.#leaderId = leader.id
    this.#leaderships.push({ leader: leader.name, term, fromMs: nowMs, isFailover })
    if (this.#leaderships.length > LEADERSHIPS_MAX) this.#leaderships.shift()
  }

  #replaceLast(leadership: Leadership): void {
    this.#leaderships[this.#leaderships.length - 1] = leadership
  }
}
