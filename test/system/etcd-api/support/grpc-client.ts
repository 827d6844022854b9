// A generic gRPC client that sends and receives raw bytes, so that tests see what is on the wire.

import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
  type SecureClientSessionOptions,
} from 'node:http2'
import { DEADLINE_MS } from '../../../support/eventually.ts'

export type Metadata = Readonly<Record<string, string>>

export interface Ending {
  readonly code: number
  readonly message: string
}

const PREFIX_BYTES = 5

export class GrpcClient {
  readonly #session: ClientHttp2Session
  failure: Error | undefined

  constructor(url: string, options: SecureClientSessionOptions = {}) {
    this.#session = connect(url, { ...options, settings: { initialWindowSize: 1024 * 1024 } })
    this.#session.on('error', (error: Error) => (this.failure = error))
  }

  get session(): ClientHttp2Session {
    return this.#session
  }

  get isClosed(): boolean {
    return this.#session.closed || this.#session.destroyed
  }

  /** Opens a call. `path` has the form `/package.Service/Method`. */
  open(path: string, metadata: Metadata = {}): GrpcCall {
    const { HTTP2_HEADER_METHOD, HTTP2_HEADER_PATH } = constants
    const headers = { te: 'trailers', 'content-type': 'application/grpc', ...metadata }
    return new GrpcCall(
      this.#session.request({
        [HTTP2_HEADER_METHOD]: 'POST',
        [HTTP2_HEADER_PATH]: path,
        ...headers,
      }),
    )
  }

  /** Sends one request, and returns the status with the response message, if there is one. */
  async ask(path: string, request: Uint8Array, metadata: Metadata = {}): Promise<Reply> {
    const call = this.open(path, metadata)
    call.send(request)
    call.halfClose()
    const ending = await call.ended()
    return { ...ending, bytes: call.received[0] }
  }

  close(): void {
    this.#session.destroy()
  }
}

export interface Reply extends Ending {
  readonly bytes: Uint8Array | undefined
}

export class GrpcCall {
  readonly stream: ClientHttp2Stream
  readonly received: Uint8Array[] = []
  ending: Ending | undefined
  #read = 0
  readonly #waiting: (() => void)[] = []
  #chunks: Buffer[] = []
  /** The size of `#chunks`, and the size that it must reach before the next message is complete. */
  #bytes = 0
  #bytesMin = PREFIX_BYTES

  constructor(stream: ClientHttp2Stream) {
    this.stream = stream
    stream.on('response', (headers) => this.#takeStatus(headers))
    stream.on('trailers', (headers) => this.#takeStatus(headers))
    stream.on('data', (chunk: Buffer) => this.#take(chunk))
    stream.on('error', () => undefined)
    stream.on('close', () => {
      this.ending ??= { code: -1, message: `reset ${stream.rstCode}` }
    })
    for (const event of ['response', 'trailers', 'data', 'close']) {
      // Waiters wake later in this event loop turn, once the stream has emitted everything that
      // arrived together.
      stream.on(event, () => {
        for (const wake of this.#waiting.splice(0)) setImmediate(wake)
      })
    }
  }

  send(message: Uint8Array): void {
    const head = Buffer.alloc(PREFIX_BYTES)
    head.writeUInt32BE(message.length, 1)
    this.stream.write(Buffer.concat([head, message]))
  }

  halfClose(): void {
    this.stream.end()
  }

  cancel(): void {
    this.stream.close(constants.NGHTTP2_CANCEL)
  }

  /** Resolves with the next unread message. */
  async next(timeoutMs = DEADLINE_MS): Promise<Uint8Array> {
    return this.#until('a message', timeoutMs, () => {
      if (this.#read < this.received.length) return this.received[this.#read++]
      if (this.ending !== undefined) throw new Error(`call ended: ${JSON.stringify(this.ending)}`)
      return undefined
    })
  }

  ended(timeoutMs = DEADLINE_MS): Promise<Ending> {
    return this.#until('the end of a call', timeoutMs, () => this.ending)
  }

  /**
   * Resolves with the first defined result of `look`, which is called after each event of the
   * stream.
   */
  async #until<T>(what: string, timeoutMs: number, look: () => T | undefined): Promise<T> {
    const untilMs = performance.now() + timeoutMs
    for (;;) {
      const result = look()
      if (result !== undefined) return result
      const leftMs = untilMs - performance.now()
      if (leftMs < 0) throw new Error(`${what}: not within the deadline`)
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, leftMs)
        this.#waiting.push(() => {
          clearTimeout(timer)
          resolve()
        })
      })
    }
  }

  #takeStatus(headers: IncomingHttpHeaders): void {
    const code = headers['grpc-status']
    if (code === undefined) return
    const message = decodeURIComponent(String(headers['grpc-message'] ?? ''))
    this.ending = { code: Number(code), message }
  }

  #take(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
    if (this.#bytes < this.#bytesMin) return
    let rest = Buffer.concat(this.#chunks)
    for (;;) {
      this.#bytesMin = PREFIX_BYTES + (rest.length < PREFIX_BYTES ? 0 : rest.readUInt32BE(1))
      if (rest.length < this.#bytesMin) break
      this.received.push(Uint8Array.from(rest.subarray(PREFIX_BYTES, this.#bytesMin)))
      rest = rest.subarray(this.#bytesMin)
    }
    this.#chunks = [rest]
    this.#bytes = rest.length
  }
}
