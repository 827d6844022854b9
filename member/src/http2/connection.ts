// One connection of HTTP/2 from the server's side: frames in, frames out, windows both ways, and a bound for each thing that a client
// could send without end. What streams carry is their users' business.

import { Buffer } from 'node:buffer'
import type { Duplex } from 'node:stream'
import {
  ACK,
  COMPRESSION_ERROR,
  CONTINUATION,
  DATA,
  END_HEADERS,
  END_STREAM,
  ENHANCE_YOUR_CALM,
  FLOW_CONTROL_ERROR,
  FRAME_SIZE_ERROR,
  GOAWAY,
  HEAD_BYTES,
  HEADERS,
  NO_ERROR,
  PAYLOAD_BYTES,
  PING,
  PREFACE,
  PRIORITY,
  PROTOCOL_ERROR,
  PUSH_PROMISE,
  REFUSED_STREAM,
  RST_STREAM,
  SETTING,
  SETTINGS,
  STREAM_CLOSED,
  WINDOW_UPDATE,
  WITH_PRIORITY,
} from './frames.ts'
import { BOUNDS, Failure, type Http2Limits, unpadded } from './failure.ts'
import { FrameWriter } from './frame-writer.ts'
import { HeaderBlock } from './header-block.ts'
import { type Field, HeaderReader, NO_TABLE, TABLE_BYTES, Unpackable } from './hpack.ts'
import { Http2Stream, type StreamCarrier, type StreamUser } from './stream.ts'

export interface Http2Options {
  readonly limits: Http2Limits
  /** Takes a new stream. */
  readonly accept: (stream: Http2Stream, fields: readonly Field[]) => StreamUser
  /** A ping that is no answer. Returns whether the client has sent too many. */
  readonly onPing: () => boolean
  readonly onClose: () => void
}

const WINDOW_MAX = 2 ** 31 - 1
const INITIAL_WINDOW_BYTES = 65_535

export class ServerConnection implements StreamCarrier {
  readonly #socket: Duplex
  readonly #options: Http2Options
  readonly #reader = new HeaderReader()
  readonly #streams = new Map<number, Http2Stream>()
  /** Of streams that are over. */
  readonly #gone: Http2Stream[] = []
  readonly #writer: FrameWriter
  /** The beginning of a frame whose end has not come. */
  #partial: Buffer = Buffer.alloc(0)
  #hasPreface = false
  #lastStream = 0
  /** Headers whose end has not come. */
  #headers: HeaderBlock | undefined
  #headerLooks = 0
  sendWindow = INITIAL_WINDOW_BYTES
  #receiveWindow: number
  #streamSendWindow = INITIAL_WINDOW_BYTES
  payloadBytes = PAYLOAD_BYTES
  unsentBytes = 0
  #resets = 0
  #emptyFrames = 0
  #isClosing = false
  #isFailing = false
  #isOver = false
  #lateLooks = 0
  #isHeldBack = false
  /** Whether the client keeps fields that it is told to remember. */
  mayRemember = true
  /** Headers begin with the size of the table once that has shrunk. */
  #owesTableSize = false

  constructor(socket: Duplex, options: Http2Options) {
    this.#socket = socket
    this.#options = options
    const { limits } = options
    this.#receiveWindow = limits.windowBytes
    this.#writer = new FrameWriter(socket, () => this.#flushed())
    this.#writer.settings([
      [SETTING.streamsMax, limits.streamsMax],
      [SETTING.streamWindowBytes, limits.streamWindowBytes],
      [SETTING.headerBytesMax, limits.headerBytesMax],
    ])
    this.#writer.windowUpdate(0, limits.windowBytes - INITIAL_WINDOW_BYTES)
    socket.on('data', (chunk: Buffer) => this.#read(chunk))
    socket.on('drain', () => this.#drained())
    socket.on('end', () => this.#over())
    // `close` follows, and says it all.
    socket.on('error', () => undefined)
    socket.once('close', () => {
      this.#over()
      options.onClose()
    })
  }

  /** Whether the socket takes more. */
  get isFlowing(): boolean {
    return this.#writer.isFlowing
  }

  /** What the socket does not take waits in the streams, where it is counted. */
  get mayWrite(): boolean {
    this.#isHeldBack = this.#writer.waitingBytes >= BOUNDS.writtenBytes
    return !this.#isHeldBack
  }

  /** Takes no new streams, and ends with the last of them. */
  close(): void {
    if (this.#isClosing) return
    this.#isClosing = true
    this.#writer.goAway(this.#lastStream, NO_ERROR, '')
    this.#maybeEnd()
  }

  /** To be called at intervals: resets are counted anew, and a client has until the second time to end headers or take our last words. */
  look(): void {
    this.#resets = 0
    if (this.#isOver && ++this.#lateLooks > 1) this.#socket.destroy()
    const isInHeaders = this.#headers !== undefined || this.#partial[3] === HEADERS
    if (isInHeaders && ++this.#headerLooks > 1) this.fail(ENHANCE_YOUR_CALM, 'headers do not end')
  }

  ping(): void {
    this.#writer.ping()
  }

  fail(code: number, reason: string): void {
    if (this.#isOver || this.#isFailing) return
    this.#isFailing = true
    this.#writer.goAway(this.#lastStream, code, reason)
    this.#writer.flush()
    this.#over()
  }

  // For streams

  writeHeaders(stream: number, block: Uint8Array, isLast: boolean): void {
    const whole = this.#owesTableSize ? Buffer.concat([NO_TABLE, block]) : block
    this.#owesTableSize = false
    this.#writer.headers(stream, whole, { isLast, bytesMax: this.payloadBytes })
  }

  writeData(stream: number, bytes: Uint8Array): void {
    this.#writer.data(stream, bytes)
    this.sendWindow -= bytes.length
  }

  writeReset(stream: number, code: number): void {
    this.#writer.reset(stream, code)
  }

  /** We have said our last word on it. */
  finished(stream: Http2Stream): void {
    stream.isCutShort = true
    this.forget(stream)
  }

  /** Its user hears of it once it has returned from what it is doing. */
  forget(stream: Http2Stream): void {
    if (stream.isClosed) return
    stream.isClosed = true
    stream.dropped()
    this.#gone.push(stream)
    this.#writer.wake()
  }

  // What comes

  #read(chunk: Buffer): void {
    if (this.#isOver) return
    try {
      let rest = this.#partial.length === 0 ? chunk : Buffer.concat([this.#partial, chunk])
      if (!this.#hasPreface) {
        const length = Math.min(rest.length, PREFACE.length)
        if (!rest.subarray(0, length).equals(PREFACE.subarray(0, length))) {
          throw new Failure(PROTOCOL_ERROR, 'this is not HTTP/2')
        }
        this.#hasPreface = length === PREFACE.length
        if (this.#hasPreface) rest = rest.subarray(length)
      }
      while (this.#hasPreface && rest.length >= HEAD_BYTES && !this.#isOver) {
        const length = (rest[0]! << 16) | (rest[1]! << 8) | rest[2]!
        if (length > PAYLOAD_BYTES) throw new Failure(FRAME_SIZE_ERROR, 'a frame is too large')
        if (rest.length < HEAD_BYTES + length) break
        const payload = rest.subarray(HEAD_BYTES, HEAD_BYTES + length)
        this.#frame(rest[3]!, rest[4]!, rest.readUInt32BE(5) & WINDOW_MAX, payload)
        rest = rest.subarray(HEAD_BYTES + length)
      }
      // A copy: the memory behind it may be large.
      this.#partial = Buffer.from(rest)
    } catch (error) {
      if (error instanceof Failure) this.fail(error.code, error.message)
      else if (error instanceof Unpackable) this.fail(COMPRESSION_ERROR, error.message)
      else throw error
    }
  }

  #frame(type: number, flags: number, stream: number, payload: Buffer): void {
    if (this.#headers !== undefined && (type !== CONTINUATION || stream !== this.#headers.stream)) {
      throw new Failure(PROTOCOL_ERROR, 'headers are interrupted')
    }
    switch (type) {
      case DATA:
        this.#data(flags, stream, payload)
        break
      case HEADERS:
        this.#beginHeaders(flags, stream, payload)
        break
      case CONTINUATION:
        this.#moreHeaders(flags, payload)
        break
      case SETTINGS:
        this.#settings(flags, stream, payload)
        break
      case PING:
        this.#ping(flags, payload)
        break
      case WINDOW_UPDATE:
        this.#windowUpdate(stream, payload)
        break
      case RST_STREAM:
        this.#reset(stream, payload)
        break
      case GOAWAY:
        this.close()
        break
      case PUSH_PROMISE:
        throw new Failure(PROTOCOL_ERROR, 'clients promise nothing')
      case PRIORITY:
        if (payload.length !== 5) throw new Failure(FRAME_SIZE_ERROR, 'a priority has 5 bytes')
        this.#countEmpty()
        break
      default:
        this.#countEmpty()
    }
  }

  /** Counts what costs a client nothing and us some work. */
  #countEmpty(): void {
    if (++this.#emptyFrames > BOUNDS.emptyFrames) {
      throw new Failure(ENHANCE_YOUR_CALM, 'too many frames that say nothing')
    }
  }

  #data(flags: number, id: number, payload: Buffer): void {
    const { length } = payload
    if (id === 0 || id > this.#lastStream) throw new Failure(PROTOCOL_ERROR, 'data of no stream')
    this.#receiveWindow -= length
    if (this.#receiveWindow < 0) throw new Failure(FLOW_CONTROL_ERROR, 'more data than was agreed')
    const { windowBytes, streamWindowBytes } = this.#options.limits
    if (this.#receiveWindow < windowBytes / 2) {
      this.#writer.windowUpdate(0, windowBytes - this.#receiveWindow)
      this.#receiveWindow = windowBytes
    }
    const stream = this.#streams.get(id)
    // What was on its way when the stream ended.
    if (stream === undefined) return
    const isLast = (flags & END_STREAM) !== 0
    if (stream.isClosed) {
      stream.isClientDone ||= isLast
      return
    }
    if (stream.isClientDone) {
      stream.reset(STREAM_CLOSED)
      return
    }
    stream.receiveWindow -= length
    if (stream.receiveWindow < 0) {
      stream.reset(FLOW_CONTROL_ERROR)
      return
    }
    if (length === 0 && !isLast) this.#countEmpty()
    else this.#emptyFrames = 0
    const bytes = unpadded(flags, payload)
    if (bytes.length > 0) stream.user.data(bytes)
    if (stream.isClosed) return
    if (isLast) {
      stream.isClientDone = true
      stream.user.halfClosed()
    } else if (stream.receiveWindow < streamWindowBytes / 2) {
      this.#writer.windowUpdate(id, streamWindowBytes - stream.receiveWindow)
      stream.receiveWindow = streamWindowBytes
    }
  }

  #beginHeaders(flags: number, stream: number, payload: Buffer): void {
    if (stream % 2 === 0) throw new Failure(PROTOCOL_ERROR, 'headers of no stream')
    const whole = unpadded(flags, payload)
    const bytes = (flags & WITH_PRIORITY) === 0 ? whole : whole.subarray(5)
    if ((flags & END_HEADERS) === 0) this.#headers = new HeaderBlock(stream, flags, bytes)
    else this.#headersOf(stream, flags, bytes)
  }

  #moreHeaders(flags: number, payload: Buffer): void {
    const headers = this.#headers
    if (headers === undefined) throw new Failure(PROTOCOL_ERROR, 'headers go on that had ended')
    if (payload.length === 0) this.#countEmpty()
    headers.add(payload, this.#options.limits.headerBytesMax)
    if ((flags & END_HEADERS) === 0) return
    this.#headers = undefined
    this.#headersOf(headers.stream, headers.flags, headers.whole())
  }

  #headersOf(id: number, flags: number, block: Uint8Array): void {
    const { limits, accept } = this.#options
    // Read in any case: both sides have to keep the same table.
    const fields = this.#reader.read(block, limits.headerBytesMax)
    this.#emptyFrames = 0
    this.#headerLooks = 0
    const isLast = (flags & END_STREAM) !== 0
    const known = this.#streams.get(id)
    if (known !== undefined) {
      if (known.isClientDone || !isLast) {
        known.reset(PROTOCOL_ERROR)
        return
      }
      known.isClientDone = true
      known.user.halfClosed()
      return
    }
    if (id <= this.#lastStream) {
      this.writeReset(id, STREAM_CLOSED)
      this.#countReset()
      return
    }
    this.#lastStream = id
    if (this.#isClosing || this.#streams.size - this.#gone.length >= limits.streamsMax) {
      this.writeReset(id, REFUSED_STREAM)
      this.#countReset()
      return
    }
    if (fields === undefined) {
      this.writeReset(id, ENHANCE_YOUR_CALM)
      this.#countReset()
      return
    }
    const stream = new Http2Stream(this, id, [this.#streamSendWindow, limits.streamWindowBytes])
    this.#streams.set(id, stream)
    const user = accept(stream, fields)
    stream.user = user
    if (isLast && !stream.isClosed) {
      stream.isClientDone = true
      user.halfClosed()
    }
  }

  #settings(flags: number, stream: number, payload: Buffer): void {
    if (stream !== 0) throw new Failure(PROTOCOL_ERROR, 'settings of a stream')
    if ((flags & ACK) !== 0) return
    if (payload.length % 6 !== 0) throw new Failure(FRAME_SIZE_ERROR, 'settings are cut short')
    for (let at = 0; at < payload.length; at += 6) {
      this.#setting(payload.readUInt16BE(at), payload.readUInt32BE(at + 2))
    }
    this.#countEmpty()
    this.#writer.settingsTaken()
    this.#answered()
  }

  #setting(name: number, value: number): void {
    if (name === SETTING.tableBytes) {
      if (value < TABLE_BYTES) {
        this.mayRemember = false
        this.#owesTableSize = true
      }
    } else if (name === SETTING.streamWindowBytes) {
      if (value > WINDOW_MAX) throw new Failure(FLOW_CONTROL_ERROR, 'a window is too large')
      const more = value - this.#streamSendWindow
      this.#streamSendWindow = value
      for (const stream of this.#streams.values()) stream.sendWindow += more
      if (more > 0) this.#flushStreams()
    } else if (name === SETTING.payloadBytes) {
      if (value < PAYLOAD_BYTES || value >= 2 ** 24)
        throw new Failure(PROTOCOL_ERROR, 'no such frame size')
      this.payloadBytes = value
    }
  }

  #ping(flags: number, payload: Buffer): void {
    if (payload.length !== 8) throw new Failure(FRAME_SIZE_ERROR, 'a ping has 8 bytes')
    if ((flags & ACK) !== 0) return
    if (this.#options.onPing()) throw new Failure(ENHANCE_YOUR_CALM, 'too_many_pings')
    this.#writer.pong(payload)
    this.#answered()
  }

  #windowUpdate(id: number, payload: Buffer): void {
    if (payload.length !== 4) throw new Failure(FRAME_SIZE_ERROR, 'a window update has 4 bytes')
    const more = payload.readUInt32BE(0) & WINDOW_MAX
    if (id === 0) {
      if (more === 0) throw new Failure(PROTOCOL_ERROR, 'a window grows by nothing')
      this.sendWindow += more
      if (this.sendWindow > WINDOW_MAX)
        throw new Failure(FLOW_CONTROL_ERROR, 'a window is too large')
      if (this.unsentBytes > 0) this.#flushStreams()
      return
    }
    if (id > this.#lastStream) throw new Failure(PROTOCOL_ERROR, 'a window of no stream')
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    if (more === 0 || stream.sendWindow + more > WINDOW_MAX) {
      stream.reset(more === 0 ? PROTOCOL_ERROR : FLOW_CONTROL_ERROR)
      return
    }
    stream.sendWindow += more
    this.#flushStream(stream)
  }

  #reset(id: number, payload: Buffer): void {
    if (payload.length !== 4) throw new Failure(FRAME_SIZE_ERROR, 'a reset has 4 bytes')
    if (id === 0 || id > this.#lastStream) throw new Failure(PROTOCOL_ERROR, 'a reset of no stream')
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    this.#countReset()
    this.forget(stream)
  }

  #countReset(): void {
    if (++this.#resets > BOUNDS.resets)
      throw new Failure(ENHANCE_YOUR_CALM, 'too many streams are reset')
  }

  // What goes

  #flushStreams(): void {
    this.#isHeldBack = false
    for (const stream of this.#streams.values()) {
      if (this.sendWindow <= 0) return
      this.#flushStream(stream)
    }
  }

  #flushStream(stream: Http2Stream): void {
    if (stream.unsentBytes === 0) return
    stream.flush()
    if (stream.unsentBytes === 0 && !stream.isClosed && this.isFlowing) stream.user.drained()
  }

  /** A client that asks and does not read holds no more than this of us. */
  #answered(): void {
    if (this.#writer.waitingBytes > BOUNDS.unansweredBytes && !this.isFlowing) {
      throw new Failure(ENHANCE_YOUR_CALM, 'answers are not read')
    }
  }

  #flushed(): void {
    for (const stream of this.#gone.splice(0)) {
      this.#streams.delete(stream.id)
      // A client that still sends need not go on.
      if (stream.isCutShort && !stream.isClientDone) this.writeReset(stream.id, NO_ERROR)
      stream.user.closed()
    }
    // What the socket has taken at once has made room without a word.
    if (this.#isHeldBack && this.isFlowing) this.#flushStreams()
    this.#maybeEnd()
    this.#checkUnsent()
  }

  #checkUnsent(): void {
    const more = this.unsentBytes - this.#options.limits.unsentBytesMax
    if (more <= 0) return
    // One answer may be as large as it likes.
    for (const { unsentBytes } of this.#streams.values()) if (unsentBytes >= more) return
    this.fail(ENHANCE_YOUR_CALM, 'answers are not read')
  }

  #drained(): void {
    this.#writer.isFlowing = true
    for (const stream of this.#streams.values()) {
      if (stream.unsentBytes === 0) stream.user.drained()
      else this.#flushStream(stream)
    }
  }

  #maybeEnd(): void {
    if (!this.#isClosing || this.#streams.size > 0 || this.#isOver) return
    this.#writer.flush()
    this.#over()
  }

  #over(): void {
    if (this.#isOver) return
    this.#isOver = true
    for (const stream of this.#streams.values()) this.forget(stream)
    for (const { user } of this.#gone.splice(0)) user.closed()
    if (!this.#socket.destroyed) this.#socket.end(() => this.#socket.destroy())
  }
}
