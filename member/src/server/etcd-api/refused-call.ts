// Ends a call before any method sees it.

import type { Call, CallHandler } from '../../net/grpc/connection.ts'
import type { Status } from '../../net/grpc/status.ts'

const NOOP_HANDLER: CallHandler = {
  needsMessage: false,
  message() {},
  halfClosed() {},
  ready() {},
  closed() {},
}

export function refused(call: Call, ending: Status): CallHandler {
  call.end(ending)
  return NOOP_HANDLER
}
