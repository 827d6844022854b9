// Converts an error response of the API server into a Failure.

import type { IncomingMessage } from 'node:http'
import { isKubeError } from '../../src/kube/errors.ts'
import { Failure, messageOf } from '../failure.ts'
import { objectIn, readAll } from './streams.ts'
import { refusalKindOf } from '../../src/kube/server-message.ts'

const TEXT_LENGTH_MAX = 2000

export async function refusalOf(response: IncomingMessage, path: string): Promise<Failure> {
  const text = (await readAll(response)).toString().trim()
  const serverMessage = objectIn(text)?.['message']
  const code = response.statusCode!
  const message = (
    typeof serverMessage === 'string' ? serverMessage : text || `status ${code}`
  ).slice(0, TEXT_LENGTH_MAX)
  const refusal = refusalKindOf(message)
  if (code === 401) {
    return new Failure('refused', 'the API server does not accept your login: log in again')
  }
  // Admission policies and quotas also respond with 403, and no permission helps against them.
  if (code === 403 && refusal === 'permissionMissing') {
    return new Failure('forbidden', message)
  }
  if (code === 404) {
    const kind = /^\/apis\/raftbase\.io\/\w+\/namespaces\/[^/]+\/(\w+)/.exec(path)?.[1]
    if (kind === undefined || refusal === 'objectMissing') return new Failure('notFound', message)
    const remedy = 'install or upgrade the operator with its CRDs, or choose another --context'
    return new Failure('notFound', `this Kubernetes cluster knows no ${kind}: ${remedy}`)
  }
  if (code === 409) return new Failure('conflict', message)
  if (refusal === 'unknownField') {
    return new Failure('refused', `${message}: upgrade the operator with its CRDs`)
  }
  if (code < 500) return new Failure('refused', message)
  // A proxy explains in plain text why it got no response.
  const prefix = serverMessage === undefined ? 'no answer through the API server: ' : ''
  return new Failure('broken', prefix + message)
}

/** Returns a handler that rethrows an error of the shared Kubernetes access as a Failure. */
export function failAs(kind: Failure['kind']): (error: unknown) => never {
  return (error) => {
    if (error instanceof Failure) throw error
    // Node.js throws its own errors for a token or a key that it cannot use.
    if (!isKubeError(error)) throw new Failure(kind, messageOf(error))
    const { path, reason, why, server, systemCode } = error.details
    const cause = systemCode === 'ECONNREFUSED' ? 'connection refused' : error.cause
    const parts = [error, path, reason, why, server, cause].filter(Boolean)
    throw new Failure(kind, parts.map(messageOf).join(': '))
  }
}
