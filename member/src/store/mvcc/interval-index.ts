// Finds the intervals that contain a given key. Single keys are looked up in a map. The other
// intervals are in a treap ordered by their first key, in which each node knows the greatest end in
// its subtree. A key that matches nothing therefore costs a few comparisons, however many intervals
// there are.

import { asBuffer, compareBytes } from '../../../../lib/bytes.ts'
import { type Interval, intervalKind } from './requests.ts'

interface Node<Item> {
  readonly key: Uint8Array
  /** The exclusive end, or undefined for the end of the key space. */
  readonly end: Uint8Array | undefined
  /** Equal intervals share a node. */
  readonly items: Set<Item>
  readonly priority: number
  left: Node<Item> | undefined
  right: Node<Item> | undefined
  /** The greatest end in this node's subtree. */
  lastEnd: Uint8Array | undefined
}

export class IntervalIndex<Item> {
  readonly #points = new Map<string, Set<Item>>()
  #root: Node<Item> | undefined
  #count = 0
  #random = 1

  get count(): number {
    return this.#count
  }

  /** The interval is not empty. An item is added once. */
  add(interval: Interval, item: Item): void {
    this.#count++
    if (intervalKind(interval) === 'point') {
      const name = nameOf(interval.key)
      const items = this.#points.get(name)
      if (items === undefined) this.#points.set(name, new Set([item]))
      else items.add(item)
      return
    }
    const { key, end } = boundsOf(interval)
    this.#root = this.#insert(this.#root, { key, end, item })
  }

  /** `interval` must be the one with which the item was added. */
  delete(interval: Interval, item: Item): void {
    this.#count--
    if (intervalKind(interval) === 'point') {
      const name = nameOf(interval.key)
      const items = this.#points.get(name)
      items?.delete(item)
      if (items?.size === 0) this.#points.delete(name)
      return
    }
    const { key, end } = boundsOf(interval)
    this.#root = remove(this.#root, { key, end, item })
  }

  /** Calls `found` for each item whose interval holds the key. */
  find(key: Uint8Array, found: (item: Item) => void): void {
    if (this.#points.size > 0) this.#points.get(nameOf(key))?.forEach(found)
    if (this.#root !== undefined) visit(this.#root, key, found)
  }

  /** Returns a copy of the list of all items. */
  all(): Item[] {
    const items: Item[] = []
    for (const set of this.#points.values()) for (const item of set) items.push(item)
    if (this.#root !== undefined) collect(this.#root, items)
    return items
  }

  #insert(node: Node<Item> | undefined, added: Entry<Item>): Node<Item> {
    if (node === undefined) {
      const { key, end, item } = added
      const priority = this.#nextPriority()
      const items = new Set([item])
      return { key, end, items, priority, left: undefined, right: undefined, lastEnd: end }
    }
    const order = compareBounds(added, node)
    if (order === 0) {
      node.items.add(added.item)
      return node
    }
    if (order < 0) {
      node.left = this.#insert(node.left, added)
      if (node.left.priority > node.priority) return rotateRight(node)
    } else {
      node.right = this.#insert(node.right, added)
      if (node.right.priority > node.priority) return rotateLeft(node)
    }
    settle(node)
    return node
  }

  /** Xorshift priorities keep the treap balanced in any order of insertion. */
  #nextPriority(): number {
    let x = this.#random
    x ^= x << 13
    x ^= x >>> 17
    x ^= x << 5
    this.#random = x
    return x
  }
}

interface Bounds {
  readonly key: Uint8Array
  readonly end: Uint8Array | undefined
}

type Entry<Item> = Bounds & { readonly item: Item }

function boundsOf(interval: Interval): Bounds {
  const end = intervalKind(interval) === 'from' ? undefined : interval.rangeEnd
  return { key: interval.key, end }
}

function nameOf(key: Uint8Array): string {
  return asBuffer(key).toString('latin1')
}

function compareBounds(a: Bounds, b: Bounds): number {
  return compareBytes(a.key, b.key) || compareEnds(a.end, b.end)
}

function compareEnds(a: Uint8Array | undefined, b: Uint8Array | undefined): number {
  if (a === undefined) return b === undefined ? 0 : 1
  return b === undefined ? -1 : compareBytes(a, b)
}

function visit<Item>(node: Node<Item>, key: Uint8Array, found: (item: Item) => void): void {
  if (node.lastEnd !== undefined && compareBytes(key, node.lastEnd) >= 0) return
  if (node.left !== undefined) visit(node.left, key, found)
  if (compareBytes(key, node.key) < 0) return
  if (node.end === undefined || compareBytes(key, node.end) < 0) node.items.forEach(found)
  if (node.right !== undefined) visit(node.right, key, found)
}

function collect<Item>({ left, items, right }: Node<Item>, into: Item[]): void {
  if (left !== undefined) collect(left, into)
  for (const item of items) into.push(item)
  if (right !== undefined) collect(right, into)
}

function remove<Item>(node: Node<Item> | undefined, removed: Entry<Item>): Node<Item> | undefined {
  if (node === undefined) return undefined
  const order = compareBounds(removed, node)
  if (order < 0) node.left = remove(node.left, removed)
  else if (order > 0) node.right = remove(node.right, removed)
  else {
    node.items.delete(removed.item)
    if (node.items.size === 0) return merge(node.left, node.right)
  }
  settle(node)
  return node
}

/** Everything in `left` lies before everything in `right`. */
function merge<Item>(
  left: Node<Item> | undefined,
  right: Node<Item> | undefined,
): Node<Item> | undefined {
  if (left === undefined) return right
  if (right === undefined) return left
  if (left.priority > right.priority) {
    left.right = merge(left.right, right)
    settle(left)
    return left
  }
  right.left = merge(left, right.left)
  settle(right)
  return right
}

function rotateRight<Item>(node: Node<Item>): Node<Item> {
  const top = node.left!
  node.left = top.right
  top.right = node
  settle(node)
  settle(top)
  return top
}

function rotateLeft<Item>(node: Node<Item>): Node<Item> {
  const top = node.right!
  node.right = top.left
  top.left = node
  settle(node)
  settle(top)
  return top
}

/** Recomputes `lastEnd` after the node's children have changed. */
function settle<Item>(node: Node<Item>): void {
  let last = node.end
  if (node.left !== undefined && compareEnds(node.left.lastEnd, last) > 0) last = node.left.lastEnd
  if (node.right !== undefined && compareEnds(node.right.lastEnd, last) > 0) {
    last = node.right.lastEnd
  }
  node.lastEnd = last
}
