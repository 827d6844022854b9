// Streams the whole state to a client as a snapshot file. It does not block writes: the state is
// captured in an instant and read in pieces, as fast as the client takes them, and half as fast
// while requests wait. A capture pins memory that writes replace meanwhile, so only a few exist at
// a time, and all end when the member stops. The hash of the key space reads just as much, and is
// computed at the same pace.

import type { Clock, Timers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { SNAPSHOT_EXPORTS_MAX } from '../../../config/limits.ts'
import type { StateMachine } from '../../apply/state-machine.ts'
import type { HashResult, Refusal } from '../../mvcc/store.ts'
import { bytesBeforeDigest, sealSnapshot } from '../../wal/portable-snapshot.ts'
import { encodeSnapshotStream, SNAPSHOT_FORMAT_VERSION } from '../../wal/snapshot-file.ts'
import type { CallOptions, SnapshotExport } from '../types.ts'
import { paced } from '../paced.ts'

/**
 * The number of records that are hashed between two checks of the clock, or fewer if they are
 * large.
 */
const HASHED_AT_ONCE = 2000
/** A hash gets this much more time for each whole GiB, because request timeouts are capped. */
const HASH_MS_PER_GIB = 5000

interface ExporterOptions {
  readonly clusterId: string
  readonly clock: Clock
  readonly timers: Timers
  readonly stateMachine: () => StateMachine
  /** True while requests wait for their outcome. */
  readonly isBusy: () => boolean
  readonly settings?: { readonly exportedBytesMax: number }
}

/** An export shares its memory with the store until that is compacted or replaced. */
interface Pin {
  readonly store: WeakRef<StateMachine['store']>
  readonly sweptRevision: number
  readonly trimmedRevision: number
  readonly bytes: number
}

export interface SizedExport extends SnapshotExport {
  /** Reads the whole state to count the bytes. */
  bytesBeforeDigest(): Promise<number>
}

export class Exporter {
  readonly #options: ExporterOptions
  readonly #abort = new AbortController()
  readonly #pins = new Set<Pin>()
  #count = 0

  constructor(options: ExporterOptions) {
    this.#options = options
  }

  /**
   * Captures the current state, which the caller must release. Throws OVERLOADED or SHUTTING_DOWN.
   */
  open(): SizedExport {
    this.#checkPins()
    this.#enter()
    const { clusterId, stateMachine } = this.#options
    const { store, members } = stateMachine()
    const capture = stateMachine().capture()
    const { meta } = capture
    const pace = { ...this.#options, signal: this.#abort.signal }
    const { sweptRevision } = store
    const pin = {
      store: new WeakRef(store),
      sweptRevision,
      trimmedRevision: store.trimmed.revision,
      bytes: capture.bytes,
    }
    this.#pins.add(pin)
    return {
      clusterId,
      formatVersion: SNAPSHOT_FORMAT_VERSION,
      index: meta.index,
      term: meta.term,
      revision: store.revision,
      memberCount: members.size,
      chunks: () =>
        sealSnapshot(encodeSnapshotStream({ clusterId, meta }, paced(capture.chunks(), pace))),
      bytesBeforeDigest: () =>
        bytesBeforeDigest({ clusterId, meta }, paced(capture.chunks({ reusesMemory: true }), pace)),
      release: () => {
        if (!this.#pins.delete(pin)) return
        this.#count--
        capture.release()
      },
    }
  }

  /**
   * Returns the hash of the key space at `revision`, or at the latest revision for 0. It is equal
   * on all members. Rejects with OVERLOADED, SHUTTING_DOWN or TIMEOUT.
   */
  async hash(
    revision: number,
    call: Pick<CallOptions, 'timeoutMs'> & { readonly isAborted?: boolean },
  ): Promise<HashResult | Refusal> {
    this.#enter()
    const { clock, stateMachine } = this.#options
    const extraMs = Math.floor(stateMachine().store.usedBytes / 2 ** 30) * HASH_MS_PER_GIB
    const deadlineMs = clock.monotonicMs() + call.timeoutMs + extraMs
    const pace = { ...this.#options, signal: this.#abort.signal }
    try {
      for await (const result of paced(this.#hashing(revision), pace)) {
        if (result !== undefined) return result
        if (call.isAborted === true || clock.monotonicMs() >= deadlineMs) break
      }
      throw new RaftbaseError('TIMEOUT', 'the key space could not be hashed in time')
    } finally {
      this.#count--
    }
  }

  *#hashing(asked: number): Generator<HashResult | Refusal | undefined, never, undefined> {
    const { stateMachine } = this.#options
    let { store } = stateMachine()
    const revision = asked <= 0 ? store.revision : asked
    let hashing = store.hashing(revision)
    for (;;) {
      if (store !== stateMachine().store) {
        // A snapshot from the leader has replaced the store.
        ;({ store } = stateMachine())
        hashing = store.hashing(revision)
      }
      yield hashing.step(HASHED_AT_ONCE)
    }
  }

  /** Keeps slow clients from pinning one whole state each. */
  #checkPins(): void {
    const { stateMachine, settings } = this.#options
    const { store } = stateMachine()
    for (const pin of this.#pins) {
      const isShared =
        pin.store.deref() === store &&
        pin.sweptRevision === store.compactRevision &&
        pin.trimmedRevision === store.trimmed.revision
      if (isShared || pin.bytes + store.usedBytes <= (settings?.exportedBytesMax ?? Infinity))
        continue
      throw new RaftbaseError('OVERLOADED', 'too many clients read the whole state', {
        details: {
          reason: 'not enough memory for another snapshot until an earlier one has been read',
        },
      })
    }
  }

  #enter(): void {
    if (this.#abort.signal.aborted) {
      throw new RaftbaseError('SHUTTING_DOWN', 'the member is stopping')
    }
    if (this.#count >= SNAPSHOT_EXPORTS_MAX) {
      throw new RaftbaseError('OVERLOADED', 'too many clients read the whole state', {
        details: { reason: `${SNAPSHOT_EXPORTS_MAX} at a time` },
      })
    }
    this.#count++
  }

  /** A client that is still reading a snapshot gets an error instead of the rest. */
  stop(): void {
    this.#abort.abort(new RaftbaseError('SHUTTING_DOWN', 'the member is stopping'))
  }
}
