// PURE: who led when, as one member saw it since its process started. It is kept whether or not a console is open, because
// people open one after the failover.

import type { Leadership } from './state.ts'

export const LEADERSHIPS_MAX = 100

export interface LeaderView {
  readonly nowMs: number
  readonly term: number
  readonly leader: { readonly id: string; readonly name: string } | undefined
  /** Since when nothing is heard of a member that is gone or silent; undefined for any other. */
  readonly lostSinceMs: (id: string) => number | undefined
}

export class LeaderHistory {
  readonly #electionMs: number
  readonly #leaderships: Leadership[] = []
  /** Of the newest leadership. */
  #leaderId = ''

  constructor({ electionMs }: { readonly electionMs: number }) {
    this.#electionMs = electionMs
  }

  get leaderships(): readonly Leadership[] {
    return this.#leaderships
  }

  /** To be called whenever leader or term may have changed. */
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
      // Only this member doubted it, and only for a moment.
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
