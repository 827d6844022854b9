// A request that is not gRPC, as a stream of Node.js: its body is read from it, and its answer written to it. It has what the
// client URL uses of a stream of `node:http2`, so that one piece of code serves both. Its reader has to keep it flowing: the
// client is given more window whether the body is read or not.

import type { Buffer } from 'node:buffer'
import { Duplex } from 'node:stream'
import { INTERNAL_ERROR, REFUSED_STREAM } from './frames.ts'
import { type Field, packPlain } from './hpack.ts'
import type { Http2Stream, StreamUser } from './stream.ts'

/** Of these the first counts, as in Node.js; the values of other repeated fields are joined. */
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
  /** The answer to HEAD has no body, whatever is written. */
  readonly #isHead: boolean
  /** Of the write that waits for the client. */
  #onWritten: (() => void) | undefined
  /** For the connection. */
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
    // It lasts until the last byte of its answer has left.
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

  /** `:status` stands first. */
  respond(headers: Readonly<Record<string, string | number>>, options?: { endStream: boolean }) {
    const fields = Object.entries(headers).map(([name, value]): Field => {
      return [name.toLowerCase(), String(value)]
    })
    this.#stream.headers(packPlain(fields), this.#isHead || options?.endStream === true)
  }

  /** Breaks it off, with a code of HTTP/2. */
  close(code: number): void {
    this.#stream.reset(code)
  }

  /** Tells the client that nothing was done, so it may try again. */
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
