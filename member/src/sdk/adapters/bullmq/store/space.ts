// Keeps the journal short, and keeps space for workers. A full store refuses every put, also one that
// finishes a job. Producers therefore maintain a reserve of keys, which workers delete when they
// need its space. Its last pieces are only for removals and checkpoints.

import type { TimerHandle } from '../../../../../../lib/clock.ts'
import type { KeyWrite, Written } from '../../../index.ts'
import { writeCheckpoint } from './checkpoint.ts'
import { Headroom } from './headroom.ts'
import { codeOf, type Host } from './host.ts'
import type { Journal } from './journal.ts'
import { type Encoded, KEY_BYTES } from './layout.ts'

/** The effects of calls on the store's size. A store that fills up refuses the highest first. */
export const GROWTH = { removes: 0, works: 1, stores: 2, adds: 3 } as const
/** Calls of these kinds may fill the store up to this part of its quota. */
const QUOTA_PARTS: Partial<Record<number, number>> = { [GROWTH.stores]: 0.9, [GROWTH.adds]: 0.8 }

const PIECE_BYTES = 128 * 1024
const PIECES = { works: 2, adds: 8, perWrite: 9, keptMax: 64 }
const CHECKPOINT_AT = { bytes: 1024 * 1024, entries: 240, writes: 8000, quietMs: 2000 }
/** These bytes of each write do not count, so that more small jobs end before they get keys. */
const FREE_WRITE_BYTES = 160
/** Appends wait for a checkpoint at these multiples of CHECKPOINT_AT. */
const FILL_MAX = { usually: 3, inBulk: 1.5, onReserve: 1 / 16 }
/** Another program's checkpoint is taken over if it makes no step for this long. */
const TAKEOVER_MS = 1000
const POLL_MS = 10

export class Space {
  readonly #host: Host
  readonly #journal: Journal
  readonly #headroom: Headroom
  #running: Promise<void> | undefined
  #quiet: TimerHandle | undefined

  constructor(host: Host, journal: Journal) {
    this.#host = host
    this.#journal = journal
    this.#headroom = new Headroom(host, journal.view)
  }

  /** True while bulk work should wait for a checkpoint, so that other work will not have to. */
  get isCongested(): boolean {
    return this.#fill >= FILL_MAX.inBulk && (this.#running !== undefined || this.#isTaken)
  }

  /** Runs `append` once the journal and the reserve allow it. Rejects with NO_SPACE if they cannot. */
  async admit(growth: number, encoded: Encoded, append: () => Promise<boolean>): Promise<boolean> {
    const checkpoint = (fillMax?: number): Promise<void> =>
      this.checkpoint(fillMax).catch((error: unknown) => {
        // A removal may be the only way to make the checkpoint fit.
        if (growth !== GROWTH.removes || codeOf(error) !== 'NO_SPACE') throw error
      })
    const { reserve, view } = this.#journal
    await checkpoint(FILL_MAX[reserve.size < PIECES.adds ? 'onReserve' : 'usually'])
    const part = QUOTA_PARTS[growth]
    for (let isFirst = true; ; isFirst = false) {
      const owedBytes = view.owedBytes + encoded.bytes + encoded.writeCount * KEY_BYTES
      const pieces = piecesFor(growth, owedBytes)
      const bytes = owedBytes + Math.max(0, pieces - reserve.size) * PIECE_BYTES
      try {
        if (part !== undefined) await this.#headroom.check({ part, bytes })
        await this.#refill(pieces)
        const isAppended = await append()
        if (isAppended) this.#schedule()
        return isAppended
      } catch (error) {
        if (codeOf(error) !== 'NO_SPACE') throw error
        if (isFirst) await checkpoint()
        else if (!(await this.#maybeRelease(pieces))) throw error
      }
    }
  }

  /** Resolves once a checkpoint of any program has covered the present entries, or enough of them. */
  async checkpoint(fillMax = 0): Promise<void> {
    const { view, head } = this.#journal
    while ((view.entries[0]?.position ?? Infinity) <= head.position && this.#fill >= fillMax) {
      await (this.#running ?? (this.#isTaken ? this.#host.pause(POLL_MS) : this.#start()))
    }
  }

  /** Waits for a running checkpoint, so that short-lived programs also complete theirs. */
  async close(): Promise<void> {
    this.#quiet?.cancel()
    await Promise.allSettled([this.#running ?? Promise.resolve()])
  }

  get #fill(): number {
    const { entries, entryBytes, writeCount } = this.#journal.view
    return Math.max(
      (entryBytes - writeCount * FREE_WRITE_BYTES) / CHECKPOINT_AT.bytes,
      entries.length / CHECKPOINT_AT.entries,
      writeCount / CHECKPOINT_AT.writes,
    )
  }

  get #isTaken(): boolean {
    return this.#host.clock.monotonicMs() - this.#journal.checkpointingMs < TAKEOVER_MS
  }

  #schedule(): void {
    const { head } = this.#journal
    const start = (): void => {
      if (this.#running !== undefined || this.#isTaken || head !== this.#journal.head) return
      this.#start().catch((error: unknown) => this.#host.report('write a checkpoint', error))
    }
    this.#quiet?.cancel()
    this.#quiet = this.#host.after(CHECKPOINT_AT.quietMs, start)
    if (this.#fill >= 1) start()
  }

  #start(): Promise<void> {
    this.#running = this.#run().finally(() => (this.#running = undefined))
    return this.#running
  }

  async #run(): Promise<void> {
    const { kv, layout, call } = this.#host
    try {
      await writeCheckpoint(this.#host, this.#journal.view, (writes) => this.#writeStep(writes))
      await this.#maybeRelease(PIECES.keptMax)
      await kv.trimHistory(layout.name, call)
    } catch (error) {
      const code = codeOf(error)
      if (code === 'CONDITION_FAILED') await this.#yieldToRival()
      // On etcd, only the server's own compaction drops history.
      else if (code !== 'LEVEL_UNSUPPORTED') throw error
    }
  }

  /** The rival may have finished already, without the watch having said so. */
  async #yieldToRival(): Promise<void> {
    const { kv, call } = this.#host
    const { view } = this.#journal
    const key = view.entries.at(-1)?.key
    await this.#host.pause(POLL_MS)
    if (key !== undefined && (await kv.get(key, call)).value === undefined) view.truncate(key)
  }

  async #writeStep(writes: readonly KeyWrite[]): Promise<Written> {
    for (;;) {
      try {
        return await this.#host.kv.write(writes, this.#host.call)
      } catch (error) {
        if (codeOf(error) !== 'NO_SPACE' || !(await this.#maybeRelease(0))) throw error
      }
    }
  }

  async #refill(count: number): Promise<void> {
    const { kv, layout, call } = this.#host
    const { reserve } = this.#journal
    while (reserve.size < count) {
      const missing = Array.from({ length: count }, (_, i) => i).filter((i) => !reserve.has(i))
      const pieces = missing.slice(0, Math.min(count - reserve.size, PIECES.perWrite))
      const puts = pieces.flatMap((piece): KeyWrite[] => [
        { type: 'put', key: layout.reserve + piece, value: new Uint8Array(PIECE_BYTES) },
        { type: 'put', key: layout.reserveMarkers + piece, value: '' },
      ])
      await kv.write(puts, call)
      for (const piece of pieces) reserve.add(piece)
    }
  }

  /** Deletes one piece, unless only `keptCount` are left. */
  async #maybeRelease(keptCount: number): Promise<boolean> {
    const { kv, layout, call } = this.#host
    const { reserve } = this.#journal
    if (reserve.size <= keptCount) return false
    const piece = Math.max(...reserve)
    const keys = [layout.reserve + piece, layout.reserveMarkers + piece]
    await kv.write(
      keys.map((key) => ({ type: 'delete', key })),
      call,
    )
    reserve.delete(piece)
    return true
  }
}

/** An entry is accepted only if the reserve also covers the keys that the next checkpoint adds. */
function piecesFor(growth: number, owedBytes: number): number {
  if (growth === GROWTH.removes) return 0
  return PIECES[growth === GROWTH.adds ? 'adds' : 'works'] + Math.ceil(owedBytes / PIECE_BYTES)
}
