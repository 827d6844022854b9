// Turns a value or a command into JSON, and refuses it if JSON would lose data at any depth.
// Conversions that lose none are allowed: `toJSON` is called, a property that is undefined is left
// out, and an instance of a class inside the value is stored as its fields.

import { types } from 'node:util'
import { RaftbaseError } from '../../../lib/errors.ts'
import { classOf, describe, extraKeyOf } from './machine/state-codec/kinds.ts'
import { joinPath, propertyStep } from './machine/state-codec/path.ts'

const ACCEPTED = 'text, a finite number, true, false, null, a list or a plain object'

type Step = string | number | symbol

/** Throws INVALID_ARGUMENT with `details.path`. Getters and `toJSON` run as for JSON.stringify. */
export function jsonText(root: unknown, field: string): string {
  /** The objects around the current value, and the key that is being visited in each. */
  const holders: object[] = []
  const keys: Step[] = []
  let refusal: RaftbaseError | undefined

  function refuse(found: string, cause?: unknown): never {
    const path = joinPath(field, keys.map(propertyStep))
    const message = `${field} is not JSON: it takes ${ACCEPTED}, but ${path} is ${found}`
    const details = { field, path, found, accepted: ACCEPTED }
    refusal = new RaftbaseError('INVALID_ARGUMENT', message, { details, cause })
    throw refusal
  }

  function check(this: object, key: string, value: unknown): unknown {
    while (holders.length > 0 && holders.at(-1) !== this) {
      holders.pop()
      keys.pop()
    }
    const isRoot = holders.length === 0
    const isElement = Array.isArray(this)
    if (!isRoot) keys[holders.length - 1] = isElement ? Number(key) : key
    if (value === undefined && !isRoot && !isElement) return value
    if (value === null && types.isDate(Object.getOwnPropertyDescriptor(this, key)?.value)) {
      refuse('an invalid Date')
    }
    const loss = lossOf(value)
    if (loss !== undefined) refuse(loss)
    if (typeof value !== 'object' || value === null) return value
    if (holders.includes(value)) refuse('a circular reference')
    const skipped = skippedKeyOf(value)
    if (skipped !== undefined) {
      keys.push(skipped)
      refuse('a property that JSON leaves out')
    }
    holders.push(value)
    keys.push('')
    return value
  }

  if (isInstance(root) && !('toJSON' in root)) refuse(describe(root))
  try {
    return JSON.stringify(root, check)
  } catch (error) {
    if (error === refusal) throw error
    // A getter or a `toJSON` threw before its key was reported, or the stack overflowed.
    keys.length = 0
    return refuse(`a value whose conversion failed (${String(error)})`, error)
  }
}

/** Describes a value whose own content JSON would lose. Its items are checked separately. */
function lossOf(value: unknown): string | undefined {
  if (typeof value === 'string' || typeof value === 'boolean') return undefined
  if (typeof value !== 'object') return Number.isFinite(value) ? undefined : describe(value)
  if (!isInstance(value)) return undefined
  if (types.isBoxedPrimitive(value)) return lossOf(value.valueOf())
  // Built-in classes such as Map, Error and RegExp have a tag, and keep their data internal.
  const hasTag = Object.prototype.toString.call(value) !== '[object Object]'
  if (hasTag) return describe(value)
  return hasHiddenFields(value) ? `${describe(value)} with private or inherited fields` : undefined
}

/** Arrays and plain objects are no instances here, not even those of another realm. */
function isInstance(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  const prototype = Object.getPrototypeOf(value) as object | null
  return prototype !== null && Object.getPrototypeOf(prototype) !== null
}

function hasHiddenFields(instance: object): boolean {
  for (let at = instance; isInstance(at); at = Object.getPrototypeOf(at) as object) {
    const prototype = Object.getPrototypeOf(at) as object
    const owner = classOf(prototype)
    if (owner === undefined) {
      if (Object.keys(prototype).some((key) => !Object.hasOwn(instance, key))) return true
      // Reflection does not show private fields. Only the source of the class does.
    } else if (/\bthis\.#[\w$]+(?![\w$(])/.test(owner.source)) return true
  }
  return false
}

/** A property that is not enumerable was hidden on purpose, so leaving it out is no loss. */
function skippedKeyOf(value: object): Step | undefined {
  const isEnumerable = (key: Step) => Object.prototype.propertyIsEnumerable.call(value, key)
  if (!Array.isArray(value)) return Object.getOwnPropertySymbols(value).find(isEnumerable)
  const first = extraKeyOf(value)
  if (first === undefined) return undefined
  const keys = Reflect.ownKeys(value)
  return keys.slice(keys.indexOf(first)).find(isEnumerable)
}
