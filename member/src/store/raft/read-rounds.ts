// Holds a bounded number of pending reads (§6.4). On a leader, they wait for a round of heartbeats
// to confirm its leadership. On a follower, they wait for the leader's response. This module does
// not send or receive messages.

import type { Index, MemberId } from '../../wire/raft-types.ts'

export interface ReadRequest {
  /** The member that requested the read, which may be the leader itself. */
  readonly from: MemberId
  readonly context: string
}

interface Round {
  readonly number: number
  /** The commit index when the round began. Its reads must see the state at least up to here. */
  readonly index: Index
  readonly requests: readonly ReadRequest[]
}

export class ReadRounds {
  readonly #limit: number
  #waiting: ReadRequest[] = []
  #rounds: Round[] = []
  #count = 0
  #newest = 0
  /** Maps the context of each forwarded read to the tick when it was sent, oldest first. */
  readonly #forwarded = new Map<string, number>()

  constructor(limit: number) {
    this.#limit = limit
  }

  /** True if any reads are waiting for a round to begin. */
  get hasWaiting(): boolean {
    return this.#waiting.length > 0
  }

  /** The number of the newest unconfirmed round, or undefined if there is none. */
  get unconfirmed(): number | undefined {
    return this.#rounds.length === 0 ? undefined : this.#newest
  }

  /** The number of the newest round. Rounds are numbered consecutively from 1. */
  get newest(): number {
    return this.#newest
  }

  get count(): number {
    return this.#count + this.#forwarded.size
  }

  /** Queues a read for the next round; returns false when too many wait. */
  maybeAdd(request: ReadRequest): boolean {
    if (this.#count >= this.#limit) return false
    this.#waiting.push(request)
    this.#count++
    return true
  }

  /** Begins a round for all waiting reads. */
  begin(index: Index): void {
    this.#newest++
    this.#rounds.push({ number: this.#newest, index, requests: this.#waiting })
    this.#waiting = []
  }

  /** Removes and returns the rounds up to `number`. A round confirms all that began before it. */
  confirm(number: number): readonly Round[] {
    let count = 0
    while (count < this.#rounds.length && this.#rounds[count]!.number <= number) {
      this.#count -= this.#rounds[count]!.requests.length
      count++
    }
    return this.#rounds.splice(0, count)
  }

  /** Removes and returns all reads of a leader that has stepped down. */
  drain(): readonly ReadRequest[] {
    const requests = [...this.#rounds.flatMap((round) => round.requests), ...this.#waiting]
    this.#rounds = []
    this.#waiting = []
    this.#count = 0
    return requests
  }

  /** Records a read that is forwarded to the leader. Returns false if too many are pending. */
  maybeForward(context: string, now: number): boolean {
    if (this.#forwarded.size >= this.#limit) return false
    this.#forwarded.set(context, now)
    return true
  }

  /** Removes a forwarded read, and returns whether it was still pending. */
  removeForwarded(context: string): boolean {
    return this.#forwarded.delete(context)
  }

  /** Removes and returns the reads that were forwarded at or before `tick`. */
  expire(tick: number): readonly string[] {
    const expired: string[] = []
    for (const [context, sentAt] of this.#forwarded) {
      if (sentAt > tick) break
      expired.push(context)
      this.#forwarded.delete(context)
    }
    return expired
  }
}
