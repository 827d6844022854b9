// Loads the libraries that only some users of an entry point have. member/package/bundle.ts turns
// each call into a plain `require`. A program's bundler then includes the library if it is
// installed, and accepts its absence because the call stands directly in a `try` block.

import { createRequire } from 'node:module'
import { RaftbaseError } from '../../../../lib/errors.ts'

export function loadExpressSession(): unknown {
  try {
    return createRequire(import.meta.url)('express-session')
  } catch (cause) {
    throw explained(cause, 'SessionStore', 'express-session')
  }
}

export function loadFlexible(): unknown {
  try {
    return {
      Base: createRequire(import.meta.url)('rate-limiter-flexible/lib/RateLimiterStoreAbstract.js'),
      Result: createRequire(import.meta.url)('rate-limiter-flexible/lib/RateLimiterRes.js'),
    }
  } catch (cause) {
    throw explained(cause, 'flexibleRateLimiter', 'rate-limiter-flexible')
  }
}

function explained(cause: unknown, adapter: string, library: string): unknown {
  if ((cause as { readonly code?: unknown }).code !== 'MODULE_NOT_FOUND') return cause
  const message = `${adapter} needs a package that is missing: run npm install ${library}`
  return new RaftbaseError('CONFIG_INVALID', message, { cause })
}
