// PURE: recognizes the plainest put of HTTP/1.1, whole in one chunk. It judges nothing: whatever is not exactly so is left to the
// parser of Node.js. So it takes only what every parser reads alike: known headers, each once, and a body of a declared length.

import type { Buffer } from 'node:buffer'
import type { IncomingHttpHeaders } from 'node:http'

export interface ShortPut {
  readonly target: string
  /** Requests with the same headers share this; nobody may change it. */
  readonly headers: IncomingHttpHeaders
  /** A view into the chunk. */
  readonly body: Buffer
}

const REQUEST_LINE = /^PUT (\/v1\/kv\/[\w%&+,./:=?@~-]*) HTTP\/1\.1\r\n/
const HEADER_LINE = /^([A-Za-z-]+): ([!-~](?:[ -~]*[!-~])?)$/
const LENGTH = /^\d{1,6}$/
/** None of these changes how a request is read, but for the two that are checked. */
const NAMES = [
  'accept',
  'accept-encoding',
  'accept-language',
  'authorization',
  'connection',
  'content-length',
  'content-type',
  'host',
  'if-match',
  'if-none-match',
  'sec-fetch-mode',
  'user-agent',
]

/** For the requests of one connection, which mostly repeat their headers. */
export class ShortPutReader {
  readonly #headBytesMax: number
  #lines: string | undefined
  #headers: IncomingHttpHeaders | undefined

  constructor(headBytesMax: number) {
    this.#headBytesMax = headBytesMax
  }

  /** Undefined unless `chunk` is one short put and nothing else. */
  read(chunk: Buffer): ShortPut | undefined {
    const headEnd = chunk.indexOf('\r\n\r\n')
    if (headEnd < 0 || headEnd > this.#headBytesMax) return undefined
    const head = chunk.toString('latin1', 0, headEnd)
    const line = REQUEST_LINE.exec(head)
    if (line === null) return undefined
    const lines = head.slice(line[0].length)
    if (lines !== this.#lines) this.#headers = headersOf(lines)
    this.#lines = lines
    const headers = this.#headers
    const body = chunk.subarray(headEnd + 4)
    if (headers === undefined || Number(headers['content-length']) !== body.length) return undefined
    return { target: line[1]!, headers, body }
  }
}

function headersOf(lines: string): IncomingHttpHeaders | undefined {
  const headers: IncomingHttpHeaders = {}
  for (const line of lines.split('\r\n')) {
    const [, written = '', value] = HEADER_LINE.exec(line) ?? []
    const name = written.toLowerCase()
    if (!NAMES.includes(name) || name in headers) return undefined
    headers[name] = value
  }
  const { host, connection = 'keep-alive', 'content-length': length = '' } = headers
  const isPlain = host !== undefined && connection.toLowerCase() === 'keep-alive'
  return isPlain && LENGTH.test(length) ? headers : undefined
}
