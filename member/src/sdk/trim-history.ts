// The request that lets a cluster drop old history below `machine/NAME/`. State machines keep their
// logs there, and so do other libraries that write much and never read old revisions.

import type { Method } from '../client/methods.ts'
import { encodeTrimHistoryRequest, type TrimHistoryRequest } from '../wire/machines.gen.ts'

export const TRIM_HISTORY: Method<TrimHistoryRequest, undefined> = {
  path: '/raftbase.Machines/TrimHistory',
  encode: encodeTrimHistoryRequest,
  decode: () => undefined,
  isIdempotent: true,
}
