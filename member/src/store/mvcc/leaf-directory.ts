// The upper level of the key index. For each leaf, in key order, it stores a label: a byte string
// that is above every key of the previous leaf and not above any key of its own leaf. If the leaf's
// keys have a common prefix, the label also contains it. The first leaf takes every key below the
// second label.
//
// The labels are packed in one buffer, from which unused labels are dropped when it is full. A new
// leaf shifts the entries after it, which moves 1 to 2 MB at ten million keys, once per 64 new
// keys. More keys would need a third level here.
//
// Example: the leaves [/a/1, /a/2] [/b/31, /b/32] [/x] may have the labels "/a/", "/b/3", "/x".

const FIRST_BYTES = 4096
const FIRST_LEAVES = 64

export class LeafDirectory {
  #count = 0
  /** The leaf number and the start and length of its label, indexed by position in key order. */
  #leaves = new Uint32Array(FIRST_LEAVES)
  #starts = new Uint32Array(FIRST_LEAVES)
  #lengths = new Uint32Array(FIRST_LEAVES)
  #bytes = new Uint8Array(FIRST_BYTES)
  #usedBytes = 0
  /** The length of the prefix that all labels but the first have in common. */
  #commonLength = 0
  #foundShared = 0

  get count(): number {
    return this.#count
  }

  get allocatedBytes(): number {
    return this.#leaves.byteLength * 3 + this.#bytes.byteLength
  }

  leafAt(position: number): number {
    return this.#leaves[position]!
  }

  /** The key of the last {@link find} shares at least this many bytes with the label found. */
  get foundShared(): number {
    return this.#foundShared
  }

  /** Position of the only leaf that may hold `key`. There must be one. */
  find(key: Uint8Array): number {
    const bytes = this.#bytes
    const keyLength = key.length
    let low = 0
    let high = this.#count - 1
    // A prefix that both bounds share with the key is shared by all labels between them.
    let lowShared = high === 0 ? 0 : this.#sharedUpTo(1, key, this.#commonLength)
    let highShared = lowShared
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      const start = this.#starts[middle]!
      const labelLength = this.#lengths[middle]!
      const length = labelLength < keyLength ? labelLength : keyLength
      let shared = lowShared < highShared ? lowShared : highShared
      while (shared < length && bytes[start + shared] === key[shared]) shared++
      const isAbove =
        shared < length ? bytes[start + shared]! > key[shared]! : labelLength > keyLength
      if (isAbove) {
        high = middle - 1
        highShared = shared
      } else {
        low = middle
        lowShared = shared
      }
    }
    this.#foundShared = low === 0 ? 0 : lowShared
    return low
  }

  insert(position: number, leaf: number, label: Uint8Array): void {
    if (this.#count === this.#leaves.length) this.#growLeaves()
    if (this.#usedBytes + label.length > this.#bytes.length) this.#growBytes(label.length)
    this.#leaves.copyWithin(position + 1, position, this.#count)
    this.#starts.copyWithin(position + 1, position, this.#count)
    this.#lengths.copyWithin(position + 1, position, this.#count)
    this.#leaves[position] = leaf
    this.#starts[position] = this.#usedBytes
    this.#lengths[position] = label.length
    this.#bytes.set(label, this.#usedBytes)
    this.#usedBytes += label.length
    this.#count++
    this.#findCommonLength()
  }

  /** Replaces a leaf's label. The new label must still separate its keys from its neighbours'. */
  relabel(position: number, label: Uint8Array): void {
    if (this.#usedBytes + label.length > this.#bytes.length) this.#growBytes(label.length)
    this.#starts[position] = this.#usedBytes
    this.#lengths[position] = label.length
    this.#bytes.set(label, this.#usedBytes)
    this.#usedBytes += label.length
    this.#findCommonLength()
  }

  labelLength(position: number): number {
    return this.#lengths[position]!
  }

  /** Returns the length of the common prefix of the label and `key`. */
  sharedBytes(position: number, key: Uint8Array): number {
    return this.#sharedUpTo(position, key, this.#lengths[position]!)
  }

  /**
   * Compares the first `length` bytes of the label with those of `key`, and returns a negative
   * number, zero or a positive number. The first `shared` bytes are known to be equal.
   */
  comparePrefix(position: number, key: Uint8Array, length: number, shared: number): number {
    const bytes = this.#bytes
    const start = this.#starts[position]!
    const end = Math.min(length, key.length)
    for (let i = shared; i < end; i++) {
      const difference = bytes[start + i]! - key[i]!
      if (difference !== 0) return difference
    }
    return length > key.length ? 1 : 0
  }

  /** Removes a label, whose range falls to the previous leaf. The first leaf cannot be removed. */
  remove(position: number): void {
    this.#leaves.copyWithin(position, position + 1, this.#count)
    this.#starts.copyWithin(position, position + 1, this.#count)
    this.#lengths.copyWithin(position, position + 1, this.#count)
    this.#count--
    this.#findCommonLength()
  }

  #sharedUpTo(position: number, key: Uint8Array, limit: number): number {
    const bytes = this.#bytes
    const start = this.#starts[position]!
    const length = Math.min(limit, key.length)
    for (let i = 0; i < length; i++) if (bytes[start + i] !== key[i]) return i
    return length
  }

  /**
   * Labels are sorted, so the common prefix of the second and the last is common to all between.
   */
  #findCommonLength(): void {
    this.#commonLength = 0
    if (this.#count < 2) return
    const start = this.#starts[1]!
    const second = this.#bytes.subarray(start, start + this.#lengths[1]!)
    this.#commonLength = this.sharedBytes(this.#count - 1, second)
  }

  #growLeaves(): void {
    this.#leaves = doubled(this.#leaves)
    this.#starts = doubled(this.#starts)
    this.#lengths = doubled(this.#lengths)
  }

  #growBytes(needed: number): void {
    let live = needed
    for (let i = 0; i < this.#count; i++) live += this.#lengths[i]!
    const target = new Uint8Array(Math.max(FIRST_BYTES, live * 2))
    let used = 0
    for (let i = 0; i < this.#count; i++) {
      const start = this.#starts[i]!
      const length = this.#lengths[i]!
      target.set(this.#bytes.subarray(start, start + length), used)
      this.#starts[i] = used
      used += length
    }
    this.#bytes = target
    this.#usedBytes = used
  }
}

function doubled(array: Uint32Array): Uint32Array<ArrayBuffer> {
  const grown = new Uint32Array(array.length * 2)
  grown.set(array)
  return grown
}
