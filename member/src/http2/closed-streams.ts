// What a connection remembers of streams that are over, so that it can tell a frame that was on its way from a mistake of the
// client (RFC 9113 §5.1). The memory is bounded: where it has forgotten, the client is given the benefit of the doubt.

const RESET_MAX = 1024
const GAPS_MAX = 16

export class ClosedStreams {
  /** Those that we have reset, oldest first. */
  readonly #reset = new Set<number>()
  /** The highest that has left `#reset`. */
  #forgotten = 0
  /** The newest numbers that the client has left out: those between the two. */
  readonly #gaps: (readonly [after: number, before: number])[] = []

  /** We have sent RST_STREAM. */
  reset(id: number): void {
    this.#reset.add(id)
    if (this.#reset.size <= RESET_MAX) return
    const [oldest = id] = this.#reset
    this.#reset.delete(oldest)
    this.#forgotten = Math.max(this.#forgotten, oldest)
  }

  /** The client has opened `id`, and `last` before it. */
  opened(id: number, last: number): void {
    if (id <= last + 2) return
    if (this.#gaps.push([last, id]) > GAPS_MAX) this.#gaps.shift()
  }

  /** Whether the client may not have known yet that the stream is over. */
  mayBeOnItsWay(id: number): boolean {
    return id <= this.#forgotten || this.#reset.has(id)
  }

  wasLeftOut(id: number): boolean {
    return this.#gaps.some(([after, before]) => id > after && id < before)
  }
}
