// One direction of a simulated TCP connection: bytes come out as they went in, in pieces of other sizes, after a delay, at
// the speed of the wire, and no more of them wait than the buffers of two systems hold. A wire that is cut keeps what it has
// until it is whole again.

import { Buffer } from 'node:buffer'
import type { Prng } from '../../lib/prng.ts'
import type { World } from '../../member/src/simulator/environment/world.ts'

export interface WireProfile {
  readonly delayMinMs: number
  readonly delayMaxMs: number
  readonly bytesPerMs: number
  /** Bytes that the systems hold between a write and the read of it. */
  readonly bufferBytes: number
  /** Bytes that wait in a socket before it says that it has enough. */
  readonly writableBytes: number
  /** Largest part of a write that travels in one piece, and arrives alone or with others. */
  readonly pieceBytesMax: number
}

/** Who reads. */
export interface Reader {
  /** Runs `take` when the process has time for it. */
  schedule(delayMs: number, take: () => void): void
  /** Returns whether it wants more at once. */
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
  /** Bytes arrive that nobody will read. */
  readonly onUnread: () => void
}

export class Pipe {
  readonly #options: PipeOptions
  /** Written and not yet taken by the system. */
  #written: Uint8Array[] = []
  #onTaken: (() => void) | undefined
  #pieces: Piece[] = []
  #heldBytes = 0
  #lastAtMs = 0
  #isCut = false
  /** The reader has asked for bytes and did not get any since. */
  #isWanted = true
  #isReading = false
  #isAbandoned = false
  #isEnded = false
  #damageAt: number | undefined
  /** Bytes that the system took over from the writer so far. */
  takenBytes = 0

  constructor(options: PipeOptions) {
    this.#options = options
  }

  /** Bytes on their way, those that wait for the reader included. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  /** `onTaken` follows once the system has all of it; true: it has already, and no call follows. */
  write(chunks: readonly Uint8Array[], onTaken: () => void): boolean {
    if (this.#isAbandoned || this.#isEnded) {
      for (const { length } of chunks) this.takenBytes += length
      this.#tellUnread()
      return true
    }
    this.#written = [...chunks]
    this.#take()
    if (this.#written.length === 0) return true
    this.#onTaken = onTaken
    return false
  }

  /** No byte follows; what the system has still arrives. */
  end(): void {
    this.#finish('end')
  }

  /** The connection is gone: what is on its way is lost, and the reader is told. */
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

  /** Changes one bit of a byte among the next `within` ones that are taken. */
  damage(within: number): void {
    this.#damageAt = this.takenBytes + this.#options.prng.next(within)
  }

  /** The reader has closed its end. */
  abandon(): void {
    if (this.#isAbandoned) return
    this.#isAbandoned = true
    if (this.#heldBytes > 0) this.#tellUnread()
    this.#pieces = []
    this.#heldBytes = 0
    this.#written = []
    this.#onTaken = undefined
  }

  /** The reader wants bytes. */
  want(): void {
    this.#isWanted = true
    this.#read()
  }

  #tellUnread(): void {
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
      const room = wire.bufferBytes - this.#heldBytes
      // As TCP does: a little room is not filled byte by byte.
      if (room < Math.min(chunk.length, wire.bufferBytes / 4)) return
      const pieceBytes = prng.next(4) === 0 ? prng.next(TINY_BYTES) : prng.next(wire.pieceBytesMax)
      const length = Math.min(chunk.length, room, 1 + pieceBytes)
      // The system copies: whoever writes to the chunk too early would be seen.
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
