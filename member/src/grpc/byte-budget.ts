// Memory for messages that have not arrived in full. Each is bounded by itself, but a client may begin thousands at once and
// finish none (X3, X5): the calls that share a room hold no more than it has.

const ROOM_BYTES = 128 * 1024 * 1024
/** Any message may be cut in two on its way: a small one is not refused for what large ones hold. */
const ALWAYS_BYTES = 4096

export class Room {
  #freeBytes: number

  constructor(bytes = ROOM_BYTES) {
    this.#freeBytes = bytes
  }

  /** A call held `before` bytes and holds `now`. Returns whether it may go on; they count either way, until it holds 0. */
  hold(before: number, now: number): boolean {
    this.#freeBytes -= now - before
    return this.#freeBytes >= 0 || now <= ALWAYS_BYTES
  }
}
