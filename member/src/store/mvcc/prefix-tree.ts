// Groups weighted keys by prefix, in one pass over them in key order and in bounded memory. It
// builds a radix tree that keeps only heavy nodes, and cuts it where a person would: after a slash,
// else after other punctuation, else where the keys begin to differ. Groups never overlap, and the
// sums of each are exact. Labels are Latin-1 strings, with one character for each byte.

import { asBuffer, EMPTY_BYTES } from '../../../../lib/bytes.ts'

/** Keys that agree in this many bytes are treated as equal. */
export const LABEL_BYTES_MAX = 256
/** A node is kept only if it has this share of the total weight, which bounds the tree's width. */
const KEPT_SHARE = 1 / 1000
const DEPTH_MAX = 48
const PRUNE_EVERY_NODES = 4096
/** A node without a natural name is split if a named node below it has this share of its weight. */
const NOTABLE_SHARE = 1 / 20
/** A first segment with this share of the total weight, such as `/registry/`, is split too. */
const DOMINANT_SHARE = 1 / 2

const TO_LAST_SLASH = /^\/*[^/].*\//s
const TO_LAST_PUNCTUATION = /^.+[:._|#=-]/s
const FIRST_SEGMENT = /^\/*[^/]+\/$/
const PARTIAL_UTF8 = /(?:[\xc2-\xf4]|[\xe0-\xf4][\x80-\xbf]|[\xf0-\xf4][\x80-\xbf]{2})$/

export interface Sums {
  /** Groups are chosen and ordered by this. */
  readonly weight: number
  /** These two are only added up. The caller gives them their meaning. */
  readonly part: number
  readonly count: number
}

export interface Group extends Sums {
  readonly label: string
  /** True if the group is the key `label` alone, and not every key that begins with it. */
  readonly isKey: boolean
  /** The sum of `count` over all keys that sort before the group. */
  readonly countBefore: number
}

interface TreeNode extends Group {
  /** The length of the parent's label. A name for this node has to be longer. */
  readonly parentLength: number
  children: TreeNode[]
}

/** A node on the path to the last key. Its sums are the totals from before its first key. */
interface OpenNode extends Sums {
  /** The node of a whole key counts the key's end as one more byte. */
  length: number
  children: TreeNode[] | undefined
}

export class PrefixTree {
  readonly #path: OpenNode[] = [{ length: 0, weight: 0, part: 0, count: 0, children: undefined }]
  readonly #total = { weight: 0, part: 0, count: 0 }
  #bytes = EMPTY_BYTES
  #start = 0
  #length = 0
  #nodeCount = 0

  get total(): Sums {
    return this.#total
  }

  /** Makes `length` bytes from `start` the current key, which must not sort before the last. */
  moveTo(bytes: Uint8Array, start: number, keyLength: number): void {
    const length = Math.min(keyLength, LABEL_BYTES_MAX)
    const last = this.#bytes
    const lastStart = this.#start
    const sharedMax = Math.min(length, this.#length)
    let shared = 0
    while (shared < sharedMax && bytes[start + shared] === last[lastStart + shared]) shared++
    if (shared === length && length === this.#length) return
    this.#closeBelow(shared)
    const { weight, part, count } = this.#total
    this.#path.push({ length: length + 1, weight, part, count, children: undefined })
    this.#bytes = bytes
    this.#start = start
    this.#length = length
  }

  /** Adds to the sums of the current key. */
  add(weight: number, part: number, count: number): void {
    this.#total.weight += weight
    this.#total.part += part
    this.#total.count += count
  }

  /** Ends the pass, and returns the heaviest groups first. */
  groups(limit: number): Group[] {
    this.#closeBelow(0)
    this.#prune()
    const { weight } = this.#total
    const top = this.#path[0]!.children ?? []
    // A prefix that all keys share says nothing about them.
    const isShared = top[0]?.weight === weight && top[0].children.length > 0
    return (isShared ? top[0]!.children : top)
      .flatMap((node) => groupsOf(node, weight))
      .toSorted((a, b) => b.weight - a.weight)
      .slice(0, limit)
  }

  /** Closes the open nodes whose labels are longer than `shared`. */
  #closeBelow(shared: number): void {
    const path = this.#path
    while (path[path.length - 1]!.length > shared) {
      const open = path[path.length - 1]!
      let parent = path[path.length - 2]!
      const node = this.#maybeKeep(open, Math.max(shared, parent.length))
      if (parent.length < shared) {
        // The next key branches off within this label, so a new parent begins at the same key.
        parent = open
        parent.length = shared
        parent.children = undefined
      } else path.pop()
      if (node === undefined) continue
      parent.children ??= []
      parent.children.push(node)
      if (++this.#nodeCount % PRUNE_EVERY_NODES === 0) this.#prune()
    }
  }

  #maybeKeep(open: OpenNode, parentLength: number): TreeNode | undefined {
    const total = this.#total
    const weight = total.weight - open.weight
    if (weight === 0 || weight < total.weight * KEPT_SHARE) return undefined
    const end = this.#start + Math.min(open.length, this.#length)
    return {
      label: asBuffer(this.#bytes).toString('latin1', this.#start, end),
      isKey: open.length > this.#length && this.#length < LABEL_BYTES_MAX,
      weight,
      part: total.part - open.part,
      count: total.count - open.count,
      countBefore: open.count,
      parentLength,
      children: open.children ?? [],
    }
  }

  #prune(): void {
    const weightMin = this.#total.weight * KEPT_SHARE
    const prune = (node: OpenNode | TreeNode, depth: number): void => {
      node.children = (node.children ?? []).filter(
        ({ weight }) => weight >= weightMin && depth < DEPTH_MAX,
      )
      for (const child of node.children) prune(child, depth + 1)
    }
    for (const open of this.#path) prune(open, 0)
  }
}

function groupsOf(node: TreeNode, totalWeight: number): Group[] {
  const label = node.isKey ? node.label : chooseName(node, totalWeight)
  if (label !== undefined) return [{ ...node, label }]
  return node.children.flatMap((child) => groupsOf(child, totalWeight))
}

/** Returns undefined if the node's children say more than the node. */
function chooseName(node: TreeNode, totalWeight: number): string | undefined {
  const hasNotable = (isNamed: (one: TreeNode) => boolean, parent = node): boolean =>
    parent.children.some(
      (one) =>
        one.weight >= node.weight * NOTABLE_SHARE && (isNamed(one) || hasNotable(isNamed, one)),
    )
  const hasFolders = hasNotable((one) => nameBy(TO_LAST_SLASH, one) !== undefined)
  const folder = nameBy(TO_LAST_SLASH, node)
  if (folder !== undefined) {
    const isDominant = FIRST_SEGMENT.test(folder) && node.weight > totalWeight * DOMINANT_SHARE
    return isDominant && hasFolders ? undefined : folder
  }
  if (hasFolders) return undefined
  const word = nameBy(TO_LAST_PUNCTUATION, node)
  if (word !== undefined) return word
  if (hasNotable((one) => one.isKey || nameBy(TO_LAST_PUNCTUATION, one) !== undefined)) {
    return undefined
  }
  const text = node.label.replace(PARTIAL_UTF8, '')
  if (text.length > node.parentLength) return text
  return hasNotable(() => true) ? undefined : node.label
}

function nameBy(pattern: RegExp, { label, parentLength }: TreeNode): string | undefined {
  const name = pattern.exec(label)?.[0]
  return name !== undefined && name.length > parentLength ? name : undefined
}
