// Treats untidy paths as etcd does. An endpoint with a trailing slash makes clients ask for
// `//v3/kv/put`, for example. Such a path is redirected and not served, so that a proxy which
// allows only some paths sees the real one.

import { posix } from 'node:path'
import type { ShortResponse } from '../../../../lib/net/simple-server.ts'
import type { Target } from '../../../../lib/net/request-target.ts'

const UNTIDY = /\/\/|\/\.\.?(\/|$)/

/** Returns whether the path has an empty, `.` or `..` segment. */
export function isUntidy(path: string): boolean {
  return UNTIDY.test(path)
}

/** Status 307 keeps the method and the body. */
export function redirectToTidy({ path, query }: Target): ShortResponse {
  const target = posix.normalize(`/${path}`) + (query === undefined ? '' : `?${query}`)
  // A browser would read `/\host` as the address of another host.
  const location = target.replaceAll(/[^!-~]|\\/g, (character) => encodeURIComponent(character))
  return { status: 307, headers: { location }, body: '' }
}

/** Decodes escaped letters, digits, `_` and `-`. No route has other characters in its segments. */
export function unescaped(path: string): string {
  return path.replaceAll(/%[2-7][\da-f]/gi, (escape) => {
    const character = decodeURIComponent(escape)
    return /[\w-]/.test(character) ? character : escape
  })
}
