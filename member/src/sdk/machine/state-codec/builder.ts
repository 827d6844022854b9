// Builds a value from the items that a walker or a decoder reports. The value shares no object and
// no memory with its source.

import { Buffer } from 'node:buffer'
import type { BinaryKind, ContainerKind, Primitive, Restriction } from './kinds.ts'
import type { Visitor } from './walker.ts'

/** A container that still lacks items. */
interface Frame {
  readonly kind: ContainerKind
  readonly target: object
  readonly restriction: Restriction | undefined
  readonly count: number
  index: number
  key: unknown
}

/** Its methods throw RangeError for items that no walker would report. */
export class Builder implements Visitor {
  readonly #frames: Frame[] = []
  readonly #objects: object[] = []
  #restriction: Restriction | undefined
  #root: { readonly value: unknown } | undefined

  finish(): unknown {
    if (this.#root === undefined || this.#frames.length > 0) throw new RangeError('it ends early')
    return this.#root.value
  }

  primitive(value: Primitive): void {
    this.#place(value)
  }

  name(name: string): void {
    this.#place(name)
  }

  container(kind: ContainerKind, count: number): void {
    this.#add(newContainer(kind), count, kind)
  }

  holes(count: number): void {
    const frame = this.#frames.at(-1)
    if (!Array.isArray(frame?.target)) throw new RangeError('it has holes outside an array')
    frame.target.length += count
    this.#advance(frame, count)
  }

  date(timeMs: number): void {
    this.#add(new Date(timeMs))
  }

  binary(kind: BinaryKind, bytes: Uint8Array): void {
    this.allocate(kind, bytes.length).set(bytes)
  }

  /** Adds binary data and returns its memory, which the caller fills. */
  allocate(kind: BinaryKind, byteLength: number): Uint8Array {
    const buffer = new ArrayBuffer(byteLength)
    this.#add(newBinary(kind, buffer))
    return new Uint8Array(buffer)
  }

  reference(id: number): void {
    if (id >= this.#objects.length) throw new RangeError('it refers to an unknown object')
    this.#place(this.#objects[id])
  }

  restrict(restriction: Restriction): void {
    this.#restriction = restriction
  }

  #add(target: object, count = 0, kind: ContainerKind = 'Object'): void {
    const restriction = this.#restriction
    this.#restriction = undefined
    this.#objects.push(target)
    this.#place(target)
    if (count === 0) applyRestriction(target, restriction)
    else this.#frames.push({ kind, target, restriction, count, index: 0, key: undefined })
  }

  #place(value: unknown): void {
    const frame = this.#frames.at(-1)
    if (frame === undefined) {
      if (this.#root !== undefined) throw new RangeError('it has trailing bytes')
      this.#root = { value }
      return
    }
    const { kind, target, key } = frame
    if (kind === 'Array') (target as unknown[]).push(value)
    else if (kind === 'Set') (target as Set<unknown>).add(value)
    else if (frame.index % 2 === 0) frame.key = value
    else if (kind === 'Map') (target as Map<unknown, unknown>).set(key, value)
    else setProperty(target as Record<string, unknown>, key as string, value)
    this.#advance(frame, 1)
  }

  #advance(frame: Frame, count: number): void {
    frame.index += count
    if (frame.index !== frame.count) return
    this.#frames.pop()
    applyRestriction(frame.target, frame.restriction)
  }
}

function newContainer(kind: ContainerKind): object {
  if (kind === 'Object') return {}
  if (kind === 'Array') return []
  if (kind === 'Map') return new Map()
  return kind === 'Set' ? new Set() : (Object.create(null) as object)
}

function newBinary(kind: BinaryKind, buffer: ArrayBuffer): object {
  if (kind === 'ArrayBuffer') return buffer
  if (kind === 'Buffer') return Buffer.from(buffer)
  const View: new (buffer: ArrayBuffer) => object = globalThis[kind]
  return new View(buffer)
}

/** Assigning to `__proto__` would replace the prototype, so that property is defined instead. */
function setProperty(target: Record<string, unknown>, key: string, value: unknown): void {
  if (key === '__proto__') {
    const property = { value, writable: true, enumerable: true, configurable: true }
    Object.defineProperty(target, key, property)
  } else target[key] = value
}

function applyRestriction(target: object, restriction: Restriction | undefined): void {
  if (restriction === 'freeze') Object.freeze(target)
  else if (restriction === 'seal') Object.seal(target)
  else if (restriction === 'preventExtensions') Object.preventExtensions(target)
}
