// Builds the problem document that is written directly to the socket, before it is closed, when the
// HTTP parser fails.

import { Buffer } from 'node:buffer'
import { STATUS_CODES } from 'node:http'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { type BufferedResponse, problemResponse } from './errors.ts'

/**
 * Returns a whole HTTP/1.1 response for an error of Node.js' parser. An unknown code counts as a
 * malformed request.
 */
export function clientErrorText(code: string | undefined): string {
  const { status, headers, body } = clientErrorResponse(code)
  const text = String(body)
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
  const length = `content-length: ${Buffer.byteLength(text)}\r\n`
  const statusLine = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n`
  return `${statusLine}${lines.join('')}${length}connection: close\r\n\r\n${text}`
}

function clientErrorResponse(code: string | undefined): BufferedResponse {
  switch (code) {
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return problemResponse(new RaftbaseError('TIMEOUT', 'request did not arrive in time'), {
        status: 408,
      })
    case 'HPE_HEADER_OVERFLOW':
      return problemResponse(new RaftbaseError('REQUEST_TOO_LARGE', 'headers exceed the limit'), {
        status: 431,
      })
    case 'HPE_CHUNK_EXTENSIONS_OVERFLOW':
      return problemResponse(
        new RaftbaseError('REQUEST_TOO_LARGE', 'chunk extensions are too long'),
      )
    case 'HPE_PAUSED_H2_UPGRADE': {
      const message =
        'this port speaks HTTP/1.1, not HTTP/2; clients of etcd are served at -client-url (port 2379)'
      return problemResponse(new RaftbaseError('INVALID_ARGUMENT', message))
    }
    default:
      return problemResponse(new RaftbaseError('INVALID_ARGUMENT', 'the request is not HTTP/1.1'))
  }
}
