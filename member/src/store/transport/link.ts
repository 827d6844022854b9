// One established peer connection, in either direction. It has a frame parser, keep-alive, and a
// bounded send queue that is written once per turn. Frames go from the dialler to the acceptor, and
// only pongs come back. A link knows nothing about members or messages.

import { Buffer } from 'node:buffer'
import type { Clock } from '../../../../lib/clock.ts'
import { FRAME_TYPE, type Frame, FrameParser, frameBytes, frameOf, packFrames } from './frame.ts'
import type { TransportLimits, TransportMetrics } from './options.ts'
import { paceOfPing, pingNumber } from './ping.ts'
import { RoundTrip } from './round-trip.ts'
import type { Socket } from './socket.ts'
import { LARGE_MESSAGE_BYTES, type Pace } from './transport.ts'

/** Why a link closed other than by `end` or `destroy`. */
export type LinkClosure =
  /** The other side closed it. `goodbye` is true if it announced that. */
  | { readonly kind: 'ended'; readonly goodbye: boolean }
  | { readonly kind: 'failed'; readonly cause: Error }
  /** A frame or its payload was invalid. */
  | { readonly kind: 'malformed'; readonly fault: string }
  /** The keep-alive timed out. */
  | { readonly kind: 'silent' }

interface LinkOptions {
  readonly socket: Socket
  /** `dialled` links send messages and pings, `accepted` ones receive them and send pongs. */
  readonly direction: 'dialled' | 'accepted'
  readonly limits: TransportLimits
  readonly metrics: TransportMetrics
  readonly clock: Clock
  /** Receives a message on an accepted link, and returns its fault if it is invalid. */
  readonly onMessage: (type: number, payload: Uint8Array) => string | undefined
  /** Called when any frame has arrived. */
  readonly onHeard: () => void
  /** A part of a large frame arrived. */
  readonly onSending: () => void
  /** Called at most once, and never after `end` or `destroy`. */
  readonly onClosed: (closure: LinkClosure) => void
}

/**
 * This schedules microtasks, because `queueMicrotask` creates an `async_hooks` resource for each.
 */
const RESOLVED = Promise.resolve()

const GOODBYE: Frame = frameOf(FRAME_TYPE.goodbye, new Uint8Array(0))

export class Link {
  readonly #options: LinkOptions
  readonly #socket: Socket
  readonly #parser: FrameParser
  readonly #roundTrip: RoundTrip
  #state: 'open' | 'ending' | 'closed' = 'open'
  #queue: Frame[] = []
  /** The remainder of a frame that is larger than one write. It is sent before the queue. */
  #rest: Uint8Array | undefined
  /** The bytes in `#queue` and `#rest`. */
  #queueBytes = 0
  /** A flush is due at the end of this turn. */
  #scheduled = false
  /** True while the socket applies backpressure, until `drain`. */
  #blocked = false
  #goodbye = false
  #failure: Error | undefined
  #heardFrames = 0
  #pings = 0
  /** The payload of the last ping. Before the first, it is a number that the dialler does not time. */
  #lastPing: Uint8Array = new Uint8Array(4).fill(0xff)
  #peerPace: Pace | undefined
  /** True if a large frame was arriving in this keep-alive period, and no ping has come since. */
  #isPongOwed = false
  /** Keep-alive periods since anything was heard. */
  #silentPeriods = 0
  /** The bytes handed to the kernel as of one period ago, if more were waiting then. */
  #leftBytes: number | undefined

  constructor(options: LinkOptions) {
    this.#options = options
    this.#socket = options.socket
    this.#roundTrip = new RoundTrip(options.clock)
    this.#parser = new FrameParser({
      maxFrameBytes: options.limits.maxFrameBytes,
      onFrame: (type, payload) => this.#receive(type, payload),
    })
  }

  /** Starts reading. `head` holds the bytes that arrived right after the handshake. */
  start(head: Buffer): void {
    const socket = this.#socket
    socket.setNoDelay(true)
    socket.setTimeout(0)
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    socket.on('drain', () => {
      this.#blocked = false
      this.#flush()
    })
    socket.on('error', (error) => {
      this.#failure = error
    })
    socket.on('end', () => this.#close({ kind: 'ended', goodbye: this.#goodbye }))
    socket.on('close', () => {
      const cause = this.#failure
      this.#close(
        cause === undefined ? { kind: 'ended', goodbye: this.#goodbye } : { kind: 'failed', cause },
      )
    })
    if (head.length > 0) this.#onData(head)
    if (this.#state === 'open') socket.resume()
  }

  get isOpen(): boolean {
    return this.#state === 'open'
  }

  get roundTripsMs(): readonly number[] {
    return this.#roundTrip.recentMs
  }

  /** The pace in the last ping that arrived. */
  get peerPace(): Pace | undefined {
    return this.#peerPace
  }

  /** Bytes that have not left the process. */
  get backlogBytes(): number {
    return this.#queueBytes + this.#socket.writableLength
  }

  /**
   * Queues a frame for the end of this turn. Returns false if it was dropped, because the queue is
   * full or the link is closed.
   */
  maybeSend(frame: Frame): boolean {
    if (this.#state !== 'open') return false
    const { sendQueueBytes, sendQueueCount } = this.#options.limits
    const bytes = this.backlogBytes + frameBytes(frame)
    if (this.#queue.length >= sendQueueCount || bytes > sendQueueBytes) return false
    this.#enqueue(frame)
    return true
  }

  /**
   * Runs one keep-alive period: closes the link if it was silent too long, and pings if dialled.
   */
  keepAlive(pace?: Pace): void {
    if (this.#state !== 'open') return
    this.#silentPeriods = this.#isMoving() ? 0 : this.#silentPeriods + 1
    const { keepAliveMs, keepAliveTimeoutMs } = this.#options.limits
    // Count periods instead of time. Timer calls that a process pause skipped are not made up for,
    // so waiting data is read before the link counts as silent.
    if (this.#silentPeriods >= Math.max(2, Math.ceil(keepAliveTimeoutMs / keepAliveMs))) {
      this.#close({ kind: 'silent' })
      return
    }
    if (this.#options.direction !== 'dialled') {
      // The pings wait behind bulk data, perhaps in buffers whose progress the dialler cannot see.
      if (this.#isPongOwed) this.#pong()
      return
    }
    const number = Buffer.allocUnsafe(4)
    number.writeUInt32BE(pingNumber(this.#pings++, pace))
    this.#roundTrip.pinged(number.readUInt32BE())
    // A full queue needs no ping: its progress shows whether the peer reads.
    this.maybeSend(frameOf(FRAME_TYPE.ping, number))
  }

  /** Writes the queue, sends a goodbye and ends the connection. No callback follows. */
  end(): void {
    if (this.#state !== 'open') return
    if (this.#options.direction === 'dialled') this.#enqueue(GOODBYE)
    this.#state = 'ending'
    this.#flush()
  }

  /** Closes immediately and discards the queue. No callback follows. */
  destroy(): void {
    this.#state = 'closed'
    this.#queue = []
    this.#rest = undefined
    this.#queueBytes = 0
    this.#socket.destroy()
  }

  #enqueue(frame: Frame): void {
    this.#queue.push(frame)
    this.#queueBytes += frameBytes(frame)
    if (this.#scheduled || this.#blocked) return
    if (frame.departure === 'withNext' && this.#queue.length === 1) return
    this.#scheduled = true
    // Responses to clients are also sent in a microtask, which is queued later than this one.
    const due = frame.departure === 'afterAnswers' ? RESOLVED.then(() => undefined) : RESOLVED
    void due.then(this.#onEndOfTurn)
  }

  readonly #onEndOfTurn = (): void => {
    this.#scheduled = false
    this.#flush()
  }

  #flush(): void {
    if (this.#state === 'closed' || this.#blocked) return
    while (!this.#blocked) {
      if (this.#rest !== undefined) this.#write([this.#rest])
      else if (this.#queue.length > 0) this.#writeBatch()
      else break
    }
    const isEmpty = this.#queue.length === 0 && this.#rest === undefined
    if (this.#state === 'ending' && isEmpty) this.#socket.end()
  }

  /** Writes the whole queue at once, or the first part of a long one. */
  #writeBatch(): void {
    const { limits, metrics } = this.#options
    let count = 0
    let bytes = 0
    while (count < this.#queue.length && (count === 0 || bytes < limits.writeBytes)) {
      bytes += frameBytes(this.#queue[count]!)
      count++
    }
    const batch = count === this.#queue.length ? this.#queue : this.#queue.slice(0, count)
    this.#queue = count === this.#queue.length ? [] : this.#queue.slice(count)
    this.#write(packFrames(batch))
    metrics.sent(count, bytes)
  }

  /**
   * Holds back the excess of the last chunk, because keep-alive sees only completed writes and not
   * the progress within one.
   */
  #write(chunks: Uint8Array[]): void {
    const { writeBytes } = this.#options.limits
    const last = chunks.at(-1)!
    this.#rest = last.length > writeBytes ? last.subarray(writeBytes) : undefined
    if (this.#rest !== undefined) chunks[chunks.length - 1] = last.subarray(0, writeBytes)
    const socket = this.#socket
    if (chunks.length > 1) socket.cork()
    for (const chunk of chunks) {
      this.#queueBytes -= chunk.length
      this.#blocked = !socket.write(chunk)
    }
    if (chunks.length > 1) socket.uncork()
  }

  #onData(chunk: Buffer): void {
    if (this.#state !== 'open') return
    this.#heardFrames = 0
    // A large frame may take longer than the keep-alive timeout, so any data counts.
    this.#silentPeriods = 0
    const fault = this.#parser.push(chunk)
    this.#options.metrics.received(this.#heardFrames, chunk.length)
    if (this.#heardFrames > 0) this.#options.onHeard()
    if (fault !== undefined) this.#close({ kind: 'malformed', fault })
    const isLarge = this.#parser.partialFrameBytes >= LARGE_MESSAGE_BYTES
    if (!isLarge || !this.isOpen || this.#options.direction === 'dialled') return
    this.#isPongOwed = true
    this.#options.onSending()
  }

  /** Returns false when nothing more may be read. */
  #receive(type: number, payload: Uint8Array): boolean {
    this.#heardFrames++
    const fault = this.#accept(type, payload)
    if (fault !== undefined) this.#close({ kind: 'malformed', fault })
    return this.#state === 'open'
  }

  #accept(type: number, payload: Uint8Array): string | undefined {
    if (this.#options.direction === 'dialled') {
      if (type !== FRAME_TYPE.pong) return 'frameType'
      if (payload.length !== 4) return 'pongLength'
      const ms = this.#roundTrip.ponged(Buffer.from(payload).readUInt32BE())
      if (ms !== undefined) this.#options.metrics.roundTrip?.(ms)
      return undefined
    }
    switch (type) {
      case FRAME_TYPE.raft:
      case FRAME_TYPE.node:
      case FRAME_TYPE.figures:
        return this.#options.onMessage(type, payload)
      case FRAME_TYPE.ping:
        if (payload.length !== 4) return 'pingLength'
        this.#lastPing = Uint8Array.from(payload)
        this.#peerPace = paceOfPing(Buffer.from(payload).readUInt32BE())
        this.#pong()
        return undefined
      case FRAME_TYPE.goodbye:
        this.#goodbye = true
        return undefined
      default:
        return 'frameType'
    }
  }

  #pong(): void {
    this.#isPongOwed = false
    // A dialler that does not read its pongs gets no more.
    if (this.#blocked || this.#queue.length >= PONGS_MAX) return
    this.maybeSend(frameOf(FRAME_TYPE.pong, this.#lastPing))
  }

  /** True if backlogged bytes have been sent since the last period, so the peer is reading. */
  #isMoving(): boolean {
    const socket = this.#socket
    const left = socket.bytesWritten - socket.writableLength
    const moving = this.#leftBytes !== undefined && left > this.#leftBytes
    this.#leftBytes = socket.writableLength > 0 ? left : undefined
    return moving
  }

  #close(closure: LinkClosure): void {
    const wasOpen = this.#state === 'open'
    this.destroy()
    if (wasOpen) this.#options.onClosed(closure)
  }
}

/** The limit on queued pongs. A dialler sends only one ping per period. */
const PONGS_MAX = 16
