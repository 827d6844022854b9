// Turns text from a request, which may have any length, into a part of a key.

import { createHash } from 'node:crypto'

const PLAIN_LENGTH_MAX = 256
const DIGEST_MARK = '#'

/**
 * Returns the text itself, or its digest if it is long or UTF-8 cannot store it. Text that looks
 * like a digest is hashed too, so that different texts never give the same result.
 */
export function boundedKey(text: string): string {
  const isPlain =
    text.length <= PLAIN_LENGTH_MAX && text.isWellFormed() && !text.startsWith(DIGEST_MARK)
  return isPlain ? text : digestOf(text)
}

export function digestOf(text: string): string {
  return DIGEST_MARK + createHash('sha256').update(text, 'utf16le').digest('base64url')
}

/** Returns a part without a slash, so that the keys below it have a prefix of their own. */
export function keySegment(text: string): string {
  return boundedKey(text).replaceAll('%', '%25').replaceAll('/', '%2F')
}
