// Decodes the parts of a request target. Keys are bytes, not text: `%FF`, `%00`, `%2F` and a
// literal slash each stand for one byte, so they are decoded here and not by the router.

import { Buffer } from 'node:buffer'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { parseTarget } from '../../../../lib/net/request-target.ts'

export const KV_PREFIX = '/v1/kv/'
export const PERCENT_ACCEPTED = '%XX with two hex digits; %25 is a percent sign'

const MALFORMED_TEXT = /%(?![0-9a-fA-F]{2})|[\u0100-\uffff]/

/**
 * Fastify's router decodes a path as UTF-8, which would refuse the key `%FF`, and ends it at `#`.
 * With both characters escaped once more, a route gets its parameters as the client wrote them.
 */
export function escapeForRouter(target: string): string {
  const { path, query } = parseTarget(target)
  const escaped = path.replaceAll('%', '%25').replaceAll('#', '%23')
  const rooted = escaped.startsWith('/') ? escaped : `/${escaped}`
  return query === undefined ? rooted : `${rooted}?${query}`
}

/** Returns the URL of a route as OpenAPI, metrics and messages spell it, such as `/v1/kv/{key}`. */
export function pathTemplate(url: string): string {
  return url.replace(/^(\/v1\/\w+\/)\*/, '$1{key}').replace(/:(\w+)[^/]*/, '{$1}')
}

/**
 * Returns the bytes that `text` encodes. Node.js reads the request line as Latin-1, so each
 * character that is not percent-encoded is one byte. Throws INVALID_ARGUMENT for a percent sign
 * without two hex digits.
 */
export function percentDecode(text: string, field: string): Uint8Array {
  const bytes = new Uint8Array(text.length)
  let length = 0
  for (let i = 0; i < text.length; i++) {
    let byte = text.charCodeAt(i)
    if (byte === 0x25) {
      const high = hexDigit(text.charCodeAt(i + 1))
      const low = hexDigit(text.charCodeAt(i + 2))
      if (high === -1 || low === -1) throw malformed(field, PERCENT_ACCEPTED)
      byte = high * 16 + low
      i += 2
    }
    if (byte > 0xff) throw malformed(field, 'bytes, percent-encoded where they are not ASCII')
    bytes[length] = byte
    length++
  }
  // A view would move a short array out of V8's heap, into memory of its own.
  return length === bytes.length ? bytes : bytes.slice(0, length)
}

/**
 * Parses a query for the router, and never throws. Unlike in a form, a plus sign is not a space. A
 * malformed value becomes null and a repeated parameter a list, both of which the schemas refuse.
 */
export function parseQuery(query: string): Record<string, unknown> {
  if (query === '') return {}
  const parameters = new Map<string, unknown>()
  for (const part of query.split('&')) {
    if (part === '') continue
    const [written = ''] = part.split('=', 1)
    const name = decodeText(written) ?? 'query'
    const value = decodeText(part.slice(written.length + 1))
    parameters.set(name, parameters.has(name) ? [value] : value)
  }
  return Object.fromEntries(parameters)
}

export function durationAccepted(minMs: number, maxMs: number): string {
  return `a duration like 500ms or 5s, from ${minMs}ms to ${maxMs / 1000}s`
}

/**
 * Parses `500ms`, `5s` or `1m` into milliseconds. Throws INVALID_ARGUMENT if the text is malformed
 * or outside [minMs, maxMs].
 */
export function parseDuration(
  text: string,
  options: { readonly field: string; readonly minMs: number; readonly maxMs: number },
): number {
  const match = /^(\d{1,9})(ms|s|m)$/.exec(text)
  const unitMs = match === null ? 0 : { ms: 1, s: 1000, m: 60_000 }[match[2] as 'ms' | 's' | 'm']
  const durationMs = match === null ? -1 : Number(match[1]) * unitMs
  if (durationMs < options.minMs || durationMs > options.maxMs) {
    throw malformed(options.field, durationAccepted(options.minMs, options.maxMs))
  }
  return durationMs
}

/** Parses a positive safe integer in decimal. Throws INVALID_ARGUMENT for any other text. */
export function parsePositiveInteger(text: string, field: string): number {
  const value = /^\d{1,16}$/.test(text) ? Number(text) : 0
  if (value < 1 || !Number.isSafeInteger(value)) {
    throw malformed(field, `an integer from 1 to ${Number.MAX_SAFE_INTEGER}`)
  }
  return value
}

function decodeText(text: string): string | null {
  return MALFORMED_TEXT.test(text) ? null : Buffer.from(percentDecode(text, 'query')).toString()
}

function hexDigit(code: number): number {
  if (code >= 0x30 && code <= 0x39) return code - 0x30
  const letter = code | 0x20
  return letter >= 0x61 && letter <= 0x66 ? letter - 0x57 : -1
}

/** Returns the refusal of the key in the path, or of a query parameter. */
export function malformed(field: string, accepted: string): RaftbaseError {
  const message =
    field === 'key'
      ? 'the key in the path is malformed'
      : 'a query parameter has a value that is not accepted'
  return invalidArgument(message, { field, accepted })
}

export function invalidArgument(
  message: string,
  details: { readonly field: string; readonly accepted: string },
): RaftbaseError {
  return new RaftbaseError('INVALID_ARGUMENT', message, { details })
}
