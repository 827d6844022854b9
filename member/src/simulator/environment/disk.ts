// The disk of one member. It wraps a MemoryFileSystem, which separates synced from unsynced state,
// and adds the duration of operations and their faults. A process that is killed during an
// operation never sees it complete. How much of the operation is durable is decided when power is
// lost.

import type { Prng } from '../../../../lib/prng.ts'
import { isChange, MemoryFileSystem, type Fault, type Operation } from './memory-file-system.ts'
import type { SimProcess } from './process.ts'

export interface DiskSpeed {
  /** An fsync takes between one and two times this long. */
  readonly fsyncMs: number
  /** Any other change takes up to this long. */
  readonly changeMs: number
  /**
   * Each change to a snapshot file takes up to this much longer. Meanwhile the log keeps growing.
   */
  readonly snapshotMs?: number
}

/** A fault that will hit a future operation. */
export interface ArmedFault {
  /** The change that the fault hits, counted from now. 1 is the next change. */
  countdown: number
  readonly type: 'crash' | 'powerLoss' | 'error' | 'flushError'
  /** If the fault interrupts a write, this many 256ths of its bytes reach the file. */
  readonly keptOf256: number
}

const ROOT = '/data'
const FSYNCS: ReadonlySet<Operation['kind']> = new Set(['flush', 'writeAndFlush', 'flushDirectory'])
/**
 * On a healthy disk, only this many changes of one snapshot take time. A snapshot has more only
 * with small limits, which cause an fsync for each kilobyte.
 */
const SLOW_SNAPSHOT_CHANGES = 32

export class SimDisk {
  #fs: MemoryFileSystem
  readonly #prng: Prng
  readonly #onCrash: (losesPower: boolean) => void
  speed: DiskSpeed
  #hurriesSnapshots = false
  /** The number of changes to each snapshot file since it was created. */
  readonly #snapshotChanges = new Map<string, number>()
  /** Changes that have begun and have not ended. */
  #underWay = new Set<Operation>()
  /** The factor by which the disk is currently slower than `speed`. */
  slowness = 1
  /** The extra time that each fsync currently takes. */
  fsyncDelayMs = 0
  #wasSlow = false
  #hung: { readonly promise: Promise<void>; readonly resolve: () => void } | undefined
  #process: SimProcess | undefined
  #armed: ArmedFault[] = []
  /**
   * The number of faults injected into the current process's operations. They may explain its exit.
   */
  injectedCount = 0

  constructor(options: { prng: Prng; speed: DiskSpeed; onCrash: (losesPower: boolean) => void }) {
    this.#prng = options.prng
    this.#onCrash = options.onCrash
    this.speed = options.speed
    this.#fs = this.#withFaults(new MemoryFileSystem())
  }

  get fs(): MemoryFileSystem {
    return this.#fs
  }

  /** Replaces the disk with a blank one, or with an earlier copy. */
  exchange(earlier?: MemoryFileSystem): void {
    this.#fs.kill()
    const fs = earlier?.clone() ?? new MemoryFileSystem()
    this.#fs = this.#withFaults(fs)
  }

  /** The member's data directory. */
  get root(): string {
    return ROOT
  }

  /** Assigns all further operations to this process. */
  attach(process: SimProcess): void {
    this.#process = process
    this.#underWay = new Set()
    this.#armed = []
    this.injectedCount = 0
    this.#wasSlow = false
  }

  arm(fault: ArmedFault): void {
    this.#armed.push(fault)
  }

  disarm(): void {
    this.#armed = []
  }

  /** Returns the path of every file in the data directory. */
  files(): string[] {
    const found: string[] = []
    for (const directory of [ROOT, `${ROOT}/wal`, `${ROOT}/snap`]) {
      for (const name of this.fs.names(directory)) found.push(`${directory}/${name}`)
    }
    return found
  }

  /** Makes the disk full, so that no file can grow. */
  fill(): void {
    let used = 0
    for (const path of this.files()) used += this.fs.contents(path).length
    this.fs.capacityBytes = used
  }

  freeSpace(): void {
    this.fs.capacityBytes = Number.POSITIVE_INFINITY
  }

  /** Limits the time to write a snapshot to a few fsyncs, however many pieces it has. */
  hurrySnapshots(): void {
    this.#hurriesSnapshots = true
  }

  /** Makes every further change hang until `release` is called. */
  hang(): void {
    this.#hung ??= Promise.withResolvers<void>()
  }

  /** Lets the hanging changes complete. */
  release(): void {
    this.#hung?.resolve()
    this.#hung = undefined
  }

  /**
   * True if a change is in progress on a path that contains `part`. `kinds` restricts the kinds of
   * change.
   */
  changes(part: string, kinds?: readonly Operation['kind'][]): boolean {
    for (const { path, kind } of this.#underWay) {
      if (path.includes(part) && (kinds?.includes(kind) ?? true)) return true
    }
    return false
  }

  /**
   * True if any operation of the current process was slow or hung, even if the disk has recovered.
   */
  get wasSlow(): boolean {
    return this.#wasSlow
  }

  get isFull(): boolean {
    return this.fs.capacityBytes !== Number.POSITIVE_INFINITY
  }

  #withFaults(fs: MemoryFileSystem): MemoryFileSystem {
    fs.fault = (operation) => this.#faultOf(operation)
    fs.delay = (operation) => this.#delay(operation)
    return fs
  }

  #faultOf(operation: Operation): Fault | undefined {
    if (this.#armed.length === 0 || !isChange(operation)) return undefined
    const isFsync = operation.kind === 'flush' || operation.kind === 'writeAndFlush'
    for (const armed of this.#armed) {
      if (armed.type === 'flushError' && !isFsync) continue
      armed.countdown--
      if (armed.countdown > 0) continue
      this.#armed = this.#armed.filter((other) => other !== armed)
      this.injectedCount++
      const keptBytes = Math.floor((operation.bytes * armed.keptOf256) / 256)
      const isEnd = armed.type === 'crash' || armed.type === 'powerLoss'
      if (!isEnd) return { type: 'error', code: 'DISK_FAILED', keptBytes }
      this.#onCrash(armed.type === 'powerLoss')
      return { type: 'crash', keptBytes }
    }
    return undefined
  }

  async #delay(operation: Operation): Promise<void> {
    const process = this.#process
    if (process === undefined || !isChange(operation)) return
    const underWay = this.#underWay.add(operation)
    const { fsyncMs, changeMs } = this.speed
    const isFsync = FSYNCS.has(operation.kind)
    const share = this.#prng.next(1024) / 1024
    const ms = isFsync ? fsyncMs * (1 + share) : changeMs * share
    if (this.#hung !== undefined || this.slowness > 1) this.#wasSlow = true
    if (this.#hung !== undefined) await this.#hung.promise
    if (this.slowness > 1) this.#wasSlow = true
    const delayMs = isFsync ? this.fsyncDelayMs : 0
    await process.sleep(this.#durationMs(operation, ms * this.slowness + delayMs, share))
    underWay.delete(operation)
  }

  #durationMs({ path, kind }: Operation, usualMs: number, share: number): number {
    if (!path.includes('/snap/')) return usualMs
    const count = kind === 'create' ? 1 : (this.#snapshotChanges.get(path) ?? 0) + 1
    this.#snapshotChanges.set(path, count)
    if (!this.#hurriesSnapshots) return usualMs + (this.speed.snapshotMs ?? 0) * share
    return count <= SLOW_SNAPSHOT_CHANGES ? usualMs : 0
  }
}
