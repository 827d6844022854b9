// Bounds what puts with `ignore_value` and touches of leased keys add to the history before the
// quota sees them. Such a request is a few bytes long but stores the whole value again, so the bound
// on the bytes of pending requests does not cover it.

import { UserShares } from '../../../net/budget/user-shares.ts'

export class PendingCopies {
  readonly #proposals: { nextSequence(): number; has(sequence: number): boolean }
  /** The oldest request comes first. */
  readonly #queue: {
    readonly sequence: number
    readonly bytes: number
    readonly user: string | undefined
  }[] = []
  readonly #shares = new UserShares()
  #bytes = 0

  constructor(proposals: { nextSequence(): number; has(sequence: number): boolean }) {
    this.#proposals = proposals
  }

  /** Counts the next proposal unless that exceeds `bytesMax` or its user's share. A single one always fits. */
  maybeAdd(bytes: number, bytesMax: number, user?: string): boolean {
    const queue = this.#queue
    while (queue.length > 0 && !this.#proposals.has(queue[0]!.sequence)) {
      const done = queue.shift()!
      this.#bytes -= done.bytes
      this.#shares.add(done.user, -done.bytes)
    }
    if (queue.length > 0 && this.#bytes + bytes > bytesMax) return false
    if (!this.#shares.allows(user, bytes, bytesMax - this.#bytes)) return false
    queue.push({ sequence: this.#proposals.nextSequence(), bytes, user })
    this.#shares.add(user, bytes)
    this.#bytes += bytes
    return true
  }
}
