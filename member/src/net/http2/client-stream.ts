// The client side of one HTTP/2 stream: the request data that waits for a flow control window, and
// the response data that waits for a paused reader.

import { Buffer } from 'node:buffer'
import type { Field } from './hpack.ts'

/** Receives one response. None of these may throw, and none runs after `cancel`. */
export interface ResponseReader {
  /** Runs for the headers, and again for the trailers. */
  headers(fields: readonly Field[]): void
  data(bytes: Uint8Array): void
  /** This runs last. `isRefused` is true if the server has certainly not processed the request. */
  closed(isRefused: boolean): void
}

/** The part of a connection that its streams use. */
export interface RequestCarrier {
  /** Sends as much of the stream's data as the windows allow, and the rest later. */
  send(stream: ClientStream): void
  /** Lets the server send more, because the reader has taken `bytes`. */
  consumed(stream: ClientStream, bytes: number): void
  /** Forgets the stream, and resets it if the server knows it. */
  reset(stream: ClientStream): void
}

export class ClientStream {
  /** This is 0 until the headers are sent. */
  id = 0
  readonly fields: readonly Field[]
  /** How much the client may still send. */
  sendWindow = 0
  /** How much the server may still send. */
  receiveWindow = 0
  /** The bytes that the reader has taken since the last window update. */
  consumedBytes = 0
  readonly unsent: Uint8Array[] = []
  /** True once `unsent` has received the last data of the request. */
  isEnding = false
  /** True once the connection has forgotten the stream. */
  isClosed = false
  readonly #connection: RequestCarrier
  #reader: ResponseReader | undefined
  /** The stream's receive window bounds this. */
  readonly #unread: Uint8Array[] = []
  #isPaused = false
  #isResponseComplete = false

  constructor(connection: RequestCarrier, fields: readonly Field[], reader: ResponseReader) {
    this.#connection = connection
    this.fields = fields
    this.#reader = reader
  }

  /** Sends part of the request. The caller must not change `bytes` afterwards. */
  write(bytes: Uint8Array, isLast: boolean): void {
    if (this.isClosed || this.isEnding) return
    this.unsent.push(bytes)
    this.isEnding = isLast
    if (this.id !== 0) this.#connection.send(this)
  }

  /** The reader gets no data until `resume`, and the server stops once the window is full. */
  pause(): void {
    this.#isPaused = true
  }

  /** The data that has arrived meanwhile follows after this call has returned. */
  resume(): void {
    this.#isPaused = false
    if (this.#unread.length > 0) void Promise.resolve().then(() => this.#drain())
  }

  cancel(): void {
    this.#reader = undefined
    this.#unread.length = 0
    if (!this.isClosed) this.#connection.reset(this)
  }

  // Only the connection uses the rest.

  receiveHeaders(fields: readonly Field[]): void {
    this.#reader?.headers(fields)
  }

  receiveData(bytes: Uint8Array): void {
    // A view would keep a whole read from the socket alive.
    if (this.#isPaused || this.#unread.length > 0) this.#unread.push(Buffer.from(bytes))
    else this.#deliver(bytes)
  }

  /** The response is complete. A paused reader learns that after the last data. */
  complete(): void {
    this.#isResponseComplete = true
    if (this.#unread.length === 0) this.end(false)
  }

  /** Notifies the reader at once, and drops the data that it has not taken. */
  end(isRefused: boolean): void {
    const reader = this.#reader
    this.#reader = undefined
    this.#unread.length = 0
    reader?.closed(isRefused)
  }

  #deliver(bytes: Uint8Array): void {
    this.#connection.consumed(this, bytes.length)
    this.#reader?.data(bytes)
  }

  #drain(): void {
    while (!this.#isPaused && this.#unread.length > 0) this.#deliver(this.#unread.shift()!)
    if (this.#isResponseComplete) this.complete()
  }
}
