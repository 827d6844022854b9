// Reads a bbolt database, the B+tree file in which etcd keeps its state. Only the meta pages have
// checksums, so every page number, length and key order is checked before it is used. The reader
// holds one path through the tree and one bit for each page. All numbers are little-endian:
//
//   page            id (8), kind (2), element count (2), count of overflow pages (4), elements, data
//   branch element  distance to its key (4), key length (4), child page (8)
//   leaf element    flags (4), distance to its key (4), key length (4), value length (4)
//   bucket          root page (8), sequence (8), and an inline leaf page if the root page is 0

import { RaftbaseError } from '../../../../../lib/errors.ts'

const MAGIC = 0xed0c_daed
const FORMAT = 2
/** These are offsets into a meta page. The checksum covers everything from the magic number on. */
const META = {
  magic: 16,
  format: 20,
  pageBytes: 24,
  root: 32,
  pageCount: 56,
  transaction: 64,
  checksum: 72,
  end: 80,
} as const
const META_PAGES = 2
const PAGE_SIZES: readonly number[] = [1024, 2048, 4096, 8192, 16_384, 32_768, 65_536]
const HEADER_BYTES = 16
const ELEMENT_BYTES = 16
const BUCKET_BYTES = 16
const BRANCH_PAGE = 1
const LEAF_PAGE = 2
const BUCKET_FLAG = 1
const DEPTH_MAX = 32
const KEY_BYTES_MAX = 32_768
/** This allows for the largest key and value that a member can store. */
const VALUE_BYTES_MAX = 81 * 1024 * 1024

export interface RandomAccess {
  readonly sizeBytes: number
  /** Returns exactly `length` bytes in a new buffer, or throws. */
  read(position: number, length: number): Buffer
}

export interface BoltEntry {
  readonly key: Buffer
  readonly value: Buffer
  readonly isBucket: boolean
}

interface Meta {
  readonly pageBytes: number
  readonly root: number
  readonly pageCount: number
  readonly transaction: bigint
}

/** A page together with its overflow pages. Reading past its end throws. */
interface Page {
  readonly name: string
  read(offset: number, length: number): Buffer
}

export function isBolt(head: Buffer): boolean {
  return head.length >= META.format && head.readUInt32LE(META.magic) === MAGIC
}

/** The message continues a sentence that starts with the name of the file. */
export function damaged(what: string, cause?: unknown): RaftbaseError {
  return new RaftbaseError('SNAPSHOT_CORRUPT', `is a damaged etcd database (${what})`, { cause })
}

/** The constructor and every method throw SNAPSHOT_CORRUPT when they find damage. */
export class BoltFile {
  readonly #file: RandomAccess
  readonly #meta: Meta
  /** If one meta page is invalid, the other one may describe the previous transaction. */
  readonly hasInvalidMeta: boolean

  constructor(file: RandomAccess) {
    const first = readMeta(file, 0)
    const second = (first === undefined ? PAGE_SIZES : [first.pageBytes])
      .map((position) => readMeta(file, position))
      .find((meta) => meta !== undefined)
    const meta = (second?.transaction ?? -1n) > (first?.transaction ?? -1n) ? second : first
    if (meta === undefined) throw damaged('it has no valid meta page')
    this.#file = file
    this.#meta = meta
    this.hasInvalidMeta = first === undefined || second === undefined
    if (file.sizeBytes < this.usedBytes) {
      throw damaged(`it is truncated to ${file.sizeBytes} of ${this.usedBytes} bytes`)
    }
  }

  /** This excludes the space that bbolt has preallocated at the end of the file. */
  get usedBytes(): number {
    return this.#meta.pageCount * this.#meta.pageBytes
  }

  /** Yields the entries of a bucket in key order, or the top-level buckets if none is given. */
  *entries(bucket?: BoltEntry): Generator<BoltEntry, void, undefined> {
    const visited = new Uint8Array(Math.ceil(this.#meta.pageCount / 8))
    let previous: Buffer | undefined
    for (const entry of this.#walk(this.#rootOf(bucket, visited), visited, 0)) {
      if (previous !== undefined && previous.compare(entry.key) >= 0) {
        throw damaged('its keys are out of order')
      }
      previous = entry.key
      yield entry
    }
  }

  #rootOf(bucket: BoltEntry | undefined, visited: Uint8Array): Page {
    if (bucket === undefined) return this.#page(this.#meta.root, visited)
    const { value, isBucket } = bucket
    if (!isBucket || value.length < BUCKET_BYTES) throw damaged('a bucket is malformed')
    const root = Number(value.readBigUInt64LE(0))
    if (root !== 0) return this.#page(root, visited)
    const inline = value.subarray(BUCKET_BYTES)
    return boundedPage('an inline bucket', {
      sizeBytes: inline.length,
      read: (offset, length) => inline.subarray(offset, offset + length),
    })
  }

  #page(id: number, visited: Uint8Array): Page {
    const { pageBytes, pageCount } = this.#meta
    const name = `page ${id}`
    if (id < META_PAGES || id >= pageCount) throw damaged(`${name} is out of range`)
    const first = this.#file.read(id * pageBytes, pageBytes)
    const end = id + 1 + first.readUInt32LE(12)
    if (Number(first.readBigUInt64LE(0)) !== id || end > pageCount) {
      throw damaged(`${name} has an invalid header`)
    }
    for (let used = id; used < end; used++) {
      const bit = 1 << (used & 7)
      if ((visited[used >>> 3]! & bit) !== 0) throw damaged(`page ${used} is used twice`)
      visited[used >>> 3]! |= bit
    }
    return boundedPage(name, {
      sizeBytes: (end - id) * pageBytes,
      read: (offset, length) =>
        offset + length <= pageBytes
          ? first.subarray(offset, offset + length)
          : this.#file.read(id * pageBytes + offset, length),
    })
  }

  *#walk(page: Page, visited: Uint8Array, depth: number): Generator<BoltEntry, void, undefined> {
    const header = page.read(0, HEADER_BYTES)
    const kind = header.readUInt16LE(8)
    const count = header.readUInt16LE(10)
    const isLeaf = kind === LEAF_PAGE
    const mayBeEmpty = isLeaf && depth === 0
    if ((!isLeaf && kind !== BRANCH_PAGE) || (count === 0 && !mayBeEmpty) || depth > DEPTH_MAX) {
      throw damaged(`${page.name} does not belong in the tree`)
    }
    const table = page.read(0, HEADER_BYTES + count * ELEMENT_BYTES)
    // bbolt packs the data right behind the elements, which exposes a wrong count or length.
    let next = table.length
    for (let at = HEADER_BYTES; at < table.length; at += ELEMENT_BYTES) {
      const start = at + table.readUInt32LE(isLeaf ? at + 4 : at)
      const keyBytes = table.readUInt32LE(isLeaf ? at + 8 : at + 4)
      const valueBytes = isLeaf ? table.readUInt32LE(at + 12) : 0
      if (start !== next || keyBytes > KEY_BYTES_MAX || valueBytes > VALUE_BYTES_MAX) {
        throw damaged(`${page.name} has a misplaced or oversized element`)
      }
      next += keyBytes + valueBytes
      if (isLeaf) {
        const data = page.read(start, keyBytes + valueBytes)
        const isBucket = (table.readUInt32LE(at) & BUCKET_FLAG) !== 0
        yield { key: data.subarray(0, keyBytes), value: data.subarray(keyBytes), isBucket }
      } else {
        const child = this.#page(Number(table.readBigUInt64LE(at + 8)), visited)
        yield* this.#walk(child, visited, depth + 1)
      }
    }
  }
}

function boundedPage(name: string, bytes: RandomAccess): Page {
  return {
    name,
    read(offset, length) {
      if (offset + length > bytes.sizeBytes) throw damaged(`${name} is shorter than its content`)
      return bytes.read(offset, length)
    },
  }
}

function readMeta(file: RandomAccess, position: number): Meta | undefined {
  if (position + META.end > file.sizeBytes) return undefined
  const page = file.read(position, META.end)
  const pageBytes = page.readUInt32LE(META.pageBytes)
  const isValid =
    isBolt(page) &&
    page.readUInt32LE(META.format) === FORMAT &&
    PAGE_SIZES.includes(pageBytes) &&
    page.readBigUInt64LE(META.checksum) === fnv1a64(page.subarray(META.magic, META.checksum))
  if (!isValid) return undefined
  return {
    pageBytes,
    root: Number(page.readBigUInt64LE(META.root)),
    pageCount: Number(page.readBigUInt64LE(META.pageCount)),
    transaction: page.readBigUInt64LE(META.transaction),
  }
}

function fnv1a64(bytes: Uint8Array): bigint {
  let hash = 0xcbf2_9ce4_8422_2325n
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100_0000_01b3n)
  return hash
}
