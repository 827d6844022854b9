// PURE: the target on the request line, taken apart without decoding anything. Never throws, whatever stands there.

/** A request target in two halves, undecoded. `query` is without its question mark; undefined when there is none. */
export interface Target {
  readonly path: string
  readonly query: string | undefined
}

const ABSOLUTE_FORM = /^https?:\/\/[^/?#]*/i

/** Takes a request target apart; the absolute form (RFC 9112 §3.2.2) loses its authority. */
export function parseTarget(target: string): Target {
  const origin = target.startsWith('/') ? target : target.replace(ABSOLUTE_FORM, '')
  const mark = origin.indexOf('?')
  if (mark === -1) return { path: origin === '' ? '/' : origin, query: undefined }
  const path = origin.slice(0, mark)
  return { path: path === '' ? '/' : path, query: origin.slice(mark + 1) }
}
