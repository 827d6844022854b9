// The façade of the state codec, which encodes, decodes and copies JavaScript values exactly. It
// keeps every primitive but symbols, plain objects, arrays, Map, Set, Date and binary data, with
// their key order, holes, shared objects, cycles and `Object.freeze`. Of a Buffer or typed array it
// keeps the visible bytes, not the ArrayBuffer around them. It refuses the rest and names the path.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import { Builder } from './builder.ts'
import { describe, type Primitive } from './kinds.ts'
import { Walker } from './walker.ts'

export { StateDecoder } from './decoder.ts'
export { encodeState } from './encoder.ts'

/** Returns what encoding and decoding would. Throws INVALID_ARGUMENT with `details.path`. */
export function copyValue<T>(value: T, rootName: string): T {
  const type = typeof value
  if (type !== 'object' && type !== 'function' && type !== 'symbol') return value
  const builder = new Builder()
  new Walker(value, rootName, builder).run()
  return builder.finish() as T
}

/**
 * Names the first thing that JSON would not bring back. Being frozen, -0 and `undefined` do not
 * count, because working programs of 0.2.0 have them in their states.
 */
export function findNonJson(
  value: unknown,
  rootName: string,
): { path: string; found: string } | undefined {
  const walker: Walker = new Walker(value, rootName, {
    primitive(item) {
      if (!isJsonPrimitive(item)) walker.refuse(describe(item))
    },
    container(kind) {
      if (kind === 'NullPrototype') walker.refuse('an object without a prototype')
      if (kind === 'Map' || kind === 'Set') walker.refuse(`an instance of ${kind}`)
    },
    holes: () => walker.refuse('a hole in an array'),
    date: () => walker.refuse('an instance of Date'),
    binary: (kind) => walker.refuse(`an instance of ${kind}`),
    reference: () => walker.refuse('a second reference to one object'),
    name: () => undefined,
    restrict: () => undefined,
  })
  try {
    walker.run()
    return undefined
  } catch (error) {
    if (!(error instanceof RaftbaseError)) throw error
    return { path: String(error.details['path']), found: String(error.details['found']) }
  }
}

function isJsonPrimitive(value: Primitive): boolean {
  return typeof value === 'number' ? Number.isFinite(value) : typeof value !== 'bigint'
}
