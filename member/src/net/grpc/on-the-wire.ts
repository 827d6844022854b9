// gRPC's message prefixes and trailers, which both HTTP/2 implementations use.

import { Buffer } from 'node:buffer'
import { InvariantViolation } from '../../../../lib/assert.ts'
import { PREFIX_BYTES, type Unreadable } from './message-reader.ts'
import { status, type Status, TOO_MANY_REQUESTS, tooLarge } from './status.ts'

/**
 * Fills in the prefix that `send` requires to be left free. Pass `length` if more of the message
 * follows.
 */
export function prefixed(message: Uint8Array, length = message.length - PREFIX_BYTES): Uint8Array {
  if (length < 0) throw new InvariantViolation('a message has no room for its length', { length })
  message[0] = 0
  message[1] = length >>> 24
  message[2] = length >>> 16
  message[3] = length >>> 8
  message[4] = length
  return message
}

/** Returns the trailers of a call that ended with a status other than OK. */
export function trailersOf({
  code,
  message,
  isUndone,
  details,
  hint,
}: Status): Record<string, string> {
  const trailers: Record<string, string> = { 'grpc-status': String(code) }
  if (message !== '') trailers['grpc-message'] = percentEncoded(message)
  if (isUndone === true) trailers['raftbase-undone'] = 'true'
  if (details !== undefined) trailers['raftbase-details'] = percentEncoded(JSON.stringify(details))
  if (hint !== undefined) trailers['raftbase-hint'] = percentEncoded(hint)
  return trailers
}

/**
 * Encodes a status message as gRPC specifies: printable ASCII other than the percent sign is
 * unchanged, and the rest becomes percent-encoded UTF-8.
 */
function percentEncoded(message: string): string {
  return message.replaceAll(/[^\x20-\x24\x26-\x7e]+/g, (part) => {
    return Array.from(
      Buffer.from(part),
      (byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`,
    ).join('')
  })
}

/** Returns the status for a message that cannot be accepted. */
export function refusal(unreadable: Unreadable, messageBytesMax: number): Status {
  if (unreadable.reason === 'noRoom') return TOO_MANY_REQUESTS
  if (unreadable.reason === 'compressed') {
    return status('unimplemented', 'grpc: a compressed message needs grpc-encoding: gzip')
  }
  return tooLarge(unreadable.bytes, messageBytesMax)
}
