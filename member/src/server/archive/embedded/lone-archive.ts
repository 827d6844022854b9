// Restores and archives the member of a program without discovery, whose agent does so otherwise.

import { join } from 'node:path'
import { pause, systemClock, systemTimers, type TimerHandle } from '../../../../../lib/clock.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { Warn } from '../../../client/warning-codes.ts'
import type { ArchiveChoice } from '../../../config/archive-variables.ts'
import type { MemberConfig } from '../../../config/config.ts'
import type { Member } from '../../../store/node/member.ts'
import { DiskFileSystem } from '../../../store/wal/disk.ts'
import { namesIn } from '../../../store/wal/snapshot-file.ts'
import { hasMemberData, refuseEtcdData } from '../../boot/etcd-data.ts'
import { ARCHIVE_INCOMPLETE, ARCHIVING_MS_MAX } from '../../discovery/leaving.ts'
import { archiveWaitProblem, ProblemLog } from '../../discovery/problems.ts'
import type { ArchiveStage } from '../../discovery/report.ts'
import { readRestoreNote, removeRestoreNote } from '../../discovery/restore-note.ts'
import { TICK_MS } from '../../discovery/route.ts'
import type { MemberArchiver } from './member-archiver.ts'
import { type OpenedArchive, openArchive } from './open-archive.ts'

interface LoneOptions {
  readonly config: MemberConfig
  readonly log: Logger
  readonly warn: Warn
  /** It aborts if the program gives up the start. */
  readonly signal: AbortSignal
}

export class LoneArchive {
  readonly #opened: OpenedArchive
  readonly #options: LoneOptions
  readonly #problems: ProblemLog
  readonly #fs = new DiskFileSystem()
  readonly #facts = { others: [], isEnding: false, awaitsBase: false }
  #archiver: MemberArchiver | undefined
  #stage: ArchiveStage | undefined
  #timer: TimerHandle | undefined

  /** Rejects with CONFIG_INVALID. */
  static async open(choice: ArchiveChoice, options: LoneOptions): Promise<LoneArchive> {
    const { dataDir } = options.config
    return new LoneArchive(await openArchive(choice, { ...options, dataDir }), options)
  }

  private constructor(opened: OpenedArchive, options: LoneOptions) {
    this.#opened = opened
    this.#options = options
    this.#problems = new ProblemLog({ clock: systemClock, warn: options.warn })
  }

  /** Resolves once the directory has data or may stay empty. Rejects if the signal aborts. */
  async prepare(): Promise<void> {
    const { archive } = this.#opened
    const { config, signal } = this.#options
    const { dataDir: directory, name, initialClusterToken: token, initialCluster: members } = config
    refuseEtcdData(directory)
    // The member itself diagnoses a log without an identity.
    if ((await namesIn(this.#fs, join(directory, 'wal'))).length > 0) return
    while (!hasMemberData(directory)) {
      signal.throwIfAborted()
      const decision = archive.poll({ mayCreate: true })
      this.#problems.update(archive.wait ? [archiveWaitProblem(archive.wait)] : [])
      if (decision?.type === 'create') return
      if (decision?.type !== 'restore') await pause(systemTimers, TICK_MS, signal)
      else await archive.restore(decision, { directory, name, token, members, signal })
    }
  }

  /** Resolves once the member accepts writes, or has failed, or the signal has aborted. */
  async attach(member: Member): Promise<void> {
    const { config, signal } = this.#options
    const archiver = this.#opened.archive.attach(member, [])
    this.#archiver = archiver
    this.#facts.awaitsBase = (await readRestoreNote(this.#fs, config.dataDir)) !== undefined
    this.#timer = systemTimers.every(TICK_MS, () => {
      this.#stage = archiver.update(this.#facts).stage
      this.#problems.update(archiver.problems)
    })
    while (this.#stage !== 'open' && !signal.aborted && !member.driver.hasEnded) {
      await pause(systemTimers, TICK_MS / 5)
      if (!this.#facts.awaitsBase || !archiver.hasBase) continue
      await removeRestoreNote(this.#fs, config.dataDir)
      this.#facts.awaitsBase = false
    }
  }

  /** Refuses further writes, stores the rest of the log, and marks the end. Resolves with whether it did. */
  async finish(): Promise<boolean> {
    if (this.#archiver === undefined || this.#facts.awaitsBase) return true
    this.#facts.isEnding = true
    const timeoutAtMs = systemClock.monotonicMs() + ARCHIVING_MS_MAX
    while (this.#stage !== 'ended' && systemClock.monotonicMs() < timeoutAtMs) {
      await pause(systemTimers, TICK_MS / 5)
    }
    if (this.#stage !== 'ended') this.#problems.report('archiveIncomplete', ARCHIVE_INCOMPLETE)
    return this.#stage === 'ended'
  }

  close(): void {
    this.#timer?.cancel()
    this.#archiver?.stop()
    this.#opened.close()
  }
}
