// The write-ahead log. Each save() writes one record with one fsync, into preallocated or recycled
// segment files. It guarantees that:
//
// - A synced save survives any crash.
// - Recovery removes a torn tail, but never a damaged record.
// - After a failed write or fsync, the log accepts nothing more.
//
// It does not interpret entries, and does not store the snapshots from which the log starts.

import type { Buffer } from 'node:buffer'
import { join } from 'node:path'
import { invariant } from '../../../../lib/assert.ts'
import type { Clock, TimerHandle, Timers } from '../../../../lib/clock.ts'
import { RaftbaseError, hasCode } from '../../../../lib/errors.ts'
import type { Prng } from '../../../../lib/prng.ts'
import type { Entry, HardState, Index, SnapshotMeta, Term } from '../../wire/raft-types.ts'
import type { FileSystem } from './file-system.ts'
import { namesIn, removeIfPresent } from './files.ts'
import { coveredBytes, type Hold, recordHold } from './hold.ts'
import type { LogIndex } from './log-index.ts'
import { LogReader } from './log-reader.ts'
import { reclaimingSpace } from './reclaim-space.ts'
import { type LogTail, recoverLog, type Repair } from './recover.ts'
import { type LogRecord, RecordEncoder } from './record.ts'
import { type LogIdentity, type SegmentHeader, segmentName } from './segment.ts'
import { SegmentWriter, type SegmentWriterOptions } from './segment-writer.ts'

export type { EntryRange } from './log-reader.ts'
export type { EncodedEntries, LogRecord } from './record.ts'
export type { Repair } from './recover.ts'
export type { LogIdentity } from './segment.ts'

const SEGMENT_BYTES_DEFAULT = 64 * 1024 * 1024
const SEGMENT_BYTES_MIN = 16 * 1024
const SEGMENT_BYTES_MAX = 1024 * 1024 * 1024
/** The number of released segments that are kept for reuse. */
const SPARES_MAX = 2
/** A mark is written once the log has been idle for one to two of these intervals. */
const IDLE_MS = 100

export interface WalOptions {
  readonly fs: FileSystem
  /** An absolute path, which is created if necessary. Only the log may put files there. */
  readonly directory: string
  readonly identity: LogIdentity
  /** The newest durable snapshot, if there is one. The log is replayed from after it. */
  readonly after: SnapshotMeta | undefined
  /** If true, a missing log is WAL_CORRUPT instead of a fresh start. */
  readonly mustExist?: boolean
  readonly segmentBytes?: number
  readonly clock: Clock
  readonly timers: Timers
  readonly prng: Prng
  /**
   * Receives the log after the snapshot `after`, in order. A batch with a snapshot, which is always
   * `after`, resets the consumer's log to it. A batch's first entry is at most one beyond the
   * consumer's last, and truncates the consumer's log there.
   *
   * Entry data are views that the next batch overwrites, so copy them to keep them. If the callback
   * returns a promise, the next batch waits for it.
   */
  readonly onBatch: (batch: LogRecord) => void | Promise<void>
  /** Called after each synced save, with the duration of the write and fsync, and the size. */
  readonly onFsync?: (durationMs: number, bytes: number) => void
  /**
   * Called at most once, if background work such as preallocating or marking fails. The log then
   * accepts nothing more.
   */
  readonly onFailure?: (error: unknown) => void
}

export interface OpenedWal {
  readonly wal: Wal
  /** The last hard state, or undefined if the log never stored one. */
  readonly hardState: HardState | undefined
  readonly lastIndex: Index
  /** The torn write that recovery removed, if any. */
  readonly repaired: Repair | undefined
}

export interface SaveBatch {
  readonly entries: readonly Entry[]
  readonly hardState: HardState | undefined
  /** Restarts the log after this snapshot, whose file is already durable. */
  readonly snapshot?: SnapshotMeta | undefined
  /**
   * False only if just the commit index changed. That becomes durable with the next synced save, or
   * when the log is idle.
   */
  readonly sync: boolean
}

/** The log drops `onBatch` after recovery, because it would retain everything that was replayed. */
type KeptOptions = Omit<WalOptions, 'onBatch'>

export class Wal {
  readonly #options: KeptOptions
  readonly #writerOptions: SegmentWriterOptions
  /** All segments on disk, oldest first; the last one is the writer's. */
  readonly #segments: SegmentHeader[]
  readonly #index: LogIndex
  readonly reader: LogReader
  /** A durable snapshot covers the log up to here. */
  #covered: Index
  #hold: Hold | undefined
  #isHoldRecorded: boolean
  /** The names of released files. Invariant: there are at most SPARES_MAX. */
  readonly #spares: string[]
  readonly #encoder = new RecordEncoder()
  #isAppending = false
  #writer: SegmentWriter
  #lastIndex: Index
  #lastTerm: Term
  #hardState: HardState | undefined
  /** True if `#hardState` is newer than the one in the records. */
  #isUnwritten = false
  #isSaving = false
  /** Counts saves, to find out whether one came while the idle timer ran. */
  #saveCount = 0
  #idleTimer: TimerHandle | undefined
  #settling: Promise<void> | undefined
  #releasing: Promise<void> = Promise.resolve()
  #failure: { readonly cause: unknown } | undefined
  #isClosed = false

  /**
   * Reads the log and makes it ready for saves. Rejects with WAL_CORRUPT (details: file, offset; nothing was changed),
   * DATA_DIR_FOREIGN, DATA_DIR_UNUSABLE (written by a newer version), DISK_FAILED or NO_SPACE.
   */
  static async open(options: WalOptions): Promise<OpenedWal> {
    const segmentBytes = options.segmentBytes ?? SEGMENT_BYTES_DEFAULT
    const inRange = segmentBytes >= SEGMENT_BYTES_MIN && segmentBytes <= SEGMENT_BYTES_MAX
    invariant(inRange, 'segment size out of range', { segmentBytes })
    let wal: Wal | undefined
    let early: { readonly cause: unknown } | undefined
    const writerOptions = {
      fs: reclaimingSpace(options.fs, async () => (await wal?.dropHeld()) === true),
      directory: options.directory,
      segmentBytes,
      onFailure: (error: unknown) => {
        if (wal === undefined) early = { cause: error }
        else wal.#failInBackground(error)
      },
    }
    const { onBatch, ...kept } = options
    const tail = await recoverLog({ ...kept, onBatch }, writerOptions, SPARES_MAX)
    wal = new Wal(kept, writerOptions, tail)
    try {
      if (early !== undefined) throw early.cause
      if (tail.mustRestart) await wal.#restart()
    } catch (error) {
      await tail.writer.close()
      throw error
    }
    wal.#armIdle()
    const { repaired } = tail
    return { wal, hardState: wal.#hardState, lastIndex: wal.#lastIndex, repaired }
  }

  /** Removes a log that no member uses, from a directory that need not be there. */
  static async clear(fs: FileSystem, directory: string): Promise<void> {
    for (const name of await namesIn(fs, directory))
      await removeIfPresent(fs, join(directory, name))
  }

  private constructor(options: KeptOptions, writerOptions: SegmentWriterOptions, tail: LogTail) {
    this.#options = options
    this.#writerOptions = writerOptions
    this.#segments = [...tail.segments]
    this.#index = tail.index
    this.reader = new LogReader({ ...options, index: tail.index, segments: this.#segments })
    this.#covered = options.after?.index ?? 0
    this.#hold = tail.isHeld ? { keepAfter: 0, bytesMax: Infinity } : undefined
    this.#isHoldRecorded = tail.isHeld
    this.#spares = [...tail.spares]
    this.#writer = tail.writer
    this.#lastIndex = tail.lastIndex
    this.#lastTerm = tail.lastTerm
    this.#hardState = tail.hardState
  }

  /** True if an earlier failure has made the log unusable. */
  get isFailed(): boolean {
    return this.#failure !== undefined
  }

  /**
   * Stores a batch, which is durable when this resolves if `sync` is set. Saves must not overlap.
   *
   * If this rejects with NO_SPACE while `isFailed` is false, nothing was written and the batch may
   * be saved again. Any other rejection is permanent: the batch's fate is unknown, and nothing is
   * retried.
   */
  async save(batch: SaveBatch): Promise<void> {
    invariant(!this.#isSaving, 'a save is under way already')
    this.#mustBeUsable()
    this.#isSaving = true
    this.#saveCount++
    try {
      if (this.#needsFsync(batch)) await this.#store(batch)
      else this.#defer(batch.hardState)
    } finally {
      this.#isSaving = false
      this.#armIdle()
    }
  }

  /** Removes or recycles the segments that a durable snapshot at `index` covers, unless held. */
  release(index: Index): Promise<void> {
    this.#covered = Math.max(this.#covered, index)
    return this.#enqueue(() => this.#release())
  }

  /** A log that was held when it was last open holds everything until `hold` is called. */
  get isHeld(): boolean {
    return this.#hold !== undefined
  }

  get heldBytes(): number {
    const { segmentBytes } = this.#writerOptions
    return this.isHeld ? coveredBytes(this.#segments, { index: this.#covered, segmentBytes }) : 0
  }

  /** Sets or ends the hold. After a rejection without `isFailed`, it only lasts until a restart. */
  hold(hold: Hold | undefined): Promise<void> {
    this.#hold = hold
    return this.#enqueue(async () => {
      await this.#inBackground(this.#release())
      const { isHeld } = this
      if (isHeld === this.#isHoldRecorded || this.isFailed) return
      await recordHold(this.#options, { isHeld })
      await this.#inBackground(this.#options.fs.fsyncDirectory(this.#options.directory))
      this.#isHoldRecorded = isHeld
    })
  }

  /** Deletes the held segments because the disk is full. Resolves with whether there is a hold. */
  async dropHeld(): Promise<boolean> {
    if (this.isHeld)
      await this.#enqueue(() => this.#inBackground(this.#release({ isDiskFull: true })))
    return this.isHeld
  }

  /** Stores what was deferred, marks the end and closes the file. After a failure it only closes. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    invariant(!this.#isSaving, 'closed during a save')
    this.#isClosed = true
    this.#idleTimer?.cancel()
    await this.#settling
    await this.#releasing
    await this.reader.close()
    try {
      if (this.#failure === undefined) await this.#settle()
    } finally {
      await this.#writer.close()
    }
  }

  // Saving

  #needsFsync({ entries, hardState, snapshot, sync }: SaveBatch): boolean {
    if (sync || entries.length > 0 || snapshot !== undefined) return true
    if (hardState === undefined) return false
    return hardState.term !== this.#hardState?.term || hardState.vote !== this.#hardState.vote
  }

  #defer(hardState: HardState | undefined): void {
    if (hardState === undefined) return
    this.#hardState = hardState
    this.#isUnwritten = true
  }

  async #store(batch: SaveBatch): Promise<void> {
    const { entries, snapshot } = batch
    const hardState = batch.hardState ?? (this.#isUnwritten ? this.#hardState : undefined)
    this.#checkContinuity(entries, snapshot)
    if (this.#settling !== undefined) await this.#settling
    this.#mustBeUsable()
    await this.#append({ entries, hardState, snapshot })
    const last = entries.at(-1) ?? snapshot
    if (last !== undefined) {
      this.#lastIndex = last.index
      this.#lastTerm = last.term
    }
    if (hardState !== undefined) {
      this.#hardState = hardState
      this.#isUnwritten = false
    }
  }

  async #append(record: LogRecord): Promise<void> {
    // The next record would overwrite this one's buffer.
    invariant(!this.#isAppending, 'two records are written at once')
    this.#isAppending = true
    try {
      const bytes = this.#encoder.encode(record)
      await this.#write(bytes)
      const { header: segment, tail: end } = this.#writer
      this.#index.add(record, { segment, offset: end - bytes.length, end })
    } finally {
      this.#isAppending = false
    }
  }

  async #write(bytes: Buffer): Promise<void> {
    const { clock, onFsync } = this.#options
    try {
      if (!this.#writer.fits(bytes.length)) await this.#cut()
      // failpoint: await walReserve
      await this.#writer.reserve(bytes.length)
    } catch (error) {
      if (!hasCode(error, 'NO_SPACE')) this.#fail(error)
      throw error
    }
    try {
      const startMs = clock.monotonicMs()
      // failpoint: await walBeforeWrite
      await this.#writer.append(bytes)
      // failpoint: await walAfterFlush
      // An fsync covers the whole file, so a background failure may concern these bytes too.
      this.#throwIfFailed()
      onFsync?.(clock.monotonicMs() - startMs, bytes.length)
    } catch (error) {
      this.#fail(error)
      throw error
    }
  }

  /**
   * Rolls over to a new segment. That segment is durable before the old one is sealed, and before
   * it takes any record.
   */
  async #cut(): Promise<void> {
    const full = this.#writer
    const spare = this.#spares.pop()
    const header = {
      ...this.#options.identity,
      sequence: full.header.sequence + 1,
      salt: this.#options.prng.next(2 ** 32),
      recycled: spare !== undefined,
      lastIndex: this.#lastIndex,
      lastTerm: this.#lastTerm,
      hardState: this.#hardState,
      previousEnd: full.tail,
    }
    this.#writer = await SegmentWriter.create(this.#writerOptions, header, spare)
    this.#segments.push(header)
    try {
      try {
        await full.mark({ sealed: true })
        // failpoint: await segmentSealed
      } finally {
        await full.close()
      }
    } catch (error) {
      this.#fail(error)
      throw error
    }
  }

  #checkContinuity(entries: readonly Entry[], snapshot: SnapshotMeta | undefined): void {
    let next = (snapshot?.index ?? this.#lastIndex) + 1
    const first = entries[0]
    if (first === undefined) return
    invariant(first.index <= next, 'entries leave a gap', {
      first: first.index,
      firstTerm: first.term,
      count: entries.length,
      next,
      snapshotIndex: snapshot?.index,
      lastIndex: this.#lastIndex,
      lastTerm: this.#lastTerm,
      saveCount: this.#saveCount,
      segment: this.#writer.header.sequence,
      segmentAfter: this.#writer.header.lastIndex,
    })
    next = first.index
    for (const entry of entries) {
      invariant(entry.index === next, 'entries are not consecutive', { index: entry.index, next })
      next++
    }
  }

  /** Restarts the log after a snapshot that it does not contain. */
  async #restart(): Promise<void> {
    const snapshot = this.#options.after
    invariant(snapshot !== undefined, 'log restarts without a snapshot')
    await this.save({ snapshot, entries: [], hardState: this.#hardState, sync: true })
  }

  // Idle

  #armIdle(): void {
    const settled = this.#writer.isMarked && !this.#isUnwritten
    if (this.#idleTimer !== undefined || settled || this.#isClosed || this.isFailed) return
    const saveCount = this.#saveCount
    this.#idleTimer = this.#options.timers.after(IDLE_MS, () => {
      this.#idleTimer = undefined
      if (this.#isSaving || this.#saveCount !== saveCount) this.#armIdle()
      else this.#settleInBackground()
    })
  }

  #settleInBackground(): void {
    if (this.#failure !== undefined || this.#isClosed || this.#settling !== undefined) return
    this.#settling = this.#settle()
      .catch((error: unknown) => this.#failInBackground(error))
      .finally(() => {
        this.#settling = undefined
      })
  }

  /** Stores the deferred commit index and then a mark. No save may be in progress. */
  async #settle(): Promise<void> {
    this.#encoder.shrink()
    if (this.#isUnwritten) await this.#storeDeferred()
    if (this.#writer.isMarked) return
    try {
      await this.#writer.mark({ sealed: false })
    } catch (error) {
      this.#fail(error)
      throw error
    }
  }

  async #storeDeferred(): Promise<void> {
    const hardState = this.#hardState
    try {
      await this.#append({ entries: [], snapshot: undefined, hardState })
      // A newer one may have been deferred meanwhile.
      this.#isUnwritten = this.#hardState !== hardState
    } catch (error) {
      // The commit index is only a hint. On a full disk, the next synced save either stores it or
      // fails in the same way.
      if (this.isFailed || !hasCode(error, 'NO_SPACE')) throw error
    }
  }

  // Release

  #enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.#releasing.then(work)
    // The caller gets the failure, and later releases must not get it again.
    this.#releasing = done.catch(() => undefined)
    return done
  }

  #holdsOldest(): boolean {
    if (this.#hold === undefined) return false
    const { keepAfter, bytesMax } = this.#hold
    return this.#segments[1]!.lastIndex >= keepAfter && this.heldBytes <= bytesMax
  }

  async #release({ isDiskFull } = { isDiskFull: false }): Promise<void> {
    const index = this.#covered
    const { fs, directory } = this.#options
    while (this.#segments.length > 1 && this.#segments[1]!.lastIndex <= index) {
      if (this.#isClosed || (!isDiskFull && this.#holdsOldest())) return
      this.#throwIfFailed()
      const segment = this.#segments.shift()!
      this.#index.forget(segment)
      const name = segmentName(segment.sequence)
      const spare = !isDiskFull && this.#spares.length < SPARES_MAX ? `${name}.spare` : undefined
      try {
        if (spare === undefined) await fs.unlink(join(directory, name))
        else await fs.rename(join(directory, name), join(directory, spare))
        // Fsync after each segment, so that a crash cannot bring back an earlier one and leave a
        // gap.
        await fs.fsyncDirectory(directory)
        // failpoint: await segmentReleased
      } catch (error) {
        this.#fail(error)
        throw error
      }
      if (spare !== undefined) this.#spares.push(spare)
    }
  }

  // Failure

  #mustBeUsable(): void {
    invariant(!this.#isClosed, 'log is closed')
    this.#throwIfFailed()
  }

  #throwIfFailed(): void {
    if (this.#failure === undefined) return
    throw new RaftbaseError('DISK_FAILED', 'log is unusable after an earlier failure', {
      details: { directory: this.#options.directory },
      cause: this.#failure.cause,
    })
  }

  #fail(error: unknown): void {
    this.#failure ??= { cause: error }
  }

  #inBackground(work: Promise<void>): Promise<void> {
    return work.catch((error: unknown) => {
      this.#failInBackground(error)
      throw error
    })
  }

  #failInBackground(error: unknown): void {
    const reported = this.#failure?.cause
    this.#fail(error)
    if (reported === undefined || reported === error) this.#options.onFailure?.(error)
  }
}
