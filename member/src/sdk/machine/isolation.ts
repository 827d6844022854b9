// Keeps a program from changing its replica outside of `apply`. Results and errors are copied, and
// `read` gets a read-only view, so the cost depends only on the data that is touched. Instances of
// the program's own classes pass unchanged, because their private fields cannot be copied.

import { Buffer } from 'node:buffer'
import { types } from 'node:util'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { isPromise } from './definition.ts'

/** A view gives the object behind it under this key. */
const VIEWED = Symbol('viewed')
const MUTATORS = /^(set|add|delete|clear|getOrInsert.*)$/

type Collection = Map<unknown, unknown> | Set<unknown>
type Fields = Record<PropertyKey, unknown>

/** Returns a deep copy. Unlike the codec it refuses nothing, because a result is never stored. */
export function detach<T>(root: T): T {
  if (!isObject(root)) return root
  const copies = new Map<object, object>()
  const copyOf = (given: unknown): unknown => {
    const value = unwrap(given)
    if (!isObject(value)) return value
    const copy = copies.get(value) ?? emptyLike(value) ?? copyLeaf(value)
    copies.set(value, copy)
    return copy
  }
  const result = copyOf(root)
  // The loop also reaches the copies that it adds.
  for (const [value, copy] of copies) {
    if (types.isNativeError(value)) detachFields(value, copyOf)
    else if (copy !== value) fill(copy, value, copyOf)
  }
  return result as T
}

/** Calls `look` with a view of `state`, and returns a copy of what it returns. */
export function lookAt<State, T>(state: State, look: (state: State) => T): T {
  const again = (error: unknown): T => {
    // `structuredClone` refuses every Proxy, so a `look` that uses it gets a copy of the state.
    if (error instanceof DOMException && error.name === 'DataCloneError') return look(detach(state))
    throw detach(error)
  }
  try {
    const seen = look(new Views().of(state) as State)
    return isPromise(seen) ? (seen.then(detach, again) as T) : detach(seen)
  } catch (error) {
    return again(error)
  }
}

/** One object has one view, so that identity means in `look` what it means in the state. */
class Views {
  readonly #views = new Map<object, object>()
  /** Dates and bytes are exposed as copies, and may be keys of a Map. */
  readonly #leaves = new Map<unknown, object>()

  readonly of = (value: unknown): unknown => {
    if (!isObject(value)) return value
    let view = this.#views.get(value)
    if (view !== undefined) return view
    // A frozen object needs a stand-in, because its Proxy could not return views of its fields.
    const standIn = emptyLike(value)
    if (standIn === undefined) {
      view = copyLeaf(value)
      this.#leaves.set(view, value)
    } else view = new Proxy(Object.isFrozen(value) ? standIn : value, new ViewHandler(value, this))
    this.#views.set(value, view)
    return view
  }

  /** The methods of Map and Set work only on the real object. */
  call(collection: Collection, name: string | symbol, args: readonly unknown[]): unknown {
    if (MUTATORS.test(String(name))) refuseChange()
    if (name === 'forEach') {
      for (const [key, value] of collection.entries()) {
        Reflect.apply(args[0] as () => void, args[1], [value, key, collection].map(this.of))
      }
      return undefined
    }
    const real = args.map((arg) => this.#leaves.get(arg) ?? unwrap(arg))
    const result: unknown = Reflect.apply(
      Reflect.get(collection, name) as () => unknown,
      collection,
      real,
    )
    if (!types.isMapIterator(result) && !types.isSetIterator(result)) return this.of(result)
    const hasPairs = name === 'entries' || (name === Symbol.iterator && types.isMap(collection))
    return this.#each(result as Iterable<unknown[]>, hasPairs)
  }

  *#each(items: Iterable<unknown[]>, hasPairs: boolean): Generator {
    for (const item of items) yield hasPairs ? item.map(this.of) : this.of(item)
  }
}

class ViewHandler implements ProxyHandler<object> {
  readonly #value: object
  readonly #views: Views
  readonly set = refuseChange
  readonly defineProperty = refuseChange
  readonly deleteProperty = refuseChange
  readonly setPrototypeOf = refuseChange
  readonly preventExtensions = refuseChange

  constructor(value: object, views: Views) {
    this.#value = value
    this.#views = views
  }

  get(_target: object, name: string | symbol): unknown {
    const value = this.#value
    if (name === VIEWED) return value
    const field = (value as Fields)[name]
    const isMethod = typeof field === 'function' && name !== 'constructor'
    if (!isMethod || !(types.isMap(value) || types.isSet(value))) return this.#views.of(field)
    return (...args: unknown[]) => this.#views.call(value, name, args)
  }

  has(_target: object, name: string | symbol): boolean {
    return name in this.#value
  }

  ownKeys(): (string | symbol)[] {
    return Reflect.ownKeys(this.#value)
  }

  getOwnPropertyDescriptor(target: object, name: string | symbol): PropertyDescriptor | undefined {
    const found = Reflect.getOwnPropertyDescriptor(this.#value, name)
    if (found === undefined) return undefined
    const configurable = Reflect.getOwnPropertyDescriptor(target, name)?.configurable ?? true
    return {
      value: this.get(target, name),
      enumerable: found.enumerable === true,
      writable: true,
      configurable,
    }
  }
}

function refuseChange(): never {
  const message =
    'the callback of read must not change the state: copy the part first (toSorted in place of sort), or propose a command'
  throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'look' } })
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

function unwrap(value: unknown): unknown {
  return isObject(value) && types.isProxy(value) ? ((value as Fields)[VIEWED] ?? value) : value
}

/** Returns undefined for anything but a plain object, array, Map or Set, of whichever realm. */
function emptyLike(value: object): object | undefined {
  const prototype = Object.getPrototypeOf(value) as object | null
  if (prototype === null) return Object.create(null) as object
  const parent = Object.getPrototypeOf(prototype) as object | null
  if (parent === null) return {}
  if (Object.getPrototypeOf(parent) !== null) return undefined
  if (Array.isArray(value)) return []
  if (types.isMap(value)) return new Map()
  return types.isSet(value) ? new Set() : undefined
}

/** Copies a Date or binary data, and returns anything else as it is. */
function copyLeaf(value: object): object {
  if (Buffer.isBuffer(value)) return Buffer.from(value)
  if (types.isTypedArray(value)) return value.slice()
  const isCloneable = types.isDate(value) || types.isArrayBuffer(value) || types.isDataView(value)
  return isCloneable ? structuredClone(value) : value
}

function fill(copy: object, value: object, copyOf: (value: unknown) => unknown): void {
  if (copy instanceof Map) {
    for (const [key, item] of value as Map<unknown, unknown>) copy.set(copyOf(key), copyOf(item))
  } else if (copy instanceof Set) {
    for (const item of value as Set<unknown>) copy.add(copyOf(item))
  } else if (!ArrayBuffer.isView(copy)) {
    for (const name of Reflect.ownKeys(value)) {
      const field = copyOf((value as Fields)[name])
      if (name === '__proto__') {
        Object.defineProperty(copy, name, {
          value: field,
          writable: true,
          enumerable: true,
          configurable: true,
        })
      } else (copy as Fields)[name] = field
    }
  }
}

/** An error keeps its identity and class. Only its fields may refer to the state. */
function detachFields(error: object, copyOf: (value: unknown) => unknown): void {
  for (const name of Reflect.ownKeys(error)) {
    const value: unknown = Reflect.getOwnPropertyDescriptor(error, name)?.value
    if (isObject(value)) Reflect.defineProperty(error, name, { value: copyOf(value) })
  }
}
