// The server side of one HTTP/2 connection. It handles the client's frames, tracks the states of
// streams, and limits everything that a client could send without end. sender.ts handles the other
// direction. The users of streams interpret their content.

import type { Buffer } from 'node:buffer'
import type { Duplex } from 'node:stream'
import { BOUNDS, Failure, type Http2Limits, unpadded } from './failure.ts'
import { FloodGuard } from './flood-guard.ts'
import { FrameReader } from './frame-reader.ts'
import type { FrameWriter } from './frame-writer.ts'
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
  HEADERS,
  INITIAL_WINDOW_BYTES,
  NO_ERROR,
  PING,
  PRIORITY,
  PROTOCOL_ERROR,
  PUSH_PROMISE,
  REFUSED_STREAM,
  RST_STREAM,
  SETTING,
  SETTINGS,
  STREAM_CLOSED,
  WINDOW_MAX,
  WINDOW_UPDATE,
  WITH_PRIORITY,
} from './frames.ts'
import { HeaderBlock } from './header-block.ts'
import { type Field, HeaderReader, TABLE_BYTES, Unpackable } from './hpack.ts'
import { ANY_LENGTH, bodyBytesOf, isRegular, MALFORMED } from './request-fields.ts'
import { Sender } from './sender.ts'
import { readSettings } from './settings.ts'
import { Http2Stream, type StreamUser } from './stream.ts'

export interface Http2Options {
  readonly limits: Http2Limits
  /** Receives a new stream, whose fields are well-formed. */
  readonly accept: (stream: Http2Stream, fields: readonly Field[]) => StreamUser
  /**
   * Runs for each ping that is not an acknowledgement. Returns true if the client has sent too
   * many.
   */
  readonly onPing: () => boolean
  readonly onClose: () => void
}

const PRIORITY_BYTES = 5
const STREAM_ID_MAX = 2 ** 31 - 1
const NO_BYTES = new Uint8Array(0)
const NOT_READ = 'the client does not read its responses'

export class ServerConnection {
  readonly #socket: Duplex
  readonly #options: Http2Options
  readonly #frames = new FrameReader((type, flags, stream, payload) => {
    if (!this.#isOver) this.#frame(type, flags, stream, payload)
  })
  readonly #fields = new HeaderReader()
  readonly #guard = new FloodGuard()
  readonly #sender: Sender
  readonly #writer: FrameWriter
  readonly #streams: Sender['streams']
  #lastStream = 0
  /** The last stream ID in the server's GOAWAY, once that has been sent. */
  #lastServed: number | undefined
  /** The number of checks since `announceClose`, which leaves it undefined until then. */
  #announcedChecks: number | undefined
  /** The header block that is still incomplete. */
  #headers: HeaderBlock | undefined
  #headerChecks = 0
  /**
   * The fields of the last request and the body length that they declare. Most requests repeat
   * them.
   */
  #validatedFields: readonly Field[] | undefined
  #validatedBodyBytes = ANY_LENGTH
  #receiveWindow: number
  #streamSendWindow = INITIAL_WINDOW_BYTES
  #isOver = false
  #lateChecks = 0
  /**
   * True while the client's HPACK dynamic table has its full size, so that responses may use it.
   */
  mayIndex = true

  constructor(socket: Duplex, options: Http2Options) {
    this.#socket = socket
    this.#options = options
    const { limits } = options
    this.#receiveWindow = limits.windowBytes
    this.#sender = new Sender(socket, this.#guard, () => this.#flushed())
    this.#writer = this.#sender.writer
    this.#streams = this.#sender.streams
    this.#writer.settings([
      [SETTING.streamsMax, limits.streamsMax],
      [SETTING.streamWindowBytes, limits.streamWindowBytes],
      [SETTING.headerBytesMax, limits.headerBytesMax],
    ])
    this.#writer.windowUpdate(0, limits.windowBytes - INITIAL_WINDOW_BYTES)
    socket.on('data', (chunk: Buffer) => this.#read(chunk))
    socket.on('drain', () => this.#sender.drained())
    socket.on('end', () => this.#shutDown())
    // A TLS socket stays open after an error. The `close` event follows and cleans up.
    socket.on('error', () => socket.destroy())
    socket.once('close', () => {
      this.#shutDown()
      options.onClose()
    })
  }

  /** True if any stream is open. */
  get isBusy(): boolean {
    return this.#streams.size > 0
  }

  /** The bytes of frames that the kernel has not taken yet. */
  get waitingBytes(): number {
    return this.#writer.waitingBytes
  }

  /** The memory of incomplete frames and header blocks. */
  get unfinishedBytes(): number {
    return this.#frames.heldBytes + (this.#headers?.heldBytes ?? 0)
  }

  *users(): Generator<StreamUser, void> {
    for (const { user } of this.#streams.values()) yield user
  }

  /** True until the client has certainly sent its last request. */
  get mayGetRequests(): boolean {
    return this.#lastServed === undefined && !this.#isOver
  }

  /**
   * Tells the client to open no more streams, and closes once a ping shows that it knows (RFC 9113
   * §6.8). `close` alone refuses the requests that are on their way, and gRPC's Go client does not
   * send a large one again.
   */
  announceClose(): void {
    if (!this.mayGetRequests || this.#announcedChecks !== undefined) return
    this.#announcedChecks = 0
    this.#writer.goAway(STREAM_ID_MAX, NO_ERROR, '')
    this.ping()
  }

  /** Accepts no new streams, and closes the connection after the last open one. */
  close(): void {
    if (!this.mayGetRequests) return
    this.#lastServed = this.#lastStream
    this.#writer.goAway(this.#lastServed, NO_ERROR, '')
    this.#maybeEnd()
  }

  /**
   * Call this periodically. It restarts the flood counts. A client has until the second check to
   * complete a header block, to acknowledge `announceClose`, or to read the last frames of a
   * closing connection.
   */
  check(): void {
    this.#guard.check()
    this.#writer.shrink()
    if (this.#isOver && ++this.#lateChecks > 1) this.#socket.destroy()
    if (this.#announcedChecks !== undefined && ++this.#announcedChecks === 2) this.close()
    const isInHeaders = this.#headers !== undefined || this.#frames.isInHeaders
    if (isInHeaders && ++this.#headerChecks > 1)
      this.fail(ENHANCE_YOUR_CALM, 'unterminated header block')
  }

  ping(): void {
    this.#guard.allowReplies()
    this.#writer.ping()
  }

  fail(code: number, reason: string): void {
    if (this.#isOver) return
    this.#writer.goAway(this.#lastServed ?? this.#lastStream, code, reason)
    this.#shutDown()
  }

  #read(chunk: Buffer): void {
    if (this.#isOver) return
    try {
      this.#frames.push(chunk)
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
    if (stream !== 0 && (type === SETTINGS || type === PING || type === GOAWAY)) {
      throw new Failure(PROTOCOL_ERROR, 'connection-level frame with a stream id')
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
        this.#settings(flags, payload)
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
        if (payload.length < 8) throw new Failure(FRAME_SIZE_ERROR, 'truncated GOAWAY frame')
        this.#guard.countEmpty()
        this.close()
        break
      case PUSH_PROMISE:
        throw new Failure(PROTOCOL_ERROR, 'PUSH_PROMISE frame from a client')
      case PRIORITY:
        if (stream === 0) throw new Failure(PROTOCOL_ERROR, 'PRIORITY frame on an invalid stream')
        checkPriority(stream, payload)
        this.#guard.countEmpty()
        break
      default:
        this.#guard.countEmpty()
    }
  }

  #data(flags: number, id: number, payload: Buffer): void {
    const { length } = payload
    if (this.#isIdle(id)) throw new Failure(PROTOCOL_ERROR, 'DATA frame on an invalid stream')
    this.#receiveWindow -= length
    if (this.#receiveWindow < 0)
      throw new Failure(FLOW_CONTROL_ERROR, 'flow-control window exceeded')
    const { windowBytes, streamWindowBytes } = this.#options.limits
    if (this.#receiveWindow < windowBytes / 2) {
      this.#writer.windowUpdate(0, windowBytes - this.#receiveWindow)
      this.#receiveWindow = windowBytes
    }
    const bytes = unpadded(flags, payload)
    const isLast = (flags & END_STREAM) !== 0
    const stream = this.#streams.get(id)
    if (stream === undefined || stream.isClosed) {
      if (!this.#mayBeInFlight(id)) this.#refuse(id, STREAM_CLOSED)
      else if (bytes.length === 0) this.#guard.countReply()
      if (stream !== undefined) stream.isClientDone ||= isLast
      return
    }
    if (bytes.length === 0 && !isLast) this.#guard.countEmpty()
    else this.#guard.receivedContent()
    stream.receiveWindow -= length
    if (stream.isClientDone) this.#resetForError(stream, STREAM_CLOSED)
    else if (stream.receiveWindow < 0) this.#resetForError(stream, FLOW_CONTROL_ERROR)
    else if (!stream.received(bytes, isLast)) this.#resetForError(stream, PROTOCOL_ERROR)
    else if (!isLast && !stream.isClosed && stream.receiveWindow < streamWindowBytes / 2) {
      this.#writer.windowUpdate(id, streamWindowBytes - stream.receiveWindow)
      stream.receiveWindow = streamWindowBytes
    }
  }

  #beginHeaders(flags: number, stream: number, payload: Buffer): void {
    if (stream % 2 === 0) throw new Failure(PROTOCOL_ERROR, 'HEADERS frame on an invalid stream')
    let bytes = unpadded(flags, payload)
    if ((flags & WITH_PRIORITY) !== 0) {
      checkPriority(stream, bytes.subarray(0, PRIORITY_BYTES))
      bytes = bytes.subarray(PRIORITY_BYTES)
    }
    if ((flags & END_HEADERS) === 0) this.#headers = new HeaderBlock(stream, flags, bytes)
    else this.#headersOf(stream, flags, bytes)
  }

  #moreHeaders(flags: number, payload: Buffer): void {
    const headers = this.#headers
    if (headers === undefined) throw new Failure(PROTOCOL_ERROR, 'unexpected CONTINUATION frame')
    this.#guard.countEmpty()
    headers.add(payload, this.#options.limits.headerBytesMax)
    if ((flags & END_HEADERS) === 0) return
    this.#headers = undefined
    this.#headersOf(headers.stream, headers.flags, headers.whole())
  }

  #headersOf(id: number, flags: number, block: Uint8Array): void {
    // The block is always decoded, because both sides must keep the same dynamic table.
    const fields = this.#fields.read(block, this.#options.limits.headerBytesMax)
    this.#guard.receivedContent()
    this.#headerChecks = 0
    const isLast = (flags & END_STREAM) !== 0
    if (id > this.#lastStream) {
      this.#open(id, fields, isLast)
      return
    }
    const stream = this.#streams.get(id)
    if (stream === undefined || stream.isClosed) this.#lateHeaders(id)
    else if (stream.isClientDone) this.#resetForError(stream, STREAM_CLOSED)
    else if (!isLast || fields?.every(isRegular) !== true || !stream.received(NO_BYTES, true)) {
      this.#resetForError(stream, PROTOCOL_ERROR)
    }
  }

  #lateHeaders(id: number): void {
    if (this.#sender.closed.wasSkipped(id))
      throw new Failure(PROTOCOL_ERROR, 'a stream is out of order')
    if (!this.#mayBeInFlight(id))
      throw new Failure(STREAM_CLOSED, 'HEADERS frame on a closed stream')
    this.#guard.countReply()
  }

  /**
   * True if the server closed this stream, and the client may legitimately still be sending on it.
   */
  #mayBeInFlight(id: number): boolean {
    return this.#streams.get(id)?.isClientDone === false || this.#sender.closed.mayBeInFlight(id)
  }

  /** `fields` is undefined if the headers were too large. */
  #open(id: number, fields: readonly Field[] | undefined, isLast: boolean): void {
    const { limits, accept } = this.#options
    const sender = this.#sender
    sender.closed.opened(id, this.#lastStream)
    this.#lastStream = id
    this.#guard.allowReplies()
    const isFull = sender.openCount >= limits.streamsMax
    if (isFull || this.#lastServed !== undefined) {
      this.#refuse(id, REFUSED_STREAM)
      return
    }
    const bodyBytes = fields === undefined ? MALFORMED : this.#bodyBytesOf(fields)
    if (fields === undefined || bodyBytes === MALFORMED || (isLast && bodyBytes > 0)) {
      this.#refuse(id, fields === undefined ? ENHANCE_YOUR_CALM : PROTOCOL_ERROR)
      return
    }
    const stream = new Http2Stream(sender, id, this.#streamSendWindow, limits.streamWindowBytes)
    stream.bodyBytesLeft = bodyBytes
    stream.isClientDone = isLast
    sender.streams.add(id, stream)
    stream.user = accept(stream, fields)
    if (isLast && !stream.isClosed) stream.user.halfClosed()
  }

  #bodyBytesOf(fields: readonly Field[]): number {
    if (fields !== this.#validatedFields) {
      this.#validatedFields = fields
      this.#validatedBodyBytes = bodyBytesOf(fields)
    }
    return this.#validatedBodyBytes
  }

  /** True if the client cannot have opened this stream. */
  #isIdle(id: number): boolean {
    return id % 2 === 0 || id > this.#lastStream
  }

  #refuse(id: number, code: number): void {
    this.#sender.writeReset(id, code)
    this.#guard.countReset()
  }

  /**
   * Resets a stream for an error of the client. This counts as a reset, or provoking errors would
   * bypass the limit on resets.
   */
  #resetForError(stream: Http2Stream, code: number): void {
    stream.reset(code)
    this.#guard.countReset()
  }

  #settings(flags: number, payload: Buffer): void {
    this.#guard.countSettings()
    if ((flags & ACK) !== 0) {
      if (payload.length > 0)
        throw new Failure(FRAME_SIZE_ERROR, 'SETTINGS acknowledgement with a payload')
      return
    }
    const { tableBytes, streamWindowBytes, payloadBytes } = readSettings(payload)
    this.#writer.settingsAck()
    this.#checkUnreadAcks()
    if (tableBytes !== undefined && tableBytes < TABLE_BYTES) {
      this.mayIndex = false
      this.#sender.owesTableSize = true
    }
    if (payloadBytes !== undefined) {
      this.#sender.payloadBytes = Math.min(payloadBytes, BOUNDS.payloadBytes)
    }
    if (streamWindowBytes === undefined) return
    const more = streamWindowBytes - this.#streamSendWindow
    this.#streamSendWindow = streamWindowBytes
    for (const stream of this.#streams.values()) {
      stream.sendWindow += more
      if (stream.sendWindow > WINDOW_MAX) throw windowTooLarge()
      if (stream.unsentBytes > 0) this.#sender.wait(stream)
    }
  }

  #ping(flags: number, payload: Buffer): void {
    if (payload.length !== 8) throw new Failure(FRAME_SIZE_ERROR, 'PING frame must have 8 bytes')
    if ((flags & ACK) !== 0) {
      this.#guard.countReply()
      if (this.#announcedChecks !== undefined) this.close()
      return
    }
    if (this.#options.onPing()) throw new Failure(ENHANCE_YOUR_CALM, 'too_many_pings')
    this.#writer.pong(payload)
    this.#checkUnreadAcks()
  }

  #windowUpdate(id: number, payload: Buffer): void {
    if (payload.length !== 4)
      throw new Failure(FRAME_SIZE_ERROR, 'WINDOW_UPDATE frame must have 4 bytes')
    this.#guard.countReply()
    const more = payload.readInt32BE(0) & WINDOW_MAX
    if (id === 0) {
      if (more === 0) throw new Failure(PROTOCOL_ERROR, 'WINDOW_UPDATE increment is zero')
      this.#sender.sendWindow += more
      if (this.#sender.sendWindow > WINDOW_MAX) throw windowTooLarge()
      this.#sender.flushWaiting()
      return
    }
    if (this.#isIdle(id))
      throw new Failure(PROTOCOL_ERROR, 'WINDOW_UPDATE frame on an invalid stream')
    const stream = this.#streams.get(id)
    if (stream === undefined || stream.isClosed) return
    if (more === 0 || stream.sendWindow + more > WINDOW_MAX) {
      this.#resetForError(stream, more === 0 ? PROTOCOL_ERROR : FLOW_CONTROL_ERROR)
      return
    }
    stream.sendWindow += more
    this.#sender.flushStream(stream)
  }

  #reset(id: number, payload: Buffer): void {
    if (payload.length !== 4)
      throw new Failure(FRAME_SIZE_ERROR, 'RST_STREAM frame must have 4 bytes')
    if (this.#isIdle(id)) throw new Failure(PROTOCOL_ERROR, 'RST_STREAM frame on an invalid stream')
    const stream = this.#streams.get(id)
    if (stream === undefined) {
      this.#guard.countReply()
      return
    }
    // Cancelling is the normal end of a stream whose response has begun, such as a watch.
    if (stream.hasHeaders) this.#guard.countReply()
    else this.#guard.countCancel(this.#sender.openCount)
    stream.isClientDone = true
    this.#sender.forget(stream)
  }

  /** Limits the memory held by a client that requests acknowledgements and does not read them. */
  #checkUnreadAcks(): void {
    if (this.#writer.waitingBytes > BOUNDS.unacknowledgedBytes && !this.#writer.isFlowing) {
      throw new Failure(ENHANCE_YOUR_CALM, NOT_READ)
    }
  }

  #flushed(): void {
    this.#maybeEnd()
    if (this.#writer.waitingBytes > BOUNDS.unreadBytes) this.fail(ENHANCE_YOUR_CALM, NOT_READ)
  }

  #maybeEnd(): void {
    if (this.#lastServed !== undefined && this.#streams.size === 0) this.#shutDown()
  }

  #shutDown(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#writer.flush()
    for (const stream of this.#streams.values()) this.#sender.forget(stream)
    if (!this.#socket.destroyed) this.#socket.end(() => this.#socket.destroy())
    this.#sender.notifyClosed()
  }
}

/** Priorities are ignored (RFC 9113 §5.3.2), but they must be valid. */
function checkPriority(stream: number, priority: Buffer): void {
  if (priority.length !== PRIORITY_BYTES) {
    throw new Failure(FRAME_SIZE_ERROR, 'PRIORITY frame must have 5 bytes')
  }
  if ((priority.readInt32BE(0) & WINDOW_MAX) === stream) {
    throw new Failure(PROTOCOL_ERROR, 'a stream depends on itself')
  }
}

function windowTooLarge(): Failure {
  return new Failure(FLOW_CONTROL_ERROR, 'a window is too large')
}
