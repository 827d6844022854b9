// Remembers closed streams, so that a connection can distinguish a frame that was in flight from an
// error of the client (RFC 9113 §5.1). The memory is bounded, and a frame for a forgotten stream is
// assumed to have been in flight.

const RESET_MAX = 1024
const GAPS_MAX = 16

export class ClosedStreams {
  /** The streams that the server has reset, oldest first. */
  readonly #reset = new Set<number>()
  /** The highest ID that was evicted from `#reset`. */
  #forgotten = 0
  /** The most recent ranges of IDs that the client skipped. Both ends are exclusive. */
  readonly #gaps: (readonly [after: number, before: number])[] = []

  /** Records that the server has sent RST_STREAM. */
  reset(id: number): void {
    this.#reset.add(id)
    if (this.#reset.size <= RESET_MAX) return
    const [oldest = id] = this.#reset
    this.#reset.delete(oldest)
    this.#forgotten = Math.max(this.#forgotten, oldest)
  }

  /** Records that the client has opened stream `id`, whose predecessor was `last`. */
  opened(id: number, last: number): void {
    if (id <= last + 2) return
    if (this.#gaps.push([last, id]) > GAPS_MAX) this.#gaps.shift()
  }

  /** True if the client may have sent a frame before it learned that the stream is closed. */
  mayBeInFlight(id: number): boolean {
    return id <= this.#forgotten || this.#reset.has(id)
  }

  wasSkipped(id: number): boolean {
    return this.#gaps.some(([after, before]) => id > after && id < before)
  }
}
