// Tells disks apart that one member had after another. A data directory gets a random name when a member first uses it, its life,
// which the member states at each contact; with whose disk this member has dealt, and what it has seen of it, is kept beside its log.
// A member that comes back with another life has lost the disk on which it voted and acknowledged.
//
// Invariant: a life is on its own disk before anybody else records it. It is recorded by the members that hear the core which has it.

import { hasCode } from '../../../../lib/errors.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { Seen } from '../../raft/raw-node.ts'
import type { MemberId } from '../../raft/types.ts'
import type { FileSystem } from '../../wal/file-system.ts'
import { readDirectoryIds, type StoredDirectoryIds, writeDirectoryIds } from '../../wal/metadata.ts'

/** Far more than a cluster has members, those that were replaced included. */
const PEERS_MAX = 1000

const NO_WATERMARK: Seen = { term: 0, index: 0 }

export class DirectoryIds {
  readonly #fs: FileSystem
  readonly #directory: string
  readonly #peerIds: Map<MemberId, string>
  readonly #watermarks: Map<MemberId, Seen>
  readonly #log: Logger
  /** The log has been told that nothing can be written at present. */
  #hasWarned = false
  #own: string | undefined
  #isStored: boolean
  #writing: Promise<void> = Promise.resolve()
  /** A write that has not begun: it takes what comes until then. */
  #next: Promise<void> | undefined

  /**
   * `fresh`: the life of a directory that has none yet. Rejects with DISK_FAILED. What is damaged here is left out: neither this
   * member nor others are told apart by it any more.
   */
  static async open(options: {
    readonly fs: FileSystem
    readonly directory: string
    readonly fresh: string
    readonly log: Logger
  }): Promise<DirectoryIds> {
    const { fs, directory, fresh } = options
    const stored = await readDirectoryIds(fs, directory)
    return new DirectoryIds(
      { ...options, isStored: stored !== undefined },
      stored ?? { life: fresh, met: {}, seen: {} },
    )
  }

  private constructor(
    options: {
      readonly fs: FileSystem
      readonly directory: string
      readonly isStored: boolean
      readonly log: Logger
    },
    { life: directoryId, met, seen }: StoredDirectoryIds,
  ) {
    this.#fs = options.fs
    this.#directory = options.directory
    this.#log = options.log
    this.#own = directoryId
    this.#isStored = options.isStored
    this.#peerIds = new Map(Object.entries(met) as [MemberId, string][])
    this.#watermarks = new Map(Object.entries(seen) as [MemberId, Seen][])
  }

  get isStored(): boolean {
    return this.#isStored
  }

  /** Of this directory; undefined where nobody can tell it from another one. */
  get own(): string | undefined {
    return this.#own
  }

  /** With which life that member was first heard; empty: with none, as those of 0.1.0; undefined: not heard. */
  of(member: MemberId): string | undefined {
    return this.#peerIds.get(member)
  }

  /** That member's core was heard. Durable a moment later; in a blank directory, once it is used. */
  recordPeer(member: MemberId, directoryId = ''): void {
    const known = this.#peerIds.get(member)
    if (known === directoryId || (known ?? '') !== '' || this.#peerIds.size >= PEERS_MAX) return
    this.#peerIds.set(member, directoryId)
    this.#storeSoon()
  }

  /** What this directory recalls of that member's disk. */
  watermarkOf(member: MemberId): Seen {
    return this.#watermarks.get(member) ?? NO_WATERMARK
  }

  /** Takes down what is more than before of those whose life it has. Durable a moment later. */
  raiseWatermarks(all: Iterable<readonly [MemberId, Seen]>): void {
    let hasChanged = false
    for (const [member, { term, index }] of all) {
      const before = this.watermarkOf(member)
      if (!this.#peerIds.has(member) || (term <= before.term && index <= before.index)) continue
      this.#watermarks.set(member, maxWatermark(before, { term, index }))
      hasChanged = true
    }
    if (hasChanged) this.#storeSoon()
  }

  /**
   * A member of 0.1.0 that has no room for its life goes on without one, until its next start: nobody may be told what is not on the
   * disk. Durable otherwise. Rejects with DISK_FAILED.
   */
  async storeIfSpace(): Promise<void> {
    try {
      await this.store()
    } catch (error) {
      if (!hasCode(error, 'NO_SPACE')) throw error
      this.#own = undefined
    }
  }

  /** Durable when it resolves. Rejects with NO_SPACE or DISK_FAILED. */
  store(): Promise<void> {
    this.#next ??= this.settled().then(() => {
      this.#next = undefined
      return this.#write()
    })
    this.#writing = this.#next
    return this.#next
  }

  /** Resolves once nothing is being written. */
  async settled(): Promise<void> {
    // The caller was told that it failed.
    await this.#writing.catch(() => undefined)
  }

  /** What cannot be stored is with what comes next: nothing that this member promises depends on it. */
  #storeSoon(): void {
    if (!this.#isStored) return
    void this.store().catch((err: unknown) => {
      if (!this.#hasWarned) this.#log.warn({ err }, 'saving the data directory IDs of peers failed')
      this.#hasWarned = true
    })
  }

  async #write(): Promise<void> {
    const [met, seen] = [Object.fromEntries(this.#peerIds), Object.fromEntries(this.#watermarks)]
    await writeDirectoryIds(this.#fs, this.#directory, { life: this.#own, met, seen })
    this.#isStored = true
    this.#hasWarned = false
  }
}

/** Each part of what was seen stays true for as long as that disk is the same. */
export function maxWatermark(a: Seen, b: Seen): Seen {
  return { term: Math.max(a.term, b.term), index: Math.max(a.index, b.index) }
}
