// Bounds the memory of messages that have not arrived in full. Each message has a limit of its own,
// but a client may begin thousands at once and finish none (X3, X5).

const BUDGET_BYTES = 128 * 1024 * 1024
/** Any message may be cut in two on its way: a small one is not refused for what large ones hold. */
const ALWAYS_BYTES = 4096

export class ByteBudget {
  #freeBytes: number

  constructor(bytes = BUDGET_BYTES) {
    this.#freeBytes = bytes
  }

  /** A call held `before` bytes and holds `now`. Returns whether it may go on; they count either way, until it holds 0. */
  hold(before: number, now: number): boolean {
    this.#freeBytes -= now - before
    return this.#freeBytes >= 0 || now <= ALWAYS_BYTES
  }
}
