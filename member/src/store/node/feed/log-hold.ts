// Decides for how long, and within how many bytes, the log is held for an archiver. A member that
// no archiver has asked runs no timer and keeps nothing.

import type { TimerHandle } from '../../../../../lib/clock.ts'
import type { StateMachine } from '../../apply/state-machine.ts'
import type { Index } from '../../../wire/raft-types.ts'
import type { Wal } from '../../wal/wal.ts'
import type { MemberOptions } from '../member-options.ts'

const CHECK_MS = 1000
/** The lowest index of this period and the previous one counts: two archivers may be reading. */
const PERIOD_MS = 10_000
/** A fifth of the disk stays free, which is more than the alerts ask for, up to this size. */
const FREE_BYTES_MAX = 1024 * 1024 * 1024

export interface LogHoldOptions
  extends Pick<MemberOptions, 'settings' | 'clock' | 'timers' | 'log' | 'measureDisk'> {
  readonly wal: Wal
  readonly snapshotter: { readonly isSaving: boolean }
  readonly stateMachine: () => StateMachine
}

export class LogHold {
  readonly #options: LogHoldOptions
  #timer: TimerHandle | undefined
  #requestedAtMs = 0
  #period = { startMs: 0, lowest: Infinity, previous: Infinity }
  #capacityBytes = Infinity
  #isChecking = false
  #isFailing = false
  #isStopped = false

  constructor(options: LogHoldOptions) {
    this.#options = options
  }

  /** A hold from before the restart keeps the whole log until an archiver reports its position. */
  start(): void {
    if (this.#options.wal.isHeld) this.keepAfter(0)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  keepAfter(index: Index): void {
    if (this.#isStopped) return
    const { clock, timers, log } = this.#options
    const nowMs = clock.monotonicMs()
    const isLower = index < this.#index
    this.#requestedAtMs = nowMs
    if (nowMs - this.#period.startMs >= PERIOD_MS) {
      this.#period = { startMs: nowMs, lowest: index, previous: this.#period.lowest }
    }
    this.#period.lowest = Math.min(this.#period.lowest, index)
    if (isLower) void this.#apply()
    if (this.#timer !== undefined) return
    log.info({ keepAfter: index }, 'holding the log for an archiver')
    this.#timer = timers.every(CHECK_MS, () => void this.#check())
  }

  /** This is infinite while there is no hold. */
  get #index(): Index {
    return Math.min(this.#period.lowest, this.#period.previous)
  }

  async #check(): Promise<void> {
    if (this.#isChecking) return
    this.#isChecking = true
    const { clock, settings, log } = this.#options
    this.#capacityBytes = await this.#measureCapacity()
    if (clock.monotonicMs() - this.#requestedAtMs >= settings.archiveHoldMs) {
      log.warn('no archiver has asked for a long time, releasing the held log')
      this.#period = { startMs: 0, lowest: Infinity, previous: Infinity }
      this.#timer?.cancel()
      this.#timer = undefined
    }
    if (!this.#isStopped) await this.#apply()
    this.#isChecking = false
  }

  /** Returns how many bytes may be held while the next snapshot and two more segments still fit. */
  async #measureCapacity(): Promise<number> {
    const { measureDisk, wal, settings, stateMachine, snapshotter } = this.#options
    const wasSaving = snapshotter.isSaving
    const disk = await measureDisk?.()
    if (disk === undefined) return Infinity
    // A snapshot that is being written is using the space that was reserved for it.
    const stateBytes = wasSaving || snapshotter.isSaving ? 0 : stateMachine().store.bytes
    const neededBytes = stateBytes + 2 * settings.segmentBytes
    const reserveBytes = neededBytes + Math.min(disk.sizeBytes / 5, FREE_BYTES_MAX)
    // The next snapshot turns more segments into held ones, which takes no further space.
    if (disk.freeBytes >= reserveBytes) return Infinity
    return wal.heldBytes + disk.freeBytes - reserveBytes
  }

  /** Never rejects. */
  async #apply(): Promise<void> {
    const { wal, settings, log } = this.#options
    const bytesMax = Math.min(settings.archiveHoldBytes, this.#capacityBytes)
    try {
      await wal.hold(this.#index === Infinity ? undefined : { keepAfter: this.#index, bytesMax })
      this.#isFailing = false
    } catch (err) {
      // The WAL has reported its own failure, which stops the member.
      if (wal.isFailed) return this.stop()
      if (!this.#isFailing) log.warn({ err }, 'the hold could not be recorded for the next start')
      this.#isFailing = true
    }
  }
}
