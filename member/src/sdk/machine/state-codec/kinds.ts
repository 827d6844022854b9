// Defines which objects a state may hold, and how each kind is recognized. Built-in objects of
// another realm count too, because test runners such as Jest create them. Subclasses do not.

import { Buffer } from 'node:buffer'
import { inspect, types } from 'node:util'

/** The position in each of these three lists is stored, so new entries go at the end. */
export const CONTAINER_KINDS = ['Object', 'NullPrototype', 'Array', 'Map', 'Set'] as const
export const BINARY_KINDS = [
  'Buffer',
  'ArrayBuffer',
  'DataView',
  'Uint8Array',
  'Uint8ClampedArray',
  'Int8Array',
  'Uint16Array',
  'Int16Array',
  'Uint32Array',
  'Int32Array',
  'Float32Array',
  'Float64Array',
  'BigUint64Array',
  'BigInt64Array',
] as const
export const RESTRICTIONS = ['preventExtensions', 'seal', 'freeze'] as const

export type ContainerKind = (typeof CONTAINER_KINDS)[number]
export type BinaryKind = (typeof BINARY_KINDS)[number]
export type Kind = ContainerKind | BinaryKind | 'Date'
export type Restriction = (typeof RESTRICTIONS)[number]
export type Primitive = string | number | bigint | boolean | null | undefined

/** Listing an array's keys makes a string of every index, which is cheap only for short arrays. */
const LISTED_LENGTH_MAX = 24
const WITHOUT_ITEMS = {
  maxArrayLength: 0,
  depth: 0,
  customInspect: false,
  colors: false,
  breakLength: Infinity,
} as const

/** Returns undefined for an object that a state cannot hold. */
export function kindOf(value: object): Kind | undefined {
  if (types.isProxy(value)) return undefined
  const prototype = Object.getPrototypeOf(value) as object | null
  if (Array.isArray(value)) return builtInName(prototype) === 'Array' ? 'Array' : undefined
  if (prototype === null) return 'NullPrototype'
  const name = builtInName(prototype)
  if (name === 'Object') return name
  if (name === 'Map') return types.isMap(value) ? name : undefined
  if (name === 'Set') return types.isSet(value) ? name : undefined
  if (name === 'Date') return types.isDate(value) ? name : undefined
  if (!ArrayBuffer.isView(value) && !types.isArrayBuffer(value)) return undefined
  return BINARY_KINDS.find((kind) => kind === name)
}

function builtInName(prototype: object | null): string | undefined {
  if (prototype === Object.prototype) return 'Object'
  if (prototype === Array.prototype) return 'Array'
  if (prototype === Map.prototype) return 'Map'
  if (prototype === Set.prototype) return 'Set'
  if (prototype === Date.prototype) return 'Date'
  if (prototype === Buffer.prototype) return 'Buffer'
  const owner = classOf(prototype)
  return owner !== undefined && /\[native code\]\s*\}$/.test(owner.source) ? owner.name : undefined
}

/** Returns undefined for a prototype that belongs to no class, as in `Object.create(defaults)`. */
export function classOf(prototype: object | null): { name: string; source: string } | undefined {
  const owner: unknown = prototype?.constructor
  if (typeof owner !== 'function' || owner.prototype !== prototype) return undefined
  return { name: owner.name, source: Function.prototype.toString.call(owner) }
}

export function restrictionOf(value: object): Restriction | undefined {
  if (Object.isExtensible(value)) return undefined
  // A typed array with elements cannot be sealed, whatever some versions of V8 report.
  if (ArrayBuffer.isView(value)) return 'preventExtensions'
  // V8 calls a sealed array without elements frozen, although its length can still change.
  const canResize =
    Array.isArray(value) && Object.getOwnPropertyDescriptor(value, 'length')!.writable
  if (Object.isFrozen(value) && !canResize) return 'freeze'
  return Object.isSealed(value) ? 'seal' : 'preventExtensions'
}

/** Finds a property that was added to an array, a Map, a Set, a Date or binary data. */
export function extraKeyOf(value: object): string | symbol | undefined {
  const isArray = Array.isArray(value)
  if (!isArray && !types.isTypedArray(value)) return Reflect.ownKeys(value)[0]
  if (value.length > LISTED_LENGTH_MAX) {
    // Only `inspect` lists the other keys without the indexes. Any unexpected text falls through.
    const text = inspect(value, { ...WITHOUT_ITEMS, showHidden: isArray })
    if (/\[ \.\.\. \d+ more items(?:, \[length\]: \d+)? \]$/.test(text)) return undefined
  }
  // Indexes come first, then the `length` of an array, then all other keys.
  const keys = Reflect.ownKeys(value)
  return keys[isArray ? keys.lastIndexOf('length') + 1 : value.length]
}

/** Describes a refused value for an error message, without its contents. */
export function describe(value: unknown): string {
  if (Object.is(value, -0)) return '-0'
  if (typeof value === 'number' || value === undefined || value === null) return String(value)
  if (typeof value !== 'object') return `a ${typeof value}`
  if (types.isProxy(value)) return 'a Proxy'
  const owner = classOf(Object.getPrototypeOf(value) as object | null)
  if (owner === undefined) return 'an object with a custom prototype'
  return `an instance of ${owner.name || 'an anonymous class'}`
}
