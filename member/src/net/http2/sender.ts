// The sending half of a connection: its flow control window, and the streams that wait for the
// window or the socket. Waiting streams take turns, so a long response starves no other. When a
// stream closes, the sender notifies its user once the frames have been flushed.

import { Buffer } from 'node:buffer'
import type { Duplex } from 'node:stream'
import { SerialTable } from '../../../../lib/serial-table.ts'
import { ClosedStreams } from './closed-streams.ts'
import { BOUNDS } from './failure.ts'
import type { FloodGuard } from './flood-guard.ts'
import { FrameWriter } from './frame-writer.ts'
import { INITIAL_WINDOW_BYTES, NO_ERROR, PAYLOAD_BYTES } from './frames.ts'
import { NO_TABLE } from './hpack.ts'
import type { Http2Stream, StreamCarrier } from './stream.ts'

export class Sender implements StreamCarrier {
  readonly writer: FrameWriter
  /** The open streams, and the closed ones whose users have not been notified yet. */
  readonly streams = new SerialTable<Http2Stream>()
  readonly closed = new ClosedStreams()
  readonly #guard: FloodGuard
  /** Streams with bytes that their own window would let through, in the order of their turns. */
  readonly #waiting = new Set<Http2Stream>()
  /** The closed streams whose users have not been notified yet. */
  #unnotified: Http2Stream[] = []
  sendWindow = INITIAL_WINDOW_BYTES
  payloadBytes = PAYLOAD_BYTES
  /**
   * True if the next header block must begin with a table size update, because the client shrank
   * its table.
   */
  owesTableSize = false

  constructor(socket: Duplex, guard: FloodGuard, onFlushed: () => void) {
    this.#guard = guard
    this.writer = new FrameWriter(socket, () => {
      this.notifyClosed()
      // A write that the socket completes at once frees capacity without a `drain` event.
      this.flushWaiting()
      onFlushed()
    })
  }

  get openCount(): number {
    return this.streams.size - this.#unnotified.length
  }

  get isFlowing(): boolean {
    return this.writer.isFlowing
  }

  /** Data beyond this limit waits in the streams, where the budget counts it. */
  get mayWrite(): boolean {
    return this.writer.waitingBytes < BOUNDS.writtenBytes
  }

  writeHeaders(stream: number, block: Uint8Array, isLast: boolean): void {
    const whole = this.owesTableSize ? Buffer.concat([NO_TABLE, block]) : block
    this.owesTableSize = false
    this.writer.headers(stream, whole, isLast, this.payloadBytes)
  }

  writeData(stream: number, bytes: Uint8Array): void {
    this.writer.data(stream, bytes)
    this.sendWindow -= bytes.length
    this.#guard.allowReplies()
  }

  writeEnd(stream: number): void {
    this.writer.end(stream)
  }

  writeReset(stream: number, code: number): void {
    this.writer.reset(stream, code)
    this.closed.reset(stream)
  }

  wait(stream: Http2Stream): void {
    if (stream.sendWindow > 0) this.#waiting.add(stream)
    // Waiting streams get their turn after each flush.
    this.writer.wake()
  }

  finished(stream: Http2Stream): void {
    stream.isCutShort = true
    this.#guard.completed()
    this.forget(stream)
  }

  /** Closes the stream. Its user is notified later, once the current callback has returned. */
  forget(stream: Http2Stream): void {
    if (stream.isClosed) return
    stream.isClosed = true
    stream.dropped()
    if (this.#waiting.size > 0) this.#waiting.delete(stream)
    this.#unnotified.push(stream)
    this.writer.wake()
  }

  notifyClosed(): void {
    if (this.#unnotified.length === 0) return
    const unnotified = this.#unnotified
    this.#unnotified = []
    for (const stream of unnotified) {
      this.streams.delete(stream.id)
      // This asks a client that is still sending to stop.
      if (stream.isCutShort && !stream.isClientDone) this.writeReset(stream.id, NO_ERROR)
      stream.user.closed()
    }
  }

  /**
   * Gives each waiting stream one turn, as far as the window and the socket allow. A stream with
   * data left goes to the back of the queue.
   */
  flushWaiting(): void {
    let turns = this.#waiting.size
    if (turns === 0) return
    for (const stream of this.#waiting) {
      if (turns-- === 0 || this.sendWindow <= 0 || !this.mayWrite) return
      this.#waiting.delete(stream)
      this.flushStream(stream)
    }
  }

  flushStream(stream: Http2Stream): void {
    if (stream.unsentBytes === 0) return
    stream.flush()
    if (stream.unsentBytes === 0 && !stream.isClosed && this.isFlowing) stream.user.drained()
  }

  /** Runs when the socket accepts data again. */
  drained(): void {
    this.writer.isFlowing = true
    const idle = [...this.streams.values()].filter(({ unsentBytes }) => unsentBytes === 0)
    this.flushWaiting()
    for (const stream of idle) if (!stream.isClosed) stream.user.drained()
  }
}
