// Decides which of a program's calls must wait for which. Two calls conflict if they share a key and
// one of them writes it. The later one is then blocked until the earlier one has been removed.
//
// Each key and each prefix in use has a queue of groups, whose calls do not block each other. The
// calls put, get, get, put of one key make three groups. A call is free once its groups are all first.

import { Buffer } from 'node:buffer'
import { asBuffer } from '../../../lib/bytes.ts'

/** Each call is compared with every prefix in use. Further prefixes count as covering all keys. */
const PREFIXES_MAX = 64

/** One key, or with `rangeEnd` all keys that have `key` as their prefix. */
export interface KeyRange {
  readonly key: Uint8Array
  readonly rangeEnd?: Uint8Array
}

export interface KeyUse {
  readonly reads?: readonly KeyRange[] | undefined
  readonly writes?: readonly KeyRange[] | undefined
}

interface Span {
  readonly name: string
  readonly isPrefix: boolean
  readonly isWrite: boolean
}

interface Queue<Call> {
  readonly span: Span
  last: Group<Call> | undefined
  /** The number of calls on exactly this key or prefix. The queue is forgotten at 0. */
  ownerCount: number
}

interface Group<Call> {
  readonly queue: Queue<Call>
  /** The queue of a prefix also holds the calls that conflict with it, as 'overlap'. */
  readonly kind: 'read' | 'write' | 'overlap'
  /** This includes removed calls. */
  readonly places: Place<Call>[]
  openCount: number
  previous: Group<Call> | undefined
  next: Group<Call> | undefined
}

export interface Place<Call> {
  /** This is undefined once the call has been removed. */
  call: Call | undefined
  readonly spans: readonly Span[]
  groups: Group<Call>[]
  /** The number of its groups that are not first in their queue. */
  blockedCount: number
  /** Its index among the open calls. */
  index: number
}

export class KeyOrder<Call> {
  readonly #onFree: (call: Call) => void
  readonly #open: Place<Call>[] = []
  #keys = new Map<string, Queue<Call>>()
  readonly #prefixes: Queue<Call>[] = []

  /** `onFree` gets each call that ceases to be blocked. It must not add or remove calls. */
  constructor(onFree: (call: Call) => void) {
    this.#onFree = onFree
  }

  add(call: Call, { reads = [], writes = [] }: KeyUse): Place<Call> {
    // Writes come first, because a call that uses a key twice joins its queue only once.
    const ranges = writes.length === 0 ? reads : reads.length === 0 ? writes : writes.concat(reads)
    const spans = ranges.map((range, i) => this.#spanOf(range, i < writes.length))
    const place = { call, spans, groups: [], blockedCount: 0, index: this.#open.length }
    for (const span of spans) {
      const queue = span.isPrefix ? this.#prefixQueue(span) : this.#keyQueue(span)
      join(place, queue, span.isWrite ? 'write' : 'read')
    }
    for (const queue of this.#prefixes) joinIfOverlapping(place, queue)
    this.#open.push(place)
    return place
  }

  /** Removes a call that has ended, which it may also do while it is blocked. */
  remove(place: Place<Call>): void {
    place.call = undefined
    const moved = this.#open.pop()!
    if (moved !== place) this.#open[(moved.index = place.index)] = moved
    for (const group of place.groups) {
      const { queue, kind } = group
      if (--group.openCount === 0) this.#unlink(group)
      else if (group.places.length > 2 * group.openCount) dropRemoved(group.places)
      if (kind === 'overlap' || --queue.ownerCount > 0) continue
      if (queue.span.isPrefix) this.#prefixes.splice(this.#prefixes.indexOf(queue), 1)
      else if (this.#keys.size > 1) this.#keys.delete(queue.span.name)
      // A map that lived long would keep its entries from the garbage collector (serial-table.ts).
      else this.#keys = new Map()
    }
  }

  /**
   * Offers each call that only `taken` calls block, and appends it if `maybeTake` returns true. The
   * result may be sent together, provided that it is applied in that order.
   */
  extend(taken: Place<Call>[], maybeTake: (call: Call) => boolean): void {
    const counts = new Map<Group<Call> | Place<Call>, number>()
    const count = (item: Group<Call> | Place<Call>): number =>
      counts.set(item, (counts.get(item) ?? 0) + 1).get(item)!
    for (const { groups } of taken) {
      for (const group of groups) {
        if (group.next === undefined) continue
        if (group.openCount > 1 && count(group) < group.openCount) continue
        for (const place of group.next.places) {
          if (place.blockedCount > 1 && count(place) < place.blockedCount) continue
          if (place.call !== undefined && maybeTake(place.call)) taken.push(place)
        }
      }
    }
  }

  #spanOf({ key, rangeEnd }: KeyRange, isWrite: boolean): Span {
    const isPrefix = rangeEnd !== undefined && rangeEnd.length > 0
    const isWidened = isPrefix && this.#prefixes.length >= PREFIXES_MAX
    const bytes = key instanceof Buffer ? key : asBuffer(key)
    return { name: isWidened ? '' : bytes.toString('latin1'), isPrefix, isWrite }
  }

  #keyQueue(span: Span): Queue<Call> {
    const known = this.#keys.get(span.name)
    if (known !== undefined) return known
    const queue = { span, last: undefined, ownerCount: 0 }
    this.#keys.set(span.name, queue)
    return queue
  }

  /** Reads and writes of a prefix have separate queues, because they conflict with different calls. */
  #prefixQueue(span: Span): Queue<Call> {
    const known = this.#prefixes.find(
      ({ span: { name, isWrite } }) => name === span.name && isWrite === span.isWrite,
    )
    if (known !== undefined) return known
    const queue: Queue<Call> = { span, last: undefined, ownerCount: 0 }
    for (const place of this.#open) joinIfOverlapping(place, queue)
    this.#prefixes.push(queue)
    return queue
  }

  #unlink({ queue, previous, next }: Group<Call>): void {
    if (next === undefined) queue.last = previous
    else next.previous = previous
    if (previous !== undefined) previous.next = next
    else if (next !== undefined) {
      for (const place of next.places) {
        if (--place.blockedCount === 0 && place.call !== undefined) this.#onFree(place.call)
      }
    }
  }
}

/** Returns true if a later call waits for this one. */
export function isAwaited<Call>({ groups }: Place<Call>): boolean {
  return groups.some((group) => group.next !== undefined)
}

function join<Call>(place: Place<Call>, queue: Queue<Call>, kind: Group<Call>['kind']): void {
  let group = queue.last
  if (group?.places.at(-1) === place) return
  if (group?.kind === kind && kind !== 'write') {
    group.places.push(place)
    group.openCount++
  } else {
    group = { queue, kind, places: [place], openCount: 1, previous: group, next: undefined }
    if (queue.last !== undefined) queue.last.next = group
    queue.last = group
  }
  // A push onto an empty array would reserve room for 17 groups.
  if (place.groups.length === 0) place.groups = [group]
  else place.groups.push(group)
  if (group.previous !== undefined) place.blockedCount++
  if (kind !== 'overlap') queue.ownerCount++
}

function joinIfOverlapping<Call>(place: Place<Call>, queue: Queue<Call>): void {
  const prefix = queue.span
  for (const { name, isPrefix, isWrite } of place.spans) {
    const overlaps = name.startsWith(prefix.name) || (isPrefix && prefix.name.startsWith(name))
    if (overlaps && (isWrite || prefix.isWrite)) return join(place, queue, 'overlap')
  }
}

/** The group of a key that is read all the time never ends, and must not grow. */
function dropRemoved<Call>(places: Place<Call>[]): void {
  let length = 0
  for (const place of places) if (place.call !== undefined) places[length++] = place
  places.length = length
}
