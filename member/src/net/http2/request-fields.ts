// Checks that the fields of a request are well-formed (RFC 9113 §8.2 and §8.3). A proxy in front of
// the member could interpret a malformed request differently, so none reaches the user of a stream.

import type { Field } from './hpack.ts'

export const MALFORMED = -2
/** The body length of a request without a content-length. */
export const ANY_LENGTH = -1

const NAME = /^[a-z0-9!#$%&'*+.^_`|~-]+$/
const LINE_BREAK = /[\0\r\n]/
const LENGTH = /^\d{1,15}$/
const PSEUDO_NAMES = [':method', ':scheme', ':path', ':authority']
/** The required pseudo-headers, as bits in the order of PSEUDO_NAMES. */
const REQUIRED = 0b0111
/** HTTP/2 forbids these connection-specific fields. */
const CONNECTION_FIELDS = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade',
])

/** Returns the declared length of the body, ANY_LENGTH, or MALFORMED. */
export function bodyBytesOf(fields: readonly Field[]): number {
  let seen = 0
  let at = 0
  for (; fields[at]?.[0].startsWith(':') === true; at++) {
    const [name, value] = fields[at]!
    const index = PSEUDO_NAMES.indexOf(name)
    if (index < 0 || (seen & (1 << index)) !== 0 || LINE_BREAK.test(value)) return MALFORMED
    if (value !== '') seen |= 1 << index
  }
  if ((seen & REQUIRED) !== REQUIRED) return MALFORMED
  let bodyBytes = ANY_LENGTH
  for (; at < fields.length; at++) {
    const field = fields[at]!
    if (!isRegular(field)) return MALFORMED
    if (field[0] !== 'content-length') continue
    if (bodyBytes !== ANY_LENGTH || !LENGTH.test(field[1])) return MALFORMED
    bodyBytes = Number(field[1])
  }
  return bodyBytes
}

/** True if the field is allowed after the pseudo-headers, or in trailers. */
export function isRegular([name, value]: Field): boolean {
  if (!NAME.test(name) || LINE_BREAK.test(value) || CONNECTION_FIELDS.has(name)) return false
  return name !== 'te' || value.toLowerCase() === 'trailers'
}
