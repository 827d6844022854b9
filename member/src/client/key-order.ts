// Decides which of a program's calls must wait for which. Two calls conflict if they share a key and
// one of them writes it. The later one is then blocked until the earlier one has been removed.
//
// Each key and each prefix in use has a queue of groups, whose calls do not block each other. The
// calls put, get, get, put of one key make three groups. A call is free once its groups are all first.

import { Buffer } from 'node:buffer'
import { invariant } from '../../../lib/assert.ts'
import { asBuffer } from '../../../lib/bytes.ts'

/** A call is looked up once for each length of prefix in use, so longer prefixes are cut off. */
const PREFIX_BYTES_MAX = 256
/** A new prefix searches all open calls, until this many prefixes of its length make an index pay. */
const SEARCHES_MAX = 16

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
  /** The queue of a prefix also holds the conflicting calls below it, as 'overlap'. */
  readonly kind: 'read' | 'write' | 'overlap'
  /** This includes removed calls. */
  readonly places: Place<Call>[]
  openCount: number
  previous: Group<Call> | undefined
  next: Group<Call> | undefined
}

/** The prefixes in use that have one length. */
interface Level<Call> {
  readonly length: number
  /** Reads and writes have separate queues, because they conflict with different calls. */
  readonly reads: Map<string, Queue<Call>>
  readonly writes: Map<string, Queue<Call>>
  searchCount: number
  /** The open calls, by the first `length` bytes of their keys. */
  index: Map<string, Set<Place<Call>>> | undefined
}

export interface Place<Call> {
  /** This is undefined once the call has been removed. */
  call: Call | undefined
  readonly spans: readonly Span[]
  readonly hasPrefix: boolean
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
  readonly #levels: Level<Call>[] = []

  /** `onFree` gets each call that ceases to be blocked. It must not add or remove calls. */
  constructor(onFree: (call: Call) => void) {
    this.#onFree = onFree
  }

  add(call: Call, { reads = [], writes = [] }: KeyUse): Place<Call> {
    // Writes come first, because a call that uses a key twice joins its queue only once.
    const ranges = writes.length === 0 ? reads : reads.length === 0 ? writes : writes.concat(reads)
    const spans = ranges.map((range, i) => spanOf(range, i < writes.length))
    const hasPrefix = spans.some(isPrefixSpan)
    const place = { call, spans, hasPrefix, groups: [], blockedCount: 0, index: this.#open.length }
    for (const span of spans) {
      const queue = span.isPrefix ? this.#prefixQueue(span) : this.#keyQueue(span)
      join(place, queue, span.isWrite ? 'write' : 'read')
    }
    for (const level of this.#levels) joinPrefixes(place, level)
    this.#open.push(place)
    return place
  }

  /** Removes a call that has ended, which it may also do while it is blocked. */
  remove(place: Place<Call>): void {
    place.call = undefined
    const moved = this.#open.pop()!
    if (moved !== place) this.#open[(moved.index = place.index)] = moved
    for (const level of this.#levels) removeFromIndex(place, level)
    for (const group of place.groups) {
      const { queue, kind } = group
      if (--group.openCount === 0) this.#unlink(group)
      else if (group.places.length > 2 * group.openCount) dropRemoved(group.places)
      if (kind === 'overlap' || --queue.ownerCount > 0) continue
      if (queue.span.isPrefix) this.#forgetPrefix(queue.span)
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

  #keyQueue(span: Span): Queue<Call> {
    const known = this.#keys.get(span.name)
    if (known !== undefined) return known
    const queue = { span, last: undefined, ownerCount: 0 }
    this.#keys.set(span.name, queue)
    return queue
  }

  #prefixQueue(span: Span): Queue<Call> {
    const level = this.#levelOf(span.name.length)
    const queues = span.isWrite ? level.writes : level.reads
    const known = queues.get(span.name)
    if (known !== undefined) return known
    if (++level.searchCount === SEARCHES_MAX) {
      level.index = new Map()
      for (const place of this.#open) addToIndex(place, level)
    }
    const queue: Queue<Call> = { span, last: undefined, ownerCount: 0 }
    const conflicts = ({ name, isWrite }: Span) =>
      (isWrite || span.isWrite) && name.startsWith(span.name)
    const earlier = level.index === undefined ? this.#open : (level.index.get(span.name) ?? [])
    for (const place of earlier) if (place.spans.some(conflicts)) join(place, queue, 'overlap')
    queues.set(span.name, queue)
    return queue
  }

  #levelOf(length: number): Level<Call> {
    const known = this.#levels.find((level) => level.length === length)
    if (known !== undefined) return known
    const level = { length, reads: new Map(), writes: new Map(), searchCount: 0, index: undefined }
    this.#levels.push(level)
    return level
  }

  #forgetPrefix({ name, isWrite }: Span): void {
    const level = this.#levelOf(name.length)
    const { reads, writes } = level
    invariant((isWrite ? writes : reads).delete(name), 'a prefix in use has no queue')
    if (reads.size + writes.size === 0) this.#levels.splice(this.#levels.indexOf(level), 1)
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

/** Returns the last write before this read of one key, unless the delete of a prefix is involved. */
export function soleWriteBefore<Call>({ groups }: Place<Call>): Call | undefined {
  const before = groups.length === 1 ? groups[0]!.previous : undefined
  return before?.kind === 'write' ? before.places[0]!.call : undefined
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

function joinPrefixes<Call>(place: Place<Call>, level: Level<Call>): void {
  for (const { name, isWrite } of place.spans) {
    const prefix = name.slice(0, level.length)
    const written = level.writes.get(prefix)
    const read = isWrite ? level.reads.get(prefix) : undefined
    if (written !== undefined) join(place, written, 'overlap')
    if (read !== undefined) join(place, read, 'overlap')
  }
  addToIndex(place, level)
}

function addToIndex<Call>(place: Place<Call>, { index, length }: Level<Call>): void {
  if (index === undefined) return
  for (const { name } of place.spans) {
    const prefix = name.slice(0, length)
    if (prefix.length === length) index.set(prefix, (index.get(prefix) ?? new Set()).add(place))
  }
}

function removeFromIndex<Call>(place: Place<Call>, { index, length }: Level<Call>): void {
  if (index === undefined) return
  for (const { name } of place.spans) {
    const prefix = name.slice(0, length)
    const places = index.get(prefix)
    if (places?.delete(place) === true && places.size === 0) index.delete(prefix)
  }
}

function spanOf({ key, rangeEnd }: KeyRange, isWrite: boolean): Span {
  const isPrefix = rangeEnd !== undefined && rangeEnd.length > 0
  const name = (key instanceof Buffer ? key : asBuffer(key)).toString('latin1')
  return { name: isPrefix ? name.slice(0, PREFIX_BYTES_MAX) : name, isPrefix, isWrite }
}

function isPrefixSpan({ isPrefix }: Span): boolean {
  return isPrefix
}

/** The group of a key that is read all the time never ends, and must not grow. */
function dropRemoved<Call>(places: Place<Call>[]): void {
  let length = 0
  for (const place of places) if (place.call !== undefined) places[length++] = place
  places.length = length
}
