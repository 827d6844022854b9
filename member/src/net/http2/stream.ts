// The server side of one HTTP/2 stream: its two flow control windows, and the data that waits to be
// sent.

import { ANY_LENGTH } from './request-fields.ts'

/** This estimates the objects behind one queued chunk. */
const CHUNK_BYTES = 128

/** The callbacks that a connection invokes on the user of a stream. None may throw. */
export interface StreamUser {
  data(bytes: Uint8Array): void
  /** The client has no more to send. */
  halfClosed(): void
  /** All data passed to `send` has been written to the connection. */
  drained(): void
  /** This is the last callback to run. */
  closed(): void
}

/** The part of a connection that its streams use. */
export interface StreamCarrier {
  /** The connection's send window, which all streams share. */
  readonly sendWindow: number
  /** The largest payload of one frame. */
  readonly payloadBytes: number
  /** True while the socket accepts more data. */
  readonly isFlowing: boolean
  /** True if more data may be written now. */
  readonly mayWrite: boolean
  writeHeaders(stream: number, block: Uint8Array, isLast: boolean): void
  writeData(stream: number, bytes: Uint8Array): void
  writeEnd(stream: number): void
  writeReset(stream: number, code: number): void
  /** Queues a stream whose data did not fit. */
  wait(stream: Http2Stream): void
  /** Closes a stream whose response is complete. */
  finished(stream: Http2Stream): void
  forget(stream: Http2Stream): void
}

export class Http2Stream implements StreamUser {
  readonly id: number
  readonly #connection: StreamCarrier
  user: StreamUser = this
  /** How much the server may still send. */
  sendWindow: number
  /** How much the client may still send. */
  receiveWindow: number
  /** The bytes still expected, if the request has a content-length. */
  bodyBytesLeft = ANY_LENGTH
  isClientDone = false
  isClosed = false
  /** True if the server closed the stream by completing its response. */
  isCutShort = false
  hasHeaders = false
  /** The data that does not fit the windows or the socket yet. */
  #unsent: Uint8Array[] | undefined
  unsentBytes = 0
  /** This much of the first chunk has been sent, but stays in memory with the rest of it. */
  #partBytes = 0
  #isEnding = false
  #trailers: Uint8Array | undefined

  constructor(connection: StreamCarrier, id: number, sendWindow: number, receiveWindow: number) {
    this.#connection = connection
    this.id = id
    this.sendWindow = sendWindow
    this.receiveWindow = receiveWindow
  }

  /** The memory that the unsent chunks keep alive. */
  get heldBytes(): number {
    return this.unsentBytes + this.#partBytes + CHUNK_BYTES * (this.#unsent?.length ?? 0)
  }

  // The stream acts as its own no-op user until a real one is set.
  data(): void {}
  halfClosed(): void {}
  drained(): void {}
  closed(): void {}

  /**
   * Passes part of the body to the user. Returns false instead if it contradicts the
   * content-length.
   */
  received(bytes: Uint8Array, isLast: boolean): boolean {
    if (this.bodyBytesLeft !== ANY_LENGTH) {
      const left = this.bodyBytesLeft - bytes.length
      if (left < 0 || (isLast && left > 0)) return false
      this.bodyBytesLeft = left
    }
    this.isClientDone = isLast
    if (bytes.length > 0) this.user.data(bytes)
    if (isLast && !this.isClosed) this.user.halfClosed()
    return true
  }

  /** Sends an encoded header block. */
  headers(block: Uint8Array, isLast: boolean): void {
    if (this.isClosed) return
    this.hasHeaders = true
    this.#connection.writeHeaders(this.id, block, isLast)
    if (isLast) this.#connection.finished(this)
  }

  /** Returns true if all data has been written. Otherwise `drained` runs later. */
  send(bytes: Uint8Array): boolean {
    if (this.isClosed) return true
    const connection = this.#connection
    const fits =
      this.unsentBytes === 0 && bytes.length <= this.#frameCapacity() && connection.mayWrite
    if (fits || bytes.length === 0) {
      if (bytes.length > 0) connection.writeData(this.id, bytes)
      this.sendWindow -= bytes.length
      return this.unsentBytes === 0 && connection.isFlowing
    }
    this.#unsent ??= []
    this.#unsent.push(bytes)
    this.unsentBytes += bytes.length
    this.flush()
    return this.unsentBytes === 0 && connection.isFlowing
  }

  /** Ends the stream once all queued data has been sent. */
  end(trailers?: Uint8Array): void {
    if (this.isClosed) return
    this.#isEnding = true
    this.#trailers = trailers
    this.#maybeEnd()
  }

  reset(code: number): void {
    if (this.isClosed) return
    this.#connection.writeReset(this.id, code)
    this.#connection.forget(this)
  }

  /** Sends as much queued data as the windows and the socket allow. */
  flush(): void {
    const connection = this.#connection
    const unsent = this.#unsent ?? []
    while (unsent.length > 0 && connection.mayWrite) {
      const first = unsent[0]!
      const length = Math.min(first.length, this.#frameCapacity())
      if (length <= 0) break
      connection.writeData(this.id, length === first.length ? first : first.subarray(0, length))
      this.sendWindow -= length
      this.unsentBytes -= length
      this.#partBytes = length < first.length ? this.#partBytes + length : 0
      if (length < first.length) unsent[0] = first.subarray(length)
      else unsent.shift()
    }
    if (this.unsentBytes > 0) connection.wait(this)
    else this.#maybeEnd()
  }

  dropped(): void {
    this.#partBytes = 0
    this.unsentBytes = 0
    this.#unsent = undefined
  }

  /** Returns the largest payload that the next frame may have. */
  #frameCapacity(): number {
    return Math.min(this.sendWindow, this.#connection.sendWindow, this.#connection.payloadBytes)
  }

  #maybeEnd(): void {
    if (!this.#isEnding || this.unsentBytes > 0) return
    if (this.#trailers === undefined) this.#connection.writeEnd(this.id)
    else this.#connection.writeHeaders(this.id, this.#trailers, true)
    this.#connection.finished(this)
  }
}
