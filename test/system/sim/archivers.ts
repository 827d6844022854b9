// Runs the real archiver beside a simulated cluster. It is killed, stopped and restarted, at times
// two run at once, and their storage fails. All of that is drawn from a random stream of its own.

import { SeededPrng } from '../../../lib/prng.ts'
import { Archiver } from '../../../member/src/server/archive/archiver.ts'
import type { ArchivePolicy } from '../../../member/src/server/archive/policy.ts'
import type { SimCluster } from '../../../member/src/simulator/cluster.ts'
import { simLogger } from '../../../member/src/simulator/environment/log.ts'
import { SimProcess } from '../../../member/src/simulator/environment/process.ts'
import { type Plan, pick } from '../../../member/src/simulator/plan.ts'
import { SimSource, SimStore, type StorageState } from './archive-ports.ts'
import type { Archived } from './checkers/archived.ts'

/** This is chosen so that the seeds in seeds.txt and in the other tests draw no archiver. */
const ARCHIVE_STREAM = 2 ** 50 + 1
const AUDIT_MS = 10_000
const STORAGE_FAULTS = ['slow', 'away', 'full', 'losesAnswers'] as const

interface RunningArchiver {
  readonly process: SimProcess
  readonly archiver: Archiver
}

/** Only a cluster that begins at the newest feature level is archived. */
export function drawsArchiver({ seed, settings }: Plan): boolean {
  return settings.raisesNewCluster && new SeededPrng(seed + ARCHIVE_STREAM).next(3) === 0
}

/**
 * Adapts a plan to archiving. Members retain little log, and most runs have accurate clocks, so
 * that times can be checked.
 */
export function archiving(plan: Plan): Plan {
  const prng = new SeededPrng(plan.seed + ARCHIVE_STREAM + 2 ** 36)
  const archiveHoldBytes = pick(prng, [0, 64, 4096]) * 1024
  const keepsJumps = prng.next(4) === 0
  return {
    ...plan,
    settings: { ...plan.settings, archiveHoldBytes, tailBytesMax: () => 0 },
    // Faults keep their numbers, by which a failed run is shrunk.
    faults: plan.faults.map((fault) =>
      fault.action.type === 'jumpClock' && !keepsJumps
        ? { ...fault, action: { ...fault.action, byMs: 0 } }
        : fault,
    ),
  }
}

export class Archivers {
  readonly #cluster: SimCluster
  readonly #checker: Archived
  readonly #prng: SeededPrng
  readonly #policy: ArchivePolicy
  readonly #running: RunningArchiver[] = []
  #storageState: StorageState = 'healthy'
  #isHealed = false

  constructor(cluster: SimCluster, checker: Archived) {
    const prng = new SeededPrng(cluster.plan.seed + ARCHIVE_STREAM + 2 ** 37)
    this.#cluster = cluster
    this.#checker = checker
    this.#prng = prng
    this.#policy = {
      retentionMs: pick(prng, [15_000, 40_000]),
      baseIntervalMs: pick(prng, [8000, 20_000]),
      intervalMs: pick(prng, [250, 1000]),
      idleMs: 10_000,
      baseLogBytes: 128 * 1024,
      batchBytes: pick(prng, [4, 64]) * 1024,
      mergedFiles: pick(prng, [3, 8]),
      cleanupMs: pick(prng, [500, 2000]),
    }
  }

  start(): void {
    this.#launch()
    for (const task of [this.#disturbArchivers(), this.#disturbStorage(), this.#auditOften()]) {
      task.catch((error: unknown) => this.#cluster.world.fail(error))
    }
  }

  /** From now on exactly one archiver runs, on healthy storage. */
  heal(): void {
    this.#isHealed = true
    this.#storageState = 'healthy'
    for (const { process } of this.#running.splice(1)) process.kill()
    if (this.#running.length === 0) this.#launch()
  }

  /**
   * Explains why the archive lags. Returns undefined once `index` can be restored and the
   * archiver's report is accurate.
   */
  whyBehind(index: number): string | undefined {
    // Early faults can leave a new cluster at level 0 until an administrator finalizes it.
    const levels = this.#cluster.current.flatMap(({ member }) => member?.stateMachine.level ?? [])
    if (Math.max(...levels) === 0 && this.#checker.counts.log === 0) return undefined
    const report = this.#running[0]!.archiver.report()
    const { windows = [], gaps = [] } = this.#checker.store.timelines[0] ?? {}
    const reached = windows.at(-1)?.to.index ?? 0
    const isCalm = report.failures.length === 0 && !report.needsBase && report.lagSeconds < 5
    if (isCalm && reached >= index && report.gapCount === gaps.length) return undefined
    return `it has ${reached} of ${index} entries and ${gaps.length} gaps: ${JSON.stringify(report)}`
  }

  async finish(): Promise<void> {
    await this.#checker.audit(this.#cluster, this.#policy)
    await this.#checker.verify()
  }

  #launch(): void {
    const [cluster, checker] = [this.#cluster, this.#checker]
    const { world, trace } = cluster
    const name = `a${++checker.counts.lives}`
    const process = new SimProcess({ world, clockRate: 1, turnMs: 0 })
    const storageState = (): StorageState => this.#storageState
    const ports = { cluster, process, checker, prng: this.#prng, storageState }
    const archiver = new Archiver({
      store: new SimStore(ports),
      source: new SimSource(ports),
      keys: [],
      policy: this.#policy,
      clock: process,
      timers: process,
      log: simLogger((_, fields, message) =>
        trace.log(name, `${message} ${JSON.stringify(fields)}`),
      ),
      failsFast: false,
    })
    if (this.#running.push({ process, archiver }) > 1) checker.counts.overlaps++
    archiver.run().catch((error: unknown) => world.fail(error))
  }

  async #disturbArchivers(): Promise<void> {
    const [prng, running] = [this.#prng, this.#running]
    while (await this.#wait(prng.next(running.length === 0 ? 10_000 : 16_000))) {
      if (running.length === 0 || (running.length === 1 && prng.next(2) === 0)) {
        this.#launch()
        continue
      }
      const { process, archiver } = running.splice(prng.next(running.length), 1)[0]!
      const isKilled = prng.next(4) > 0
      this.#cluster.log(`an archiver is ${isKilled ? 'killed' : 'stopped'}`)
      if (isKilled) process.kill()
      else archiver.stop()
    }
  }

  async #disturbStorage(): Promise<void> {
    while (await this.#wait(this.#prng.next(10_000))) {
      const isHealthy = this.#storageState === 'healthy'
      this.#storageState = isHealthy ? pick(this.#prng, STORAGE_FAULTS) : 'healthy'
      this.#cluster.log(`the archive's storage: ${this.#storageState}`)
    }
  }

  async #auditOften(): Promise<void> {
    while (await this.#wait(AUDIT_MS)) await this.#checker.audit(this.#cluster, this.#policy)
  }

  /** Waits, and resolves with true if the fault phase continues. */
  async #wait(delayMs: number): Promise<boolean> {
    await this.#cluster.world.sleep(delayMs)
    return !this.#isHealed
  }
}
