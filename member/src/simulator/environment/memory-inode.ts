// The files and directories of a MemoryFileSystem. Each has a durable state, a state that reads
// see, and the pending changes between the two. A power loss may keep, drop or tear each pending
// change independently.

import type { Prng } from '../../../../lib/prng.ts'
import { Image, type PaddedBytes, within } from './memory-image.ts'

/**
 * The unsynced changes that survive a power loss: all, none, or a random subset with torn writes.
 */
export type Survival = 'all' | 'none' | Prng

const SECTOR_BYTES = 512

interface PendingWrite {
  readonly type: 'write'
  readonly position: number
  readonly bytes: PaddedBytes
}

interface PendingTruncate {
  readonly type: 'truncate'
  readonly size: number
}

type PendingChange = PendingWrite | PendingTruncate

export class MemoryInode {
  #current = new Image()
  #durable = new Image()
  /** The unsynced changes, oldest first. */
  #pending: PendingChange[] = []

  get size(): number {
    return this.#current.size
  }

  get isSynced(): boolean {
    return this.#pending.length === 0
  }

  contents(): Uint8Array {
    const bytes = new Uint8Array(this.size)
    this.read(bytes, 0)
    return bytes
  }

  read(buffer: Uint8Array, position: number): number {
    const found = this.#current.view(position, position + buffer.length)
    buffer.set(found.head)
    buffer.fill(0, found.head.length, found.length)
    return found.length
  }

  /** Keeps a reference to `bytes`, so the caller must not change them afterwards. */
  write(bytes: PaddedBytes, position: number): void {
    if (bytes.length === 0) return
    this.#current.write(bytes, position)
    this.#pending.push({ type: 'write', position, bytes })
  }

  truncate(size: number): void {
    this.#current.truncate(size)
    this.#pending.push({ type: 'truncate', size })
  }

  /**
   * Returns a function that completes the fsync. It makes the changes so far durable, but not those
   * made while the fsync is in progress.
   */
  beginFsync(): () => void {
    const syncing = new Set(this.#pending)
    return () => {
      for (const change of this.#pending) if (syncing.has(change)) this.#apply(change)
      this.#pending = this.#pending.filter((change) => !syncing.has(change))
    }
  }

  /** Makes the current bytes of one range durable, and nothing else. */
  fsyncRange(from: number, to: number): void {
    if (this.#pending.some((change) => change.type === 'truncate')) {
      this.beginFsync()()
      return
    }
    this.#durable.write(this.#current.view(from, to), from)
    this.#pending = (this.#pending as PendingWrite[]).flatMap((change) => without(change, from, to))
  }

  /**
   * Handles a failed fsync. The pending changes never become durable, although reads return them.
   */
  loseUnsynced(): void {
    this.#pending = []
  }

  /** Handles a failed synchronous write like `loseUnsynced`, but only for its range. */
  loseRange(from: number, to: number): void {
    if (this.#pending.some((change) => change.type === 'truncate')) return this.loseUnsynced()
    this.#pending = (this.#pending as PendingWrite[]).flatMap((change) => without(change, from, to))
  }

  losePower(survival: Survival): void {
    for (const change of this.#pending) this.#survive(change, survival)
    this.#pending = []
    this.#current = this.#durable.clone()
  }

  damage(offset: number, mask: number): void {
    for (const image of [this.#current, this.#durable]) {
      const { head, length } = image.view(offset, offset + 1)
      image.write({ head: Uint8Array.of((head[0] ?? 0) ^ mask), length }, offset)
    }
  }

  clone(): MemoryInode {
    const copy = new MemoryInode()
    copy.#current = this.#current.clone()
    copy.#durable = this.#durable.clone()
    copy.#pending = [...this.#pending]
    return copy
  }

  #apply(change: PendingChange): void {
    if (change.type === 'write') this.#durable.write(change.bytes, change.position)
    else this.#durable.truncate(change.size)
  }

  #survive(change: PendingChange, survival: Survival): void {
    if (survival === 'none') return
    const outcome = survival === 'all' ? 0 : survival.next(4)
    if (outcome === 0) this.#apply(change)
    if (outcome < 2 || survival === 'all' || change.type === 'truncate') return
    const { bytes, position } = change
    if (outcome === 2) {
      this.#durable.write(within(bytes, 0, survival.next(bytes.length + 1)), position)
      return
    }
    let at = position
    while (at < position + bytes.length) {
      const end = Math.min(
        position + bytes.length,
        (Math.floor(at / SECTOR_BYTES) + 1) * SECTOR_BYTES,
      )
      const isKept = survival.next(2) === 1
      if (isKept) this.#durable.write(within(bytes, at - position, end - position), at)
      at = end
    }
  }
}

/** Returns the parts of a write that lie outside the range. */
function without(change: PendingWrite, from: number, to: number): PendingWrite[] {
  const { position, bytes } = change
  const end = position + bytes.length
  if (end <= from || position >= to) return [change]
  const parts: PendingWrite[] = []
  if (position < from) parts.push({ ...change, bytes: within(bytes, 0, from - position) })
  if (end > to) parts.push({ type: 'write', position: to, bytes: within(bytes, to - position) })
  return parts
}

type EntryChange =
  | { readonly type: 'link'; readonly name: string; readonly inode: MemoryInode }
  | { readonly type: 'unlink'; readonly name: string }
  | {
      readonly type: 'rename'
      readonly name: string
      readonly to: string
      readonly inode: MemoryInode
    }

export class MemoryDirectory {
  current = new Map<string, MemoryInode>()
  #durable = new Map<string, MemoryInode>()
  #pending: EntryChange[] = []

  link(name: string, inode: MemoryInode): void {
    this.#make({ type: 'link', name, inode })
  }

  unlink(name: string): void {
    this.#make({ type: 'unlink', name })
  }

  /** A rename is atomic: after a power loss the file has either the old name or the new one. */
  rename(name: string, to: string): void {
    const inode = this.current.get(name)
    if (inode !== undefined) this.#make({ type: 'rename', name, to, inode })
  }

  fsync(): void {
    this.#durable = new Map(this.current)
    this.#pending = []
  }

  /** Adds the files that are still there to `inodes`. */
  losePower(survival: Survival, inodes: Set<MemoryInode>): void {
    for (const change of this.#pending) {
      const isKept = survival === 'all' || (survival !== 'none' && survival.next(2) === 1)
      if (isKept) apply(change, this.#durable)
    }
    this.#pending = []
    this.current = new Map(this.#durable)
    for (const inode of this.current.values()) inodes.add(inode)
  }

  clone(inodes: Map<MemoryInode, MemoryInode>): MemoryDirectory {
    const copied = (inode: MemoryInode): MemoryInode => {
      const copy = inodes.get(inode) ?? inode.clone()
      inodes.set(inode, copy)
      return copy
    }
    const copy = new MemoryDirectory()
    for (const [name, inode] of this.current) copy.current.set(name, copied(inode))
    for (const [name, inode] of this.#durable) copy.#durable.set(name, copied(inode))
    copy.#pending = this.#pending.map((change) =>
      change.type === 'unlink' ? change : { ...change, inode: copied(change.inode) },
    )
    return copy
  }

  #make(change: EntryChange): void {
    apply(change, this.current)
    this.#pending.push(change)
  }
}

function apply(change: EntryChange, entries: Map<string, MemoryInode>): void {
  switch (change.type) {
    case 'link':
      entries.set(change.name, change.inode)
      return
    case 'unlink':
      entries.delete(change.name)
      return
    case 'rename':
      entries.delete(change.name)
      entries.set(change.to, change.inode)
  }
}
