// One stream of HTTP/2 from the server's side: what the client may still send, what it still takes, and what waits for that.

import { ANY_LENGTH } from './request-fields.ts'

/** This estimates the objects behind one queued chunk. */
const CHUNK_BYTES = 128

/** What a connection calls of the user of a stream. None may throw. */
export interface StreamUser {
  data(bytes: Uint8Array): void
  /** The client has no more to send. */
  halfClosed(): void
  /** Everything that was sent is on its way. */
  drained(): void
  /** The last of all. */
  closed(): void
}

/** What a stream needs of its connection. */
export interface StreamCarrier {
  /** How much the client still takes, of all streams. */
  readonly sendWindow: number
  /** Of one frame. */
  readonly payloadBytes: number
  /** Whether the socket takes more. */
  readonly isFlowing: boolean
  /** Whether it may be given more now. */
  readonly mayWrite: boolean
  writeHeaders(stream: number, block: Uint8Array, isLast: boolean): void
  writeData(stream: number, bytes: Uint8Array): void
  writeEnd(stream: number): void
  writeReset(stream: number, code: number): void
  /** It has bytes that did not fit. */
  wait(stream: Http2Stream): void
  /** We have said our last word on it. */
  finished(stream: Http2Stream): void
  forget(stream: Http2Stream): void
}

export class Http2Stream implements StreamUser {
  readonly id: number
  readonly #connection: StreamCarrier
  user: StreamUser = this
  /** How much the client still takes. */
  sendWindow: number
  /** How much the client may still send. */
  receiveWindow: number
  /** Of a request that has said how long it is. */
  bodyBytesLeft = ANY_LENGTH
  isClientDone = false
  isClosed = false
  /** We were done with it first. */
  isCutShort = false
  hasHeaders = false
  /** What does not fit into the windows, or the socket. */
  #unsent: Uint8Array[] | undefined
  unsentBytes = 0
  /** This much of the first chunk has left, but stays in memory with the rest of it. */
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

  // Nobody uses it yet.
  data(): void {}
  halfClosed(): void {}
  drained(): void {}
  closed(): void {}

  /** Hands a part of the body to the user. Returns false, and does not, if the request has named another length. */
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

  /** Packed fields. */
  headers(block: Uint8Array, isLast: boolean): void {
    if (this.isClosed) return
    this.hasHeaders = true
    this.#connection.writeHeaders(this.id, block, isLast)
    if (isLast) this.#connection.finished(this)
  }

  /** Returns whether all of it is on its way; if not, `drained` follows. */
  send(bytes: Uint8Array): boolean {
    if (this.isClosed) return true
    const connection = this.#connection
    const fits = this.unsentBytes === 0 && bytes.length <= this.#room() && connection.mayWrite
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

  /** The last of all, once everything before it has left. */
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

  /** As much as the windows and the socket let through. */
  flush(): void {
    const connection = this.#connection
    const unsent = this.#unsent ?? []
    while (unsent.length > 0 && connection.mayWrite) {
      const first = unsent[0]!
      const length = Math.min(first.length, this.#room())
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

  /** For the next frame. */
  #room(): number {
    return Math.min(this.sendWindow, this.#connection.sendWindow, this.#connection.payloadBytes)
  }

  #maybeEnd(): void {
    if (!this.#isEnding || this.unsentBytes > 0) return
    if (this.#trailers === undefined) this.#connection.writeEnd(this.id)
    else this.#connection.writeHeaders(this.id, this.#trailers, true)
    this.#connection.finished(this)
  }
}
