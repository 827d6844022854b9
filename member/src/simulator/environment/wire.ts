// One direction of a link with limited bandwidth. Messages leave in order, a large one in several
// parts, and everything that is sent later waits behind it.

import type { World } from './world.ts'

/** The longest time that one part of a message takes. */
const PART_MS = 20

export interface Transmission {
  readonly bytes: number
  /** True if the connection has closed, so that the rest of the message is dropped. */
  readonly isAborted: () => boolean
  /** Called after each part but the last. */
  readonly onPart: () => void
  readonly onSent: () => void
}

export class Wire {
  readonly #world: World
  readonly #bytesPerMs: () => number
  readonly #queue: Transmission[] = []
  /** The bytes of the first queued transmission that have been sent. */
  #sentBytes = 0
  #backlogBytes = 0

  constructor(world: World, bytesPerMs: () => number) {
    this.#world = world
    this.#bytesPerMs = bytesPerMs
  }

  get backlogBytes(): number {
    return this.#backlogBytes
  }

  /** True if a message can leave immediately, without a call of `transmit`. */
  get isFree(): boolean {
    return this.#queue.length === 0 && this.#bytesPerMs() === Infinity
  }

  transmit(transmission: Transmission): void {
    this.#backlogBytes += transmission.bytes
    if (this.#queue.push(transmission) === 1) this.#sendPart()
  }

  #sendPart(): void {
    const first = this.#queue[0]!
    const bytesPerMs = first.isAborted() ? Infinity : this.#bytesPerMs()
    const bytes = Math.min(first.bytes - this.#sentBytes, Math.ceil(bytesPerMs * PART_MS))
    // Even without a limit a part takes time, or a long queue would look like a busy loop.
    const delayMs = Math.max(0.001, bytes / bytesPerMs)
    this.#world.schedule({ delayMs, run: () => this.#onPartSent(first, bytes) })
  }

  #onPartSent(first: Transmission, bytes: number): void {
    this.#sentBytes += bytes
    this.#backlogBytes -= bytes
    const isComplete = this.#sentBytes === first.bytes
    if (isComplete) {
      this.#queue.shift()
      this.#sentBytes = 0
    }
    if (this.#queue.length > 0) this.#sendPart()
    if (first.isAborted()) return
    if (isComplete) first.onSent()
    else first.onPart()
  }
}
