// A request that is not gRPC, as a Node.js stream that reads its body and writes its response. It
// implements the part of a `node:http2` stream that the client URL uses, so that the same code
// serves both. The reader must keep it flowing, because the client's window is replenished whether
// or not the body is read.

import type { Buffer } from 'node:buffer'
import { Duplex } from 'node:stream'
import { INTERNAL_ERROR, REFUSED_STREAM } from './frames.ts'
import { type Field, encodeLiterals } from './hpack.ts'
import type { Http2Stream, StreamUser } from './stream.ts'

/**
 * Only the first of these fields counts, as in Node.js. The values of other repeated fields are
 * joined.
 */
const SINGLE = new Set(['authorization', 'content-type', 'host', 'referer', 'user-agent'])

export function headersOf(fields: readonly Field[]): Record<string, string> {
  const headers = Object.create(null) as Record<string, string>
  for (const [name, value] of fields) {
    if (headers[name] === undefined) headers[name] = value
    else if (!SINGLE.has(name)) headers[name] += `, ${value}`
  }
  return headers
}

export class PlainStream extends Duplex {
  readonly #stream: Http2Stream
  /** The response to HEAD has no body, whatever is written. */
  readonly #isHead: boolean
  /** The callback of the write that waits for the client. */
  #onWritten: (() => void) | undefined
  /** The callbacks that the connection invokes. */
  readonly user: StreamUser = {
    data: (bytes) => void this.push(bytes),
    halfClosed: () => void this.push(null),
    drained: () => {
      const onWritten = this.#onWritten
      this.#onWritten = undefined
      onWritten?.()
    },
    closed: () => void this.destroy(),
  }

  constructor(stream: Http2Stream, method: string | undefined) {
    // The stream must stay alive until the last byte of its response has been sent.
    super({ autoDestroy: false })
    this.#stream = stream
    this.#isHead = method === 'HEAD'
  }

  get endAfterHeaders(): boolean {
    return this.#stream.isClientDone
  }

  get headersSent(): boolean {
    return this.#stream.hasHeaders
  }

  /** `:status` must be the first field. */
  respond(headers: Readonly<Record<string, string | number>>, options?: { endStream: boolean }) {
    const fields = Object.entries(headers).map(([name, value]): Field => {
      return [name.toLowerCase(), String(value)]
    })
    this.#stream.headers(encodeLiterals(fields), this.#isHead || options?.endStream === true)
  }

  /** Resets the stream with an HTTP/2 error code. */
  close(code: number): void {
    this.#stream.reset(code)
  }

  /** Reports to the client that the request was not processed, so it may retry. */
  refuse(): void {
    this.close(REFUSED_STREAM)
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    if (this.#stream.send(chunk)) done()
    else this.#onWritten = done
  }

  override _final(done: () => void): void {
    this.#stream.end()
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#stream.reset(INTERNAL_ERROR)
    done(error)
  }
}
