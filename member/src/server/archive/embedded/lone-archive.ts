// Restores and archives the member of a program without discovery, whose agent does so otherwise.

import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pause, systemClock, systemTimers, type TimerHandle } from '../../../../../lib/clock.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { Warn } from '../../../client/warning-codes.ts'
import type { ArchiveChoice } from '../../../config/archive-variables.ts'
import type { MemberConfig } from '../../../config/config.ts'
import type { Member } from '../../../store/node/member.ts'
import { DiskFileSystem } from '../../../store/wal/disk.ts'
import { ARCHIVE_LEFT_FILE, SHARING_FOLDER } from '../../../store/wal/metadata.ts'
import { namesIn } from '../../../store/wal/snapshot-file.ts'
import { hasMemberData, refuseEtcdData } from '../../boot/etcd-data.ts'
import { ARCHIVE_INCOMPLETE, ARCHIVING_MS_MAX } from '../../discovery/leaving.ts'
import { archiveWaitProblem, ProblemLog } from '../../discovery/problems.ts'
import type { ArchiveStage } from '../../discovery/report.ts'
import { readRestoreNote, removeRestoreNote } from '../../discovery/restore-note.ts'
import { TICK_MS } from '../../discovery/route.ts'
import type { MemberArchiver } from './member-archiver.ts'
import { type OpenedArchive, openArchive } from './open-archive.ts'

/**
 * This file tells the next host that it need not withdraw an end mark. It counts only in a takeover,
 * which no crash of the machine precedes, so it needs no fsync.
 */
const OPEN_NOTE = `${SHARING_FOLDER}/archive-open`
/** The storage gets this long to take the rest of the log while another worker waits. */
const HANDOVER_MS = 1200
const LEFT_TO_WORKER =
  'the storage of RAFTBASE_ARCHIVE is slow or hangs, so this process leaves the last writes for the next worker to archive: check that storage, and keep the data directory if no worker goes on'

interface LoneOptions {
  readonly config: MemberConfig
  readonly log: Logger
  readonly warn: Warn
  /** It aborts if the program gives up the start. */
  readonly signal: AbortSignal
  readonly isTakeover: boolean
  /** Returns true while another process waits to take the member over. */
  readonly hasSuccessor: () => boolean
}

export class LoneArchive {
  readonly #opened: OpenedArchive
  readonly #options: LoneOptions
  readonly #problems: ProblemLog
  readonly #fs = new DiskFileSystem()
  readonly #facts = { others: [], isEnding: false, awaitsBase: false, isLeftOpen: false }
  #finished: Promise<boolean> | undefined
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
    const note = join(options.config.dataDir, OPEN_NOTE)
    this.#facts.isLeftOpen = options.isTakeover && existsSync(note)
    if (!options.isTakeover) this.#setNote(OPEN_NOTE, false)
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
    if (this.#stage === 'open' && !this.#facts.isEnding) this.#setNote(OPEN_NOTE, true)
    this.#setNote(ARCHIVE_LEFT_FILE, false)
  }

  /**
   * Refuses further writes, stores the rest of the log, and marks the end. Resolves with whether it
   * did, or has left that to another worker.
   */
  async finish(): Promise<boolean> {
    if (this.#archiver === undefined || this.#facts.awaitsBase) return true
    this.#finished ??= this.#finish(this.#archiver)
    return this.#finished
  }

  async #finish(archiver: MemberArchiver): Promise<boolean> {
    const wasOpen = this.#stage === 'open' || this.#facts.isLeftOpen
    this.#setNote(OPEN_NOTE, false)
    this.#facts.isEnding = true
    const startMs = systemClock.monotonicMs()
    while (this.#stage !== 'ended' && systemClock.monotonicMs() - startMs < ARCHIVING_MS_MAX) {
      const isLate = systemClock.monotonicMs() - startMs >= HANDOVER_MS
      if (isLate && !archiver.hasBegunEndMark && this.#options.hasSuccessor()) {
        // A stopped archiver begins no end mark.
        this.#timer?.cancel()
        archiver.stop()
        this.#setNote(OPEN_NOTE, wasOpen)
        this.#setNote(ARCHIVE_LEFT_FILE, true)
        this.#problems.report('archiveLag/handover', LEFT_TO_WORKER)
        // This lets the warning reach the program before a signal ends it.
        await pause(systemTimers, TICK_MS / 2)
        return true
      }
      await pause(systemTimers, TICK_MS / 5)
    }
    if (this.#stage !== 'ended') this.#problems.report('archiveIncomplete', ARCHIVE_INCOMPLETE)
    return this.#stage === 'ended'
  }

  #setNote(name: string, isSet: boolean): void {
    const file = join(this.#options.config.dataDir, name)
    try {
      if (isSet) writeFileSync(file, '', { mode: 0o600 })
      else rmSync(file, { force: true })
    } catch (err) {
      this.#options.log.warn({ err }, "the archive's state cannot be noted for other workers")
    }
  }

  close(): void {
    this.#timer?.cancel()
    this.#archiver?.stop()
    this.#opened.close()
  }
}
