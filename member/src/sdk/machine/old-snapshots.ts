// Writes snapshots of format 1 exactly as raftbase 0.2.0 does, so that its programs can run beside
// this one. They recognize a repeated command only by its key, so a covered command stays for five
// minutes, which is longer than they go on sending one.

import { Buffer } from 'node:buffer'
import type { Clock } from '../../../../lib/clock.ts'
import type { Keys } from '../keys.ts'
import { inBackground } from '../tracing/background.ts'
import { type OldHead, pieceKey } from './layout.ts'
import type { Storage } from './storage.ts'

const PIECE_BYTES = 512 * 1024
const KEPT_MS = 300_000
const REACHED_EVERY_MS = 60_000
const REACHED_MAX = 10

export class OldSnapshots {
  readonly #keys: Keys
  readonly #storage: Storage
  readonly #clock: Clock
  /** The latest snapshot when this program found the store full, and when it first saw it. */
  #stalled: { readonly revision: number; readonly sinceMs: number } | undefined

  constructor(keys: Keys, storage: Storage, clock: Clock) {
    this.#keys = keys
    this.#storage = storage
    this.#clock = clock
  }

  /** Nothing happens if there is a newer snapshot. */
  async save(
    { revision, version }: Pick<OldHead, 'revision' | 'version'>,
    json: string,
  ): Promise<void> {
    const { layout } = this.#storage
    const call = inBackground({})
    const found = await this.#keys.get(layout.keyOf('oldHead'), call)
    const last = found.value === undefined ? undefined : (JSON.parse(found.value) as OldHead)
    if (last !== undefined && last.revision >= revision) return
    const bytes = Buffer.from(json)
    const pieces = Math.ceil(bytes.length / PIECE_BYTES)
    for (let i = 0; i < pieces; i++) {
      const piece = bytes.subarray(i * PIECE_BYTES, (i + 1) * PIECE_BYTES)
      await this.#keys.put(pieceKey(layout.piecesOf({ revision }), i), piece, call)
    }
    const nowMs = this.#clock.wallMs()
    const before = last?.reached ?? []
    const isDue = nowMs - (before.at(-1)?.atMs ?? 0) >= REACHED_EVERY_MS
    const reached = (isDue ? [...before, { revision, atMs: nowMs }] : before).slice(-REACHED_MAX)
    const head = { revision, version, pieces, reached }
    await this.#keys.put(layout.keyOf('oldHead'), head, { ifRevision: found.revision, ...call })
    if (last !== undefined) await this.#keys.delete({ prefix: layout.piecesOf(last) }, call)
    if (isDue) await this.#dropExpired(head)
  }

  /** A full store takes no further snapshot, so the commands have to expire without one. */
  async reclaim(head: OldHead): Promise<void> {
    const { revision } = head
    const nowMs = this.#clock.monotonicMs()
    if (this.#stalled?.revision !== revision) this.#stalled = { revision, sinceMs: nowMs }
    if (nowMs - this.#stalled.sinceMs < KEPT_MS) await this.#dropExpired(head)
    else await this.#storage.dropEntries('oldEntry', revision)
  }

  async #dropExpired({ reached }: OldHead): Promise<void> {
    const expired = reached.findLast(({ atMs }) => atMs <= this.#clock.wallMs() - KEPT_MS)
    if (expired !== undefined) await this.#storage.dropEntries('oldEntry', expired.revision)
  }
}
