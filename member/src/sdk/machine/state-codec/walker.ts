// Walks a value depth first, one item at a time, and reports each item to a visitor. The walker
// alone decides what can be kept exactly. It uses no recursion, so depth is not limited.

import { types } from 'node:util'
import { unreachable } from '../../../../../lib/assert.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import {
  type BinaryKind,
  type ContainerKind,
  describe,
  extraKeyOf,
  kindOf,
  type Primitive,
  type Restriction,
  restrictionOf,
} from './kinds.ts'
import { joinPath, mapValueStep, propertyStep } from './path.ts'
import { IdentityMap, MemoryRanges } from './visited.ts'

export interface Visitor {
  primitive(value: Primitive): void
  /** The name of a property, whose value is the next item. */
  name(name: string): void
  /** The next `count` items belong to it. In an object or a Map, keys and values alternate. */
  container(kind: ContainerKind, count: number): void
  /** Stands for `count` items of an array. */
  holes(count: number): void
  date(timeMs: number): void
  /** The bytes are the value's own memory. */
  binary(kind: BinaryKind, bytes: Uint8Array): void
  /** Objects are numbered from 0 in the order of their first occurrence. */
  reference(id: number): void
  /** Applies to the object that is reported next. */
  restrict(restriction: Restriction): void
}

/** A container whose items are being visited. */
interface Frame {
  readonly kind: ContainerKind
  readonly source: object
  readonly restriction: Restriction | undefined
  readonly count: number
  /** The position of the current item. */
  index: number
  readonly keys: readonly (string | symbol)[] | undefined
  /** The remaining indexes of a very sparse array, in descending order. */
  indexes: number[] | undefined
  readonly iterator: Iterator<unknown> | undefined
  /** The current entry of a Map. */
  entry: readonly [unknown, unknown] | undefined
}

const HOLES_SCANNED_MAX = 1024
const ACCEPTED = 'primitives, plain objects, arrays, Map, Set, Date, Buffer or typed arrays'

export class Walker {
  readonly #root: unknown
  readonly #rootName: string
  readonly #visitor: Visitor
  readonly #frames: Frame[] = []
  readonly #ids = new IdentityMap<number>()
  #memory: MemoryRanges | undefined
  #hasBegun = false

  constructor(root: unknown, rootName: string, visitor: Visitor) {
    this.#root = root
    this.#rootName = rootName
    this.#visitor = visitor
  }

  /** Reports one item, or returns false at the end. Throws INVALID_ARGUMENT with `details.path`. */
  step(): boolean {
    if (!this.#hasBegun) {
      this.#hasBegun = true
      this.#visit(this.#root)
      return true
    }
    for (const frames = this.#frames; frames.length > 0; frames.pop()) {
      const frame = frames[frames.length - 1]!
      if (++frame.index === frame.count) continue
      this.#visitItem(frame)
      return true
    }
    return false
  }

  run(): void {
    while (this.step());
  }

  /** Throws the error for the current item, or for its property `key`. */
  refuse(found: string, key?: string | symbol): never {
    const steps = this.#frames.map(stepOf)
    if (key !== undefined) steps.push(propertyStep(key))
    const path = joinPath(this.#rootName, steps)
    const message = `${path} is ${found}, which cannot be kept exactly: use ${ACCEPTED}`
    const details = { field: this.#rootName, path, found, accepted: ACCEPTED }
    throw new RaftbaseError('INVALID_ARGUMENT', message, { details })
  }

  #visitItem(frame: Frame): void {
    const { kind, index } = frame
    switch (kind) {
      case 'Object':
      case 'NullPrototype': {
        const key = frame.keys![index >>> 1]!
        if (typeof key === 'symbol') this.refuse('a property with a symbol as its key')
        return index % 2 === 0 ? this.#visitor.name(key) : this.#visitProperty(frame, key)
      }
      case 'Array':
        if (Object.hasOwn(frame.source, index)) return this.#visitProperty(frame, index)
        return this.#visitHoles(frame)
      case 'Map':
        if (index % 2 === 0) frame.entry = frame.iterator!.next().value as [unknown, unknown]
        return this.#visit(frame.entry![index % 2])
      case 'Set':
        return this.#visit(frame.iterator!.next().value)
      default:
        return unreachable(kind)
    }
  }

  #visitProperty({ source, restriction }: Frame, key: string | number): void {
    const property = Object.getOwnPropertyDescriptor(source, key)!
    if (property.writable === undefined) this.refuse('a getter or setter')
    if (!property.enumerable) this.refuse('a non-enumerable property')
    if (restriction !== 'freeze') {
      if (!property.writable) this.refuse('a read-only property')
      if (!property.configurable && restriction !== 'seal') this.refuse('a permanent property')
    }
    this.#visit(property.value)
  }

  #visitHoles(frame: Frame): void {
    const end = endOfHoles(frame)
    this.#visitor.holes(end - frame.index)
    frame.index = end - 1
  }

  #visit(value: unknown): void {
    if (typeof value === 'function' || typeof value === 'symbol') this.refuse(describe(value))
    if (typeof value !== 'object' || value === null) {
      return this.#visitor.primitive(value as Primitive)
    }
    const id = this.#ids.get(value)
    if (id !== undefined) return this.#visitor.reference(id)
    this.#ids.add(value, this.#ids.size)
    const kind = kindOf(value) ?? this.refuse(describe(value))
    const restriction = restrictionOf(value)
    if (restriction !== undefined) this.#visitor.restrict(restriction)
    if (kind === 'Object' || kind === 'NullPrototype') return this.#open(kind, value, restriction)
    const extraKey = extraKeyOf(value)
    if (extraKey !== undefined) this.refuse(`a property added to ${describe(value)}`, extraKey)
    if (kind === 'Date') return this.#visitor.date((value as Date).getTime())
    if (kind === 'Array' || kind === 'Map' || kind === 'Set') {
      return this.#open(kind, value, restriction)
    }
    return this.#visitor.binary(kind, this.#bytesOf(value as ArrayBuffer | ArrayBufferView))
  }

  #open(kind: ContainerKind, source: object, restriction: Restriction | undefined): void {
    let count: number
    let keys: Frame['keys']
    let iterator: Frame['iterator']
    if (kind === 'Array') count = (source as unknown[]).length
    else if (kind === 'Map' || kind === 'Set') {
      const collection = source as Map<unknown, unknown> | Set<unknown>
      iterator = collection[Symbol.iterator]()
      count = kind === 'Map' ? 2 * collection.size : collection.size
    } else {
      keys = Reflect.ownKeys(source)
      count = 2 * keys.length
    }
    this.#visitor.container(kind, count)
    this.#frames.push({
      kind,
      source,
      restriction,
      count,
      index: -1,
      keys,
      iterator,
      indexes: undefined,
      entry: undefined,
    })
  }

  #bytesOf(value: ArrayBuffer | ArrayBufferView): Uint8Array {
    const isView = ArrayBuffer.isView(value)
    const buffer = isView ? value.buffer : value
    if (!types.isArrayBuffer(buffer) || buffer.resizable || buffer.detached) {
      this.refuse('shared, resizable or detached memory')
    }
    const bytes = new Uint8Array(buffer, isView ? value.byteOffset : 0, value.byteLength)
    this.#memory ??= new MemoryRanges()
    if (!this.#memory.claim(bytes)) this.refuse('a second view of the same bytes and not a copy')
    return bytes
  }
}

/** Returns the index of the next element of an array, or its length. */
function endOfHoles(frame: Frame): number {
  const { source, index, count } = frame
  if (frame.indexes === undefined) {
    for (let end = index + 1; end < index + HOLES_SCANNED_MAX; end++) {
      if (end === count || Object.hasOwn(source, end)) return end
    }
    // The last name is `length`.
    frame.indexes = Object.getOwnPropertyNames(source).slice(0, -1).map(Number).toReversed()
  }
  while ((frame.indexes.at(-1) ?? count) < index) frame.indexes.pop()
  return frame.indexes.at(-1) ?? count
}

function stepOf({ kind, index, keys, entry }: Frame): string {
  if (kind === 'Array') return propertyStep(index)
  if (kind === 'Set') return `.values()[${index}]`
  const position = index >>> 1
  if (kind !== 'Map') return propertyStep(keys![position]!)
  return index % 2 === 0 ? `.keys()[${position}]` : mapValueStep(entry![0], position)
}
