// Describes why a REST request got no complete response, and how far it had come.

import { reasonOf } from '../../../../lib/net/connection-reason.ts'

/** A request that fails while `connecting` has certainly not reached the member. */
export type RequestPhase = 'connecting' | 'waiting' | 'reading'

export class RequestError extends Error {
  /** With `connection`, the error of the socket or the agent is in `cause`. */
  readonly kind: 'timeout' | 'tooLarge' | 'connection'
  readonly phase: RequestPhase

  constructor(
    kind: RequestError['kind'],
    message: string,
    options: ErrorOptions & { readonly phase: RequestPhase } = { phase: 'reading' },
  ) {
    super(message, options)
    this.name = 'RequestError'
    this.kind = kind
    this.phase = options.phase
  }

  static from(cause: unknown, phase: RequestPhase): RequestError {
    if (cause instanceof RequestError) return cause
    return new RequestError('connection', reasonOf(cause), { phase, cause })
  }
}
