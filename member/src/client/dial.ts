// Makes a caller that reaches members over the network, with TLS and as a user.

import { systemTimers } from '../../../lib/clock.ts'
import { systemPrng } from '../../../lib/prng.ts'
import { Caller, SYSTEM_DEPENDENCIES } from './caller.ts'
import type { Credentials } from './credentials.ts'
import { Http2Channel } from './http2-channel.ts'
import { type Account, withLogin } from './login.ts'

export interface Access {
  readonly credentials?: Credentials
  readonly account?: Account | undefined
}

/** The caller connects with its first request, and must be closed. */
export function dial(endpoints: readonly string[], { credentials = {}, account }: Access): Caller {
  // A random first endpoint spreads many programs over the members.
  const first = systemPrng().next(endpoints.length)
  const channel = new Http2Channel({ endpoints, credentials, timers: systemTimers, first })
  return new Caller(withLogin(channel, account, SYSTEM_DEPENDENCIES), SYSTEM_DEPENDENCIES)
}
