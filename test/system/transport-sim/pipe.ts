// One direction of a simulated TCP connection. Bytes arrive in order, in pieces of different sizes,
// after a delay and at the speed of the link. No more bytes are in flight than the two kernels'
// buffers hold. A cut link keeps its bytes until it heals.

import { Buffer } from 'node:buffer'
import type { Prng } from '../../../lib/prng.ts'
import type { World } from '../../../member/src/simulator/environment/world.ts'

export interface WireProfile {
  readonly delayMinMs: number
  readonly delayMaxMs: number
  readonly bytesPerMs: number
  /** The bytes that the kernels buffer between a write and its read. */
  readonly bufferBytes: number
  /** The socket's high-water mark, beyond which it signals backpressure. */
  readonly writableBytes: number
  /**
   * The largest piece of a write that travels as a unit. It may arrive together with other pieces.
   */
  readonly pieceBytesMax: number
}

/** The reading end of a pipe. */
export interface Reader {
  /** Runs `take` when the process has time for it. */
  schedule(delayMs: number, take: () => void): void
  /** Returns true if the reader wants more immediately. */
  onBytes(bytes: Buffer): boolean
  onEnd(): void
  onReset(): void
}

interface Piece {
  readonly atMs: number
  readonly content: Buffer | 'end' | 'reset'
}

export interface PipeOptions {
  readonly world: World
  readonly prng: Prng
  readonly wire: WireProfile
  readonly reader: Reader
  /** This is called when bytes arrive that will never be read. */
  readonly onUnread: () => void
}

export class Pipe {
  readonly #options: PipeOptions
  /** The chunks that were written but that the kernel has not accepted yet. */
  #written: Uint8Array[] = []
  #onTaken: (() => void) | undefined
  #pieces: Piece[] = []
  #heldBytes = 0
  #lastAtMs = 0
  #isCut = false
  /** True while the reader wants more bytes. */
  #isWanted = true
  #isReading = false
  #isAbandoned = false
  #isEnded = false
  #damageAt: number | undefined
  /** The bytes that the kernel has accepted from the writer so far. */
  takenBytes = 0

  constructor(options: PipeOptions) {
    this.#options = options
  }

  /** The bytes in flight, including those that wait for the reader. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  /**
   * Returns true if the kernel accepts everything at once. Otherwise it calls `onTaken` once it
   * has.
   */
  write(chunks: readonly Uint8Array[], onTaken: () => void): boolean {
    if (this.#isAbandoned || this.#isEnded) {
      for (const { length } of chunks) this.takenBytes += length
      this.#reportUnread()
      return true
    }
    this.#written = [...chunks]
    this.#take()
    if (this.#written.length === 0) return true
    this.#onTaken = onTaken
    return false
  }

  /** Ends the stream. Bytes that the kernel has accepted still arrive. */
  end(): void {
    this.#finish('end')
  }

  /** Resets the connection. Bytes in flight are lost, and the reader is notified. */
  reset(): void {
    this.#pieces = []
    this.#heldBytes = 0
    this.#finish('reset')
  }

  cut(): void {
    this.#isCut = true
  }

  heal(): void {
    this.#isCut = false
    this.#read()
  }

  /** Flips one bit among the next `within` bytes that the kernel accepts. */
  damage(within: number): void {
    this.#damageAt = this.takenBytes + this.#options.prng.next(within)
  }

  /** Handles a reader that has closed its end. */
  abandon(): void {
    if (this.#isAbandoned) return
    this.#isAbandoned = true
    if (this.#heldBytes > 0) this.#reportUnread()
    this.#pieces = []
    this.#heldBytes = 0
    this.#written = []
    this.#onTaken = undefined
  }

  /** Signals that the reader wants bytes. */
  want(): void {
    this.#isWanted = true
    this.#read()
  }

  #reportUnread(): void {
    const { world, wire, onUnread } = this.#options
    world.schedule({ delayMs: wire.delayMinMs, run: () => world.act(onUnread) })
  }

  #finish(content: 'end' | 'reset'): void {
    this.#written = []
    this.#onTaken = undefined
    if (this.#isAbandoned || (this.#isEnded && content === 'end')) return
    this.#isEnded = true
    this.#send(content)
  }

  #take(): void {
    const { wire, prng } = this.#options
    while (this.#written.length > 0) {
      const chunk = this.#written[0]!
      const freeBytes = wire.bufferBytes - this.#heldBytes
      // Like TCP, the pipe does not fill a little free space byte by byte.
      if (freeBytes < Math.min(chunk.length, wire.bufferBytes / 4)) return
      const pieceBytes = prng.next(4) === 0 ? prng.next(TINY_BYTES) : prng.next(wire.pieceBytesMax)
      const length = Math.min(chunk.length, freeBytes, 1 + pieceBytes)
      // The kernel copies the bytes now, so a caller that reuses the chunk too early is detected.
      const bytes = Buffer.from(chunk.subarray(0, length))
      if (length === chunk.length) this.#written.shift()
      else this.#written[0] = chunk.subarray(length)
      this.#maybeDamage(bytes)
      this.takenBytes += length
      this.#heldBytes += length
      this.#send(bytes)
    }
  }

  #maybeDamage(bytes: Buffer): void {
    const at = this.#damageAt
    if (at === undefined || at >= this.takenBytes + bytes.length) return
    this.#damageAt = undefined
    bytes[at - this.takenBytes]! ^= 1 << this.#options.prng.next(8)
  }

  #send(content: Piece['content']): void {
    const { world, prng, wire } = this.#options
    const { delayMinMs, delayMaxMs, bytesPerMs } = wire
    const delayMs = delayMinMs + (prng.next(1000) * (delayMaxMs - delayMinMs)) / 1000
    const travelMs = typeof content === 'string' ? 0 : content.length / bytesPerMs
    const atMs = Math.max(this.#lastAtMs, world.nowMs + delayMs) + travelMs
    this.#lastAtMs = atMs
    this.#pieces.push({ atMs, content })
    this.#read()
  }

  /** Reads when the next piece has arrived and is wanted. */
  #read(): void {
    const next = this.#pieces[0]
    if (next === undefined || this.#isReading || this.#isCut || !this.#isWanted) return
    this.#isReading = true
    const { reader, world } = this.#options
    reader.schedule(Math.max(0, next.atMs - world.nowMs), () => {
      this.#isReading = false
      if (!this.#isCut) this.#deliver()
      this.#read()
    })
  }

  #deliver(): void {
    const { reader, world, prng } = this.#options
    const next = this.#pieces[0]
    if (next === undefined || next.atMs > world.nowMs) return
    if (next.content === 'end' || next.content === 'reset') {
      this.#pieces = []
      if (next.content === 'end') reader.onEnd()
      else reader.onReset()
      return
    }
    const joined: Buffer[] = []
    const joinedMax = 1 + prng.next(8)
    while (joined.length < joinedMax) {
      const piece = this.#pieces[0]
      if (piece === undefined || piece.atMs > world.nowMs) break
      if (typeof piece.content === 'string') break
      joined.push(piece.content)
      this.#pieces.shift()
    }
    const bytes = Buffer.concat(joined)
    this.#heldBytes -= bytes.length
    this.#isWanted = reader.onBytes(bytes)
    this.#takeMore()
  }

  #takeMore(): void {
    const had = this.#written.length
    this.#take()
    if (had === 0 || this.#written.length > 0) return
    const onTaken = this.#onTaken
    this.#onTaken = undefined
    onTaken?.()
  }
}

/** Some pieces are so small that they cut a frame's header. */
const TINY_BYTES = 12
