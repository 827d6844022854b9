// Gives an error the name of its call and the lines that await it. V8 finds those by following the
// promises when the call fails, so a call that succeeds pays nothing for them.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { CallOptions } from '../../client/channel.ts'
import type { Key } from '../entry.ts'
import { KEY } from '../options.ts'

const FROM_WORK = Symbol('thrown by a callback of the program')
const FRAME = /^ +at .*/gm

/** A call of the public API. Its arguments have not been checked yet. */
export interface Call {
  readonly name: string
  /** A key, a name, or an object with a `prefix`. */
  readonly target?: unknown
  readonly options: CallOptions | undefined
}

export function keyOf({ target }: Call): Key | undefined {
  const key = (target as { readonly prefix?: unknown } | undefined)?.prefix ?? target
  return KEY.isValid(key) ? (key as Key) : undefined
}

/** Marks an error of the program's callback, which must reach the program as it was thrown. */
export function fromWork(error: unknown): unknown {
  if (error instanceof RaftbaseError) Reflect.defineProperty(error, FROM_WORK, { value: true })
  return error
}

/** Returns the error to reject with. It must run in a reaction of a promise that the caller awaits. */
export function named(error: unknown, call: Call): unknown {
  if (!(error instanceof RaftbaseError) || error.constructor !== RaftbaseError) return error
  if (error.call !== undefined || FROM_WORK in error) return error
  if (error === call.options?.signal?.reason) return error
  const { code, details, cause } = error
  const isMentioned = error.message.split(' ').includes(call.name)
  const message = isMentioned ? error.message : `${call.name}: ${error.message}`
  const copy = new RaftbaseError(code, message, { details, cause })
  const callers = framesOf(copy).filter((frame) => !frame.includes('(node:internal/'))
  // The first two frames are this function and the reaction that called it.
  const frames = new Set([...framesOf(error), ...callers.slice(2)])
  const stack = [String(copy), ...frames].join('\n')
  // The calls of a batch share one error. A loss has one call, and is also its signal's reason.
  const result = code === 'LOCK_LOST' ? error : copy
  Object.assign(result, { message, stack, call: call.name })
  return Object.defineProperty(result, 'key', { value: keyOf(call) })
}

function framesOf({ stack }: Error): readonly string[] {
  return String(stack).match(FRAME) ?? []
}
