// Delivers the entries of a machine to its program, each once and in order. It reads all keys,
// watches them from that revision, and reads again if the history that it needs is compacted.

import { hasCode, type RaftbaseError } from '../../../../lib/errors.ts'
import type { KeyValue } from '../../wire/mvcc.gen.ts'
import type { RpcClient } from '../../client/rpc-client.ts'
import { type Change, changesOf } from '../changes.ts'
import type { CallOptions } from '../../client/channel.ts'
import { isTransient } from '../../client/failures.ts'
import type { Keys } from '../keys.ts'
import {
  type Head,
  type KeyKind,
  kindOfKey,
  type LogEntry,
  type OldHead,
  textOf,
} from './layout.ts'
import { StoredLog } from './stored-log.ts'
import { Waiters } from './pacing.ts'
import type { LoadOptions, Storage } from './storage.ts'

/** A committed entry gets at least this long to reach this program. */
const ARRIVAL_MS = 10_000
/** A read of all keys is attempted this many times if compactions overtake it. */
const LOADS_MAX = 10
const NOT_ARRIVED = 'timed out waiting for committed commands to reach this program'

/** The dependencies that all parts of one machine share. */
export interface MachineParts {
  readonly rpc: RpcClient
  readonly keys: Keys
  readonly storage: Storage
  /** It aborts when the machine ends, with the error that calls reject with from then on. */
  readonly signal: AbortSignal
  readonly fail: (error: unknown) => void
}

interface FollowerListener {
  restore(head: Head | OldHead, pieces: readonly Uint8Array[]): Promise<void>
  /** `isLive` is false for an entry that was read and not watched. */
  apply(entry: LogEntry, isLive: boolean): Promise<void>
  pieceWritten(piece: KeyValue): void
  headWritten(head: Head): Promise<void>
}

export class Follower {
  readonly #parts: MachineParts
  readonly #listener: FollowerListener
  /** The state includes every change of the store up to this revision. */
  #seenRevision = 0
  /** The revision of the last entry in the state. */
  #appliedRevision = 0
  readonly waiters: Waiters
  storedLog: StoredLog
  /** The number of times that a snapshot was restored in place of entries. */
  restoreCount = 0

  constructor(parts: MachineParts, listener: FollowerListener) {
    this.#parts = parts
    this.#listener = listener
    this.waiters = new Waiters(parts.rpc, parts.signal)
    this.storedLog = new StoredLog(parts.storage.layout)
  }

  /** Resolves once everything that was committed before has been applied. */
  async start(options: LoadOptions): Promise<void> {
    await this.#load(options)
    this.#follow().catch(this.#parts.fail)
  }

  /** Resolves once the state includes every command that was acknowledged to any program. */
  async catchUp(options: CallOptions): Promise<void> {
    const { rpc, storage, signal, fail } = this.#parts
    const timeoutAtMs = rpc.running.clock.monotonicMs() + (options.timeoutMs ?? Infinity)
    signal.throwIfAborted()
    const known = this.storedLog.counter
    const { revision, counter } = await storage.newest(this.storedLog.format, options)
    if (!continues(known, counter)) fail(this.#replaced())
    const leftMs =
      options.timeoutMs === undefined ? ARRIVAL_MS : timeoutAtMs - rpc.running.clock.monotonicMs()
    if (await this.waiters.until(() => this.#seenRevision >= revision, leftMs, options.signal))
      return
    throw rpc.timeoutError(NOT_ARRIVED)
  }

  /** `revision` must be that of a put to a key of the machine. */
  async arrival(revision: number, timeoutMs: number): Promise<void> {
    const hasArrived = (): boolean => this.#seenRevision >= revision
    if (await this.waiters.until(hasArrived, Math.max(ARRIVAL_MS, timeoutMs))) return
    throw this.#parts.rpc.timeoutError(NOT_ARRIVED, 'OUTCOME_UNKNOWN')
  }

  async #follow(): Promise<never> {
    const { rpc, keys, storage, signal } = this.#parts
    for (let isBehind = false; ; isBehind = true) {
      try {
        if (isBehind) await this.#load({})
        const options = { prefix: storage.layout.prefix, since: this.#seenRevision, signal }
        for await (const change of changesOf(rpc, keys, options)) await this.#take(change)
      } catch (error) {
        // A machine outlasts an outage during a read, as its watch does.
        const mayRetry = hasCode(error, 'REVISION_COMPACTED') || isTransient(error)
        if (!mayRetry || signal.aborted || rpc.isClosed) throw error
      }
    }
  }

  async #take(change: Change): Promise<void> {
    const { storedLog } = this
    const kind = kindOfKey(change.key)
    if (kind === undefined) return
    if (change.type === 'delete') {
      storedLog.deleted(kind, change.key, change.revision)
      return
    }
    const entry = storedLog.put(kind, change.entry.raw)
    if (entry !== undefined) await this.#apply(entry, true)
    if (kind === 'piece') this.#listener.pieceWritten(change.entry.raw)
    if (kind === 'head') await this.#listener.headWritten(storedLog.head!)
    // The counter follows these two in the same revision.
    if (kind !== 'entry' && kind !== 'marker') this.#saw(change.revision)
  }

  async #load(options: LoadOptions): Promise<void> {
    const storedLog = new StoredLog(this.#parts.storage.layout)
    const { byKind, revision } = await this.#read(options)
    const { pieces, log } = storedLog.load(byKind)
    const lastRevision = log.at(-1)?.modRevision ?? storedLog.coveredRevision
    if (
      !continues(this.storedLog.counter, storedLog.counter) ||
      lastRevision < this.#appliedRevision
    ) {
      throw this.#replaced()
    }
    this.storedLog = storedLog
    if (storedLog.coveredRevision > this.#appliedRevision) {
      this.restoreCount++
      await this.#listener.restore((storedLog.head ?? storedLog.oldHead)!, pieces)
      this.#appliedRevision = storedLog.coveredRevision
    }
    for (const piece of byKind.get('piece') ?? []) this.#listener.pieceWritten(piece)
    if (storedLog.head !== undefined) await this.#listener.headWritten(storedLog.head)
    for (const kv of log) if (kv.modRevision > this.#appliedRevision) await this.#apply(kv, false)
    this.#saw(revision)
  }

  async #read(
    options: LoadOptions,
  ): Promise<{ byKind: Map<KeyKind, KeyValue[]>; revision: number }> {
    for (let attempt = 1; ; attempt++) {
      const byKind = new Map<KeyKind, KeyValue[]>()
      const take = (kv: KeyValue): void => {
        const kind = kindOfKey(textOf(kv.key))
        if (kind === undefined) return
        this.storedLog.mustHaveNoLease(kv)
        if (!byKind.has(kind)) byKind.set(kind, [])
        byKind.get(kind)!.push(kv)
      }
      try {
        return { byKind, revision: await this.#parts.storage.readAll(take, options) }
      } catch (error) {
        if (!hasCode(error, 'REVISION_COMPACTED') || attempt === LOADS_MAX) throw error
      }
    }
  }

  async #apply(kv: KeyValue, isLive: boolean): Promise<void> {
    await this.#listener.apply(this.storedLog.entryOf(kv), isLive)
    this.#appliedRevision = kv.modRevision
  }

  #saw(revision: number): void {
    this.#seenRevision = revision
    this.waiters.changed()
  }

  #replaced(): RaftbaseError {
    return this.#parts.storage.layout.damaged(
      'it was deleted or replaced while this program had it open',
    )
  }
}

function continues(known: KeyValue | undefined, found: KeyValue | undefined): boolean {
  if (known === undefined) return true
  return found?.createRevision === known.createRevision && found.version >= known.version
}
