// Writes long responses to a stream in slices, as the client reads. A socket reports progress only
// when a whole write is done, so the reader of one large write would look stalled.

import { Buffer } from 'node:buffer'
import type { Writable } from 'node:stream'
import { systemTimers } from '../../../../lib/clock.ts'
import type { Account, Backlog } from './account.ts'

export const SLICE_BYTES = 64 * 1024
/** A chunk up to this size is not worth cutting. */
const WHOLE_BYTES_MAX = 2 * SLICE_BYTES
/** This estimates the objects behind one queued response. */
const QUEUED_BYTES = 256
/** Slices may be encoded on demand, so the event loop turns after this many bytes of them. */
const TURN_BYTES = 8 * SLICE_BYTES

interface Queued {
  readonly slices: Iterator<Uint8Array>
  readonly heldBytes: number
  next: Queued | undefined
}

export function* slicesOf(bytes: Uint8Array): Generator<Uint8Array, void> {
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) yield bytes.subarray(at, at + SLICE_BYTES)
}

/** Joins short texts and cuts long ones. A text must not end within a surrogate pair. */
export function* slicesOfTexts(texts: Iterable<string>): Generator<Uint8Array, void> {
  let joined = ''
  for (const text of texts) {
    if (joined.length + text.length > SLICE_BYTES) {
      yield* slicesOf(Buffer.from(joined))
      joined = ''
    }
    joined += text
  }
  yield* slicesOf(Buffer.from(joined))
}

/** Lets many readers go through the same slices. The fastest reader has each one encoded. */
export function shareSlices(slices: Iterator<Uint8Array>): () => Iterator<Uint8Array> {
  const results: IteratorResult<Uint8Array>[] = []
  return () => {
    let at = 0
    return { next: () => (results[at++] ??= slices.next()) }
  }
}

/** The owner calls `drained` on the stream's `drain` event. Writes after `end` are dropped. */
export class SlicedWriter implements Backlog {
  readonly #stream: Writable
  readonly #account: Account | undefined
  #first: Queued | undefined
  #last: Queued | undefined
  #queuedBytes = 0
  #isBlocked = false
  #isEnding = false
  #bytesSincePause = 0
  #isPaused = false

  constructor(stream: Writable, account: Account | undefined) {
    this.#stream = stream
    this.#account = account
  }

  /** True if further writes would only wait in memory. */
  get isBlocked(): boolean {
    return this.#isBlocked
  }

  write(chunk: string | Uint8Array): void {
    if (this.#isEnding) return
    if (this.#isBlocked || chunk.length > WHOLE_BYTES_MAX) {
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk
      this.writeSlices(slicesOf(bytes), bytes.length)
      return
    }
    this.#isBlocked = !this.#stream.write(chunk)
    this.#account?.wrote(chunk.length, this)
  }

  /** `slices` may encode on demand. The budget is charged `heldBytes` until the last has left. */
  writeSlices(slices: Iterator<Uint8Array>, heldBytes: number): void {
    if (this.#isEnding) return
    const queued = { slices, heldBytes: heldBytes + QUEUED_BYTES, next: undefined }
    if (this.#last === undefined) this.#first = queued
    else this.#last.next = queued
    this.#last = queued
    this.#queuedBytes += queued.heldBytes
    this.#flush()
    this.#account?.wrote(queued.heldBytes, this)
  }

  /** Ends the stream after everything that is queued. */
  end(last: string | Uint8Array = ''): void {
    if (this.#isEnding) return
    const isDirect = this.#first === undefined && last.length <= WHOLE_BYTES_MAX
    if (!isDirect) this.write(last)
    this.#isEnding = true
    if (isDirect) {
      this.#stream.end(last === '' ? undefined : last)
      this.#account?.wrote(last.length, this)
    } else if (this.#first === undefined) this.#stream.end()
  }

  drained(): void {
    this.#isBlocked = false
    this.#flush()
  }

  // Backlog

  get writableLength(): number {
    return this.#stream.writableLength + this.#queuedBytes
  }

  get destroyed(): boolean {
    return this.#stream.destroyed
  }

  once(event: 'close', listener: () => void): void {
    this.#stream.once(event, listener)
  }

  /** A socket whose client keeps up drains without a turn of the event loop. */
  #pause(): void {
    this.#isBlocked = true
    if (this.#isPaused) return
    this.#isPaused = true
    systemTimers.endOfTurn(() => {
      this.#isPaused = false
      this.#bytesSincePause = 0
      // The owner resumes its own work on this event too.
      if (!this.#stream.destroyed) this.#stream.emit('drain')
    })
  }

  #flush(): void {
    while (this.#first !== undefined && !this.#isBlocked) {
      if (this.#bytesSincePause >= TURN_BYTES) return this.#pause()
      const slice = this.#first.slices.next()
      if (slice.done !== true) {
        this.#bytesSincePause += slice.value.length
        this.#isBlocked = !this.#stream.write(slice.value)
        continue
      }
      this.#queuedBytes -= this.#first.heldBytes
      this.#first = this.#first.next
      if (this.#first !== undefined) continue
      this.#last = undefined
      if (this.#isEnding) this.#stream.end()
    }
  }
}
