// The program's readiness check. A container has only one readiness probe, which the member serves,
// so the member checks the program's port in place of the kubelet.

import { get } from 'node:http'
import { connect } from 'node:net'
import { READINESS_CHECK_VARIABLE } from '../../../../../lib/contracts/application.ts'
import type { Timers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'

const TIMEOUT_MS = 2000

export interface ReadinessCheck {
  readonly port: number
  /** Without a path, a TCP connection is enough. */
  readonly path: string | undefined
}

/** Returns undefined for empty text. Throws CONFIG_INVALID. */
export function parseReadinessCheck(text: string): ReadinessCheck | undefined {
  if (text === '') return undefined
  const [, digits, path] = /^(\d+)(\/[!-~]*)?$/.exec(text) ?? []
  const port = Number(digits)
  if (port >= 1 && port <= 65_535) return { port, path }
  const field = READINESS_CHECK_VARIABLE
  const message = `${field} is malformed: give PORT or PORT/PATH with a URL-encoded path, such as 3000/healthz`
  throw new RaftbaseError('CONFIG_INVALID', message, { details: { field } })
}

/** Resolves with the reason why the check fails, or with undefined. It never rejects. */
export async function runReadinessCheck(
  { host, port, path }: ReadinessCheck & { readonly host: string },
  timers: Timers,
): Promise<string | undefined> {
  const { promise, resolve } = Promise.withResolvers<string | undefined>()
  const onError = ({ code, message }: NodeJS.ErrnoException): void => {
    const what = code === 'ECONNREFUSED' ? 'refuses connections' : `fails with ${code ?? message}`
    resolve(`port ${port} ${what}`)
  }
  // The check has its own connection, so that no proxy setting of the pod applies to it.
  const socket = connect({ host, port }).on('error', onError)
  if (path === undefined) socket.on('connect', () => resolve(undefined))
  else {
    get({ host, port, path, createConnection: () => socket }, ({ statusCode = 0 }) => {
      resolve(statusCode < 400 ? undefined : `GET ${path} on port ${port} answers ${statusCode}`)
    }).on('error', onError)
  }
  const timer = timers.after(TIMEOUT_MS, () => {
    resolve(`port ${port} does not answer within ${TIMEOUT_MS / 1000} seconds`)
  })
  const problem = await promise
  timer.cancel()
  socket.destroy()
  return problem
}
