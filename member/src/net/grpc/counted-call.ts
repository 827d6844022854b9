// Counts a call that does not arrive over HTTP/2. HTTP/2 connections count their own calls.

import type { Accept, Call, CallHandler, CallMeter } from './connection.ts'
import { type Code, CODES } from './status.ts'

/** Serves `call` with `accept`, and reports its start and its end to `meter`, once each. */
export function acceptCounted(call: Call, meter: CallMeter, accept: Accept): CallHandler {
  const startedMs = meter.started(call)
  let hasEnded = false
  const ended = (code: Code): void => {
    if (!hasEnded) meter.ended(code, startedMs, counted.user)
    hasEnded = true
  }
  const { path, commonName, pieceBytes, account } = call
  const counted: Call = {
    path,
    commonName,
    isTrusted: call.isTrusted,
    account,
    get share() {
      return call.share
    },
    set share(share) {
      call.share = share
    },
    ...(pieceBytes === undefined ? {} : { pieceBytes }),
    ...(call.sendPiece === undefined ? {} : { sendPiece: (bytes) => call.sendPiece!(bytes) }),
    header: (name) => call.header(name),
    send: (message) => call.send(message),
    end(status, message) {
      ended(status.code)
      call.end(status, message)
    },
  }
  const handler = accept(counted)
  return {
    get needsMessage() {
      return handler.needsMessage
    },
    message: (bytes) => handler.message(bytes),
    halfClosed: () => handler.halfClosed(),
    ready: () => handler.ready(),
    closed() {
      ended(CODES.canceled)
      handler.closed()
    },
  }
}
