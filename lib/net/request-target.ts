// Splits the target of an HTTP request line without decoding it. It never throws.

/**
 * An undecoded request target. `query` excludes the question mark, and is undefined without one.
 */
export interface Target {
  readonly path: string
  readonly query: string | undefined
}

const ABSOLUTE_FORM = /^https?:\/\/[^/?#]*/i

/** Splits a request target, and drops the authority of the absolute form (RFC 9112 §3.2.2). */
export function parseTarget(target: string): Target {
  const origin = target.startsWith('/') ? target : target.replace(ABSOLUTE_FORM, '')
  const mark = origin.indexOf('?')
  if (mark === -1) return { path: origin === '' ? '/' : origin, query: undefined }
  const path = origin.slice(0, mark)
  return { path: path === '' ? '/' : path, query: origin.slice(mark + 1) }
}
