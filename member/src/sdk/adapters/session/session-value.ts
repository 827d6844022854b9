// A session as a key's value, which is its JSON, and the time to live that its cookie asks for.
// The key's deadline is the only expiry that a touch moves, so the stored one may be out of date.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { Expiry } from '../../expiry.ts'
import { checkArgument, type Validator } from '../../options.ts'

/** A session as it is stored: the application's properties, and its cookie. */
export interface StoredSession {
  cookie?: { expires?: string | null; originalMaxAge?: number | null }
  [name: string]: unknown
}

/** @fastify/session keeps the generation, which a `regenerate` changes, in this property. */
const FASTIFY_METADATA = '__fastifySessionMetadata'

const SESSION: Validator = {
  accepted: 'an object',
  isValid: (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
}

/** Both libraries expect a store to return a session as JSON would restore it. */
export function sessionText(session: object): string {
  checkArgument('SessionStore', 'session', session, SESSION)
  try {
    const text = JSON.stringify(session)
    if (!(FASTIFY_METADATA in session)) return text
    // The generation comes first, so that the cluster can compare it without parsing the value.
    return JSON.stringify({ [FASTIFY_METADATA]: undefined, ...(JSON.parse(text) as object) })
  } catch (cause) {
    const message = 'the session cannot be stored as JSON: remove its BigInts and its cycles'
    throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'session' }, cause })
  }
}

export function parseSession(value: string): StoredSession {
  try {
    const session: unknown = JSON.parse(value)
    if (SESSION.isValid(session)) return session as StoredSession
  } catch {
    // The parser's error quotes the value, which must not reach a log.
  }
  const message = 'a key under the prefix of SessionStore is not a session: choose another prefix'
  throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'prefix' } })
}

/** Returns how long the cookie lasts after each request, or undefined if it has no `maxAge`. */
export function maxAgeMsOf({ cookie }: StoredSession): number | undefined {
  return typeof cookie?.originalMaxAge === 'number' ? cookie.originalMaxAge : undefined
}

/** Returns the time until the cookie expires, or undefined if it ends with the browser. */
export function remainingMsOf(session: StoredSession, nowMs: number): number | undefined {
  // express-session documents `expires: false`, which as a date would be the year 1970.
  const expiresMs = new Date(session.cookie?.expires || Number.NaN).getTime()
  return Number.isNaN(expiresMs) ? maxAgeMsOf(session) : expiresMs - nowMs
}

/** Brings the expiry of a cookie with `maxAge` up to date with the deadline of its key. */
export function withExpiry(
  session: StoredSession,
  expiry: Expiry | undefined,
  nowMs: number,
): StoredSession {
  const maxAgeMs = maxAgeMsOf(session)
  if (expiry === undefined || maxAgeMs === undefined) return session
  // The key's margin is no part of the cookie.
  const leftMs = maxAgeMs > 0 ? Math.min(expiry.remainingMs, maxAgeMs) : expiry.remainingMs
  const expires = new Date(nowMs + leftMs).toISOString()
  return { ...session, cookie: { ...session.cookie, expires } }
}

/** Returns true if the sessions differ in nothing that `withExpiry` does not restore. */
export function differOnlyInExpiry(one: StoredSession, other: StoredSession): boolean {
  return withoutExpiry(one) === withoutExpiry(other)
}

function withoutExpiry(session: StoredSession): string {
  // Earlier releases stored the generation in another place, which is no change.
  const ordered = { [FASTIFY_METADATA]: undefined, ...session }
  if (maxAgeMsOf(session) === undefined) return JSON.stringify(ordered)
  const cookie = { ...session.cookie, expires: undefined, originalExpires: undefined }
  return JSON.stringify({ ...ordered, cookie })
}

/** Returns the start of a stored value that names its generation, if it has one. */
export function generationPrefixOf(value: string, stored: StoredSession): string | undefined {
  const prefix = `{"${FASTIFY_METADATA}":${JSON.stringify(stored[FASTIFY_METADATA])}`
  return value.startsWith(prefix) ? prefix : undefined
}

export function generationOf(session: StoredSession, id: string): unknown {
  return (session[FASTIFY_METADATA] as { generation?: unknown } | undefined)?.generation ?? id
}
