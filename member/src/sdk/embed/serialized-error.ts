// Carries errors between threads, with their codes, details and causes.

import { ERROR_CODES, RaftbaseError } from '../../../../lib/errors.ts'
import type { SerializedError } from './port-messages.ts'
import { fieldOf, withoutFlags } from './setting-names.ts'

/** A chain of causes may be circular. */
const CAUSES_MAX = 8

export function serializeError(error: unknown, causesLeft = CAUSES_MAX): SerializedError {
  const known: NodeJS.ErrnoException = error instanceof Error ? error : new Error(String(error))
  const code = typeof known.code === 'string' ? known.code : undefined
  // Details may hold values that cannot be cloned, such as functions.
  const details = known instanceof RaftbaseError ? plain(known.details) : {}
  const hasCause = known.cause !== undefined && causesLeft > 0
  const cause = hasCause ? serializeError(known.cause, causesLeft - 1) : undefined
  return { code, message: known.message, details, stack: known.stack, cause }
}

export function deserializeError(serialized: SerializedError): Error {
  const error = rebuild(serialized)
  if (error instanceof RaftbaseError) return error
  const message = `internal error in the member: ${error.message}`
  return new RaftbaseError('INTERNAL', message, { cause: error })
}

function rebuild({ code, message, details, stack, cause }: SerializedError): Error {
  const options = cause === undefined ? {} : { cause: rebuild(cause) }
  const known = ERROR_CODES.find((one) => one === code)
  if (known === undefined) return Object.assign(new Error(message, options), { code, stack })
  const { field } = details
  const named = typeof field === 'string' ? { ...details, field: fieldOf(field) } : details
  return new RaftbaseError(known, withoutFlags(message), { ...options, details: named })
}

function plain(details: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return JSON.parse(JSON.stringify(details)) as Record<string, unknown>
}
