// What a request that failed tells of the address it was sent to. What it means in words, lib/net/connection-reason.ts says.

import { connect } from 'node:tls'
import { systemTimers } from '../../../lib/clock.ts'
import { codeOf } from '../../../lib/net/connection-reason.ts'

const PROBE_MS = 1000

/** Whether nothing listens where the request was sent. */
export function isRefused(error: unknown): boolean {
  return codeOf(causeOf(error)) === 'ECONNREFUSED'
}

/** Whether the other side closed the connection without an answer. */
export function isCut(error: unknown): boolean {
  return codeOf(causeOf(error)) === 'ECONNRESET'
}

/** Whether a server that closed a connection without an answer did so because it speaks TLS. */
export function speaksTls(url: URL): Promise<boolean> {
  return new Promise((resolve) => {
    const host = url.hostname.replace(/^\[|\]$/g, '')
    // Only asked whether it does: nothing is sent that would have to be trusted.
    const socket = connect({ host, port: Number(url.port), rejectUnauthorized: false })
    const end = (answer: boolean): void => {
      timer.cancel()
      socket.destroy()
      resolve(answer)
    }
    const timer = systemTimers.after(PROBE_MS, () => end(false))
    socket.once('secureConnect', () => end(true))
    socket.on('error', () => end(false))
  })
}

function causeOf(error: unknown): unknown {
  return error instanceof Error && error.cause !== undefined ? error.cause : error
}
