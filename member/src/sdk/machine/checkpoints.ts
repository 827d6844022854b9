// Bounds the space that a machine takes, and checks that its replicas are equal. An entry may
// request a checkpoint: every program then digests its state, the proposer stores it as the
// snapshot, and the others compare. A checkpoint is due when the log has grown in proportion to the
// state, so its cost per command is constant.

import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import type { KeyValue } from '../../wire/mvcc.gen.ts'
import { type EncodedState, haveSameValues } from './encoded-state.ts'
import type { Follower, MachineParts } from './follower.ts'
import { type Head, type LogEntry, textOf } from './layout.ts'
import { OldSnapshots } from './old-snapshots.ts'
import type { Pacer } from './pacing.ts'
import type { Replica } from './replica.ts'

const LOG_BYTES_MIN = 1024 * 1024
const LOG_PER_STATE = 2
const OLD_SNAPSHOT_ENTRIES = 1000
/** The writer of a snapshot is presumed dead when no piece has arrived for this long. */
const WRITER_TIMEOUT_MS = 2000
/** An idle machine gets a checkpoint after this time, or after 1 ms per byte of its state. */
const QUIET_MS_MIN = 5000
const PENDING_MAX = 2
/** A program requests a trim of the history whenever it has appended this many bytes. */
const TRIM_EVERY_BYTES = 512 * 1024
/** A member needs a moment to free the memory of trimmed history. */
const SWEEP_BACKOFF = { baseMs: 100, maxMs: 800 }
const RECLAIMS_MAX = 4

interface CheckpointsOptions extends MachineParts {
  readonly follower: Follower
  readonly pacer: Pacer
  readonly replica: Pick<
    Replica<never, never, never>,
    'encode' | 'encodeOld' | 'index' | 'commandCount' | 'version'
  >
  /** Tests and simulations request a checkpoint after this many entries. */
  readonly entriesMax: number | undefined
  readonly onFailure: ((error: unknown) => void) | undefined
}

/** This program's state at a checkpoint. */
interface Pending extends EncodedState {
  readonly digest: string
  readonly commandCount: number
  /** The pieces that the snapshot's writer has stored so far, by key. */
  readonly stored: Map<string, Uint8Array>
}

export class Checkpoints {
  readonly #options: CheckpointsOptions
  readonly #old: OldSnapshots
  /** The checkpoints that wait for their snapshots, by index. */
  readonly #pending = new Map<number, Pending>()
  /** Up to this command the state is known to equal a snapshot. */
  #agreedCount = 0
  #oldCount = 0
  #sinceBytes = 0
  #untrimmedBytes = 0
  #awaitedUntilMs = -Infinity
  #cleaning: Promise<void> | undefined
  #reclaiming: Promise<void> | undefined
  /** The index of the last checkpoint, whether its snapshot was stored or not. */
  lastIndex = 0
  /** The last snapshot that this program has begun to store. */
  saving: Promise<void> = Promise.resolve()
  /** The error of this program's last snapshot. It is cleared when any program stores one. */
  failure: unknown
  /** True once the state has been compared with a snapshot and was equal. */
  hasMatched = false
  /** True once `cleanUp` has succeeded. */
  hasCleanedUp = false

  constructor(options: CheckpointsOptions) {
    this.#options = options
    this.#old = new OldSnapshots(options.keys, options.storage, options.rpc.clock)
  }

  get isDue(): boolean {
    const { replica, entriesMax = Infinity } = this.#options
    const hasGrown =
      this.#sinceBytes >= this.#logBytesMax || replica.index + 1 - this.lastIndex >= entriesMax
    return hasGrown && this.awaitedMs === 0
  }

  /** True if commands must wait for a snapshot. This backpressure bounds the log. */
  get isOverdue(): boolean {
    const { uncoveredBytes, format } = this.#options.follower.storedLog
    return format === 2 && uncoveredBytes >= 1.5 * this.#logBytesMax + LOG_BYTES_MIN
  }

  /** The remaining time to wait for the snapshot of the last checkpoint, or 0. */
  get awaitedMs(): number {
    if (this.lastIndex <= this.storedIndex) return 0
    return Math.max(0, this.#awaitedUntilMs - this.#options.rpc.clock.monotonicMs())
  }

  get storedIndex(): number {
    return this.#options.follower.storedLog.head?.index ?? 0
  }

  get quietMs(): number {
    return Math.max(QUIET_MS_MIN, this.#stateBytes)
  }

  get #stateBytes(): number {
    return this.#options.follower.storedLog.head?.bytes ?? 0
  }

  get #logBytesMax(): number {
    return Math.max(LOG_BYTES_MIN, LOG_PER_STATE * this.#stateBytes)
  }

  /**
   * Records a failed snapshot. The machine keeps running, because the next snapshot replaces it.
   */
  failed(error: unknown): void {
    const { signal, rpc, onFailure } = this.#options
    // A failed condition only means that another program's snapshot has come first.
    if (signal.aborted || rpc.isClosed || hasCode(error, 'CONDITION_FAILED')) return
    const isNew = String(error) !== String(this.failure)
    this.failure = error
    if (isNew) onFailure?.(error)
  }

  restored(): void {
    const { index, commandCount } = this.#options.replica
    this.lastIndex = index
    this.#agreedCount = commandCount
    this.#sinceBytes = 0
  }

  /** No further entry may be applied until this has resolved. */
  async applied(
    entry: LogEntry,
    { isOwn, isLive }: Record<'isOwn' | 'isLive', boolean>,
  ): Promise<void> {
    const { replica, pacer, rpc, entriesMax = OLD_SNAPSHOT_ENTRIES } = this.#options
    if (isOwn) this.#appended(entry.bytes)
    if (entry.header === undefined) {
      if (++this.#oldCount % entriesMax !== 0 || !isOwn) return
      const place = { revision: entry.revision, version: replica.version }
      this.#old.save(place, replica.encodeOld()).then(
        () => (this.failure = undefined),
        (error: unknown) => this.failed(error),
      )
      return
    }
    this.#sinceBytes += entry.bytes
    if (entry.header.checkpointAfter !== this.lastIndex) return
    const { index, commandCount } = replica
    this.lastIndex = index
    this.#sinceBytes = 0
    const startMs = rpc.clock.monotonicMs()
    if (isLive || isOwn) {
      this.#awaitedUntilMs = Infinity
      const blocks: Uint8Array[] = []
      const encoded = await pacer.run(replica.encode(blocks))
      this.#pending.set(index, { ...encoded, commandCount, pieces: [...blocks], stored: new Map() })
      if (this.#pending.size > PENDING_MAX) this.#pending.delete(Math.min(...this.#pending.keys()))
      if (isOwn) {
        this.saving = this.#save({ ...encoded, index, lastKey: entry.key }, blocks, entry.revision)
        // If snapshots go on failing, one becomes overdue, and `propose` rejects with its error.
        this.saving.catch((error: unknown) => this.failed(error))
      }
    }
    // The writer may need longer to encode the state than this program did.
    const nowMs = rpc.clock.monotonicMs()
    this.#awaitedUntilMs = nowMs + (nowMs - startMs) + WRITER_TIMEOUT_MS
  }

  pieceWritten(piece: KeyValue): void {
    const key = textOf(piece.key)
    for (const [index, { stored }] of this.#pending) {
      if (key.startsWith(this.#options.storage.layout.piecesOf({ index })))
        stored.set(key, piece.value)
    }
    this.#awaitedUntilMs = this.#options.rpc.clock.monotonicMs() + WRITER_TIMEOUT_MS
  }

  /** Throws MACHINE_DIVERGED if this program had another state at the snapshot's checkpoint. */
  async compare(head: Head): Promise<void> {
    this.failure = undefined
    const own = this.#pending.get(head.index)
    for (const index of this.#pending.keys()) if (index <= head.index) this.#pending.delete(index)
    if (own === undefined) return
    const stored = { ...head, pieces: [...own.stored.values()] }
    if (
      own.digest === head.digest ||
      (await this.#options.pacer.run(haveSameValues(own, stored)))
    ) {
      this.#agreedCount = own.commandCount
      this.hasMatched = true
      return
    }
    const machine = this.#options.storage.layout.name
    const details = { machine, afterCommand: this.#agreedCount, untilCommand: own.commandCount }
    const message = `the state of the machine ${machine} diverged from another program's after command ${details.afterCommand} and up to command ${details.untilCommand}: make initial and apply deterministic, then open the machine again`
    throw new RaftbaseError('MACHINE_DIVERGED', message, { details })
  }

  /** Frees what earlier programs have left behind, because they may have ended at any point. */
  cleanUp(): Promise<void> {
    return (this.#cleaning ??= this.#cleanUp().finally(() => (this.#cleaning = undefined)))
  }

  /** Runs `write`. If the store is full, it frees the machine's obsolete data and retries. */
  async withFreeSpace<T>(write: () => Promise<T>): Promise<T> {
    const { rpc, signal } = this.#options
    const backoff = rpc.backoff(SWEEP_BACKOFF)
    for (let attempt = 0; ; attempt++) {
      try {
        return await write()
      } catch (error) {
        if (!hasCode(error, 'NO_SPACE') || attempt === RECLAIMS_MAX) throw error
      }
      this.#reclaiming ??= this.#reclaim().finally(() => (this.#reclaiming = undefined))
      await this.#reclaiming
      await rpc.pause(backoff.nextMs(), signal)
    }
  }

  async #save(head: Omit<Head, 'pieces'>, blocks: Uint8Array[], revision: number): Promise<void> {
    const { storage, follower } = this.#options
    const stored = { after: this.storedIndex, headRevision: follower.storedLog.headRevision }
    await storage.dropPieces({ ...stored, until: head.index - 1 })
    try {
      if (
        !(await storage.maybeSave(head, blocks, {
          ...stored,
          withFreeSpace: (write) => this.withFreeSpace(write),
        }))
      )
        return
    } catch (error) {
      await storage.dropPieces({ ...stored, until: head.index })
      throw error
    }
    await this.#dropCovered(revision)
    this.#appended(head.bytes)
  }

  async #cleanUp(): Promise<void> {
    const { storage, follower } = this.#options
    const { hasLeftovers, coveredRevision, format } = follower.storedLog
    try {
      if (hasLeftovers) await this.#dropCovered(coveredRevision)
      if (format !== undefined) await storage.maybeTrimHistory()
    } catch (error) {
      // A cluster without room for another trimmed prefix can still take commands.
      if (!hasCode(error, 'NO_SPACE')) throw error
      this.failed(error)
    }
    this.hasCleanedUp = true
  }

  async #reclaim(): Promise<void> {
    const { storage, follower } = this.#options
    const { format, oldHead, coveredRevision, headRevision } = follower.storedLog
    const until = this.awaitedMs === 0 ? this.lastIndex : this.lastIndex - 1
    await storage.dropPieces({ after: this.storedIndex, until, headRevision })
    if (format === 2) await this.#dropCovered(coveredRevision)
    else if (oldHead !== undefined) await this.#old.reclaim(oldHead)
    await storage.maybeTrimHistory()
  }

  async #dropCovered(revision: number): Promise<void> {
    const { storage } = this.#options
    await storage.dropEntries('entry', revision - 1)
    await storage.dropEntries('oldEntry', revision)
  }

  #appended(bytes: number): void {
    this.#untrimmedBytes += bytes
    if (this.#untrimmedBytes < TRIM_EVERY_BYTES) return
    this.#untrimmedBytes = 0
    this.#options.storage.maybeTrimHistory().catch((error: unknown) => this.failed(error))
  }
}
