// Lists what decide-ownership.ts needs to know for one archiver, keeps its decision, and writes the marks
// that follow from it.

import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { LogHead } from '../../store/node/log-page.ts'
import { BackupFailure, isFailure } from '../backup/failure.ts'
import {
  branchesOf,
  currentTimelines,
  endOf,
  handedOverTo,
  isUnfinished,
  namedBy,
  namesReplacement,
  successorsOf,
} from './ancestry.ts'
import { isLog, noteOf, type Timeline, timelineOf, timelinesOf } from './catalog.ts'
import { conflictOf } from './conflicts.ts'
import type { Deployment } from './deployment.ts'
import { batchesOf, readLogContent } from './log-file.ts'
import { Overview } from './overview.ts'
import type { ArchiveSource, ListedFile } from './ports.ts'
import { decideOwnership, type OwnershipDecision, type StorePhase } from './decide-ownership.ts'
import { type WriterOptions, writeMark } from './timeline-writer.ts'

/** A store that may not write looks again after this time, and later if it has to list much. */
const RETRY_MS = 5000
const RETRY_MS_PER_TIMELINE = 500

export interface OwnershipOptions extends WriterOptions {
  readonly source: ArchiveSource
  readonly log: Pick<Logger, 'info' | 'warn' | 'error'>
  /** If true, the timeline gets the marks and the signs of life for an automatic restore. */
  readonly isContinuable?: boolean
  /** The IDs of the clusters from which this one was recovered or restored on a person's order. */
  readonly predecessors?: readonly string[]
  readonly deployment?: Deployment
  /** Only an archiver that can refuse its cluster's writes has this. */
  readonly phase?: () => StorePhase
}

export class Ownership {
  /** This is undefined until the archive has been listed. */
  decision: (OwnershipDecision & { readonly problem: BackupFailure | undefined }) | undefined
  /** True while a mark that may name a successor is being examined. */
  isExamining = false
  /** True if a person has chosen the timeline that this archiver has begun. */
  isChosen = false
  /** The time of the last decision, or else that of the archiver's start. */
  judgedAtMs: number
  readonly overview: Overview
  readonly #options: OwnershipOptions
  #head: LogHead | undefined
  #divergedFrom: string | undefined
  #retryAtMs = 0

  constructor(options: OwnershipOptions) {
    this.#options = options
    this.overview = new Overview(options)
    this.judgedAtMs = options.clock.monotonicMs()
  }

  allows(timeline: string): boolean {
    return this.decision?.mayWrite === true && this.decision.timeline === timeline
  }

  /** Records that the cluster's log does not continue the timeline. */
  leave(timeline: string): void {
    this.#divergedFrom = timeline
  }

  /** Resolves with the timeline to write, which has no files if it is new. Rejects if there is none. */
  async admit(head: LogHead): Promise<Timeline> {
    const { store, clock } = this.#options
    if (this.decision?.mayWrite === false && clock.monotonicMs() < this.#retryAtMs) {
      throw this.decision.problem!
    }
    this.#head = head
    let all = timelinesOf(await store.list(`${head.lineage}-`))
    const isNew = all.every(isUnfinished)
    const newest = branchesOf(all, head.lineage).at(-1)
    if (isNew) {
      all = await this.#listOthers(this.overview.list(), all)
      await this.judge(all)
    } else if (isClaimed(newest!) || newest!.name === this.#divergedFrom) {
      all = await this.#examine(all)
    } else {
      const matters = (one: Timeline) => one === newest || handedOverTo(one, [newest!]).length > 0
      await this.judge(isUnfinished(newest!) ? all : all.filter(matters))
    }
    const { timeline: name, mayWrite, problem } = this.decision!
    if (!mayWrite) throw problem!
    const found = all.find((one) => one.name === name)
    if (found !== undefined) return found
    this.isChosen = all.some((one) => namedBy(one, 'handOver').includes(name))
    await this.#markPredecessors(all, head)
    // A chosen store may take the name of its expired timeline, which the index still hides.
    if (this.isChosen) await this.overview.discard()
    else if (isNew && this.#options.isContinuable) await this.overview.maybeExtend(all)
    return timelineOf(name, [])
  }

  /**
   * A restore writes its claim and then lists, and a store that was silent writes a file and then
   * calls this. So at least one of them sees the other. Resolves with true if there is a claim.
   */
  async lookForClaims(timeline: string): Promise<boolean> {
    const own = timelinesOf(await this.#options.store.list(`${timeline}/`))
    if (!own.some(isClaimed)) return false
    await this.#examine(own)
    return true
  }

  async judge(all: readonly Timeline[]): Promise<void> {
    const { store, source, clock, phase, predecessors = [], deployment = [] } = this.#options
    const facts = {
      ...this.#head!,
      location: store.location,
      predecessors,
      deployment,
      isContinuable: this.#options.isContinuable === true,
      phase: phase?.() ?? 'external',
      divergedFrom: this.#divergedFrom,
      isAdmitted: this.decision?.mayWrite === true,
      nowMs: clock.wallMs(),
    } as const
    const usual = decideOwnership(all, facts)
    // The members are asked only beside a successor, so that no other archive depends on them.
    const asksMembers = facts.isContinuable && usual.successors.length > 0
    const run = asksMembers ? await source.readRun?.() : undefined
    const decision = run === undefined ? usual : decideOwnership(all, { ...facts, run })
    const { mayWrite, verdict, successors, timeline } = decision
    this.decision = { ...decision, problem: conflictOf(all, { ...facts, ...decision }) }
    this.judgedAtMs = clock.monotonicMs()
    this.#retryAtMs = clock.monotonicMs() + RETRY_MS + all.length * RETRY_MS_PER_TIMELINE
    // Only a store that has never opened is certain to acknowledge nothing after the comparison.
    const isClosed = facts.phase === 'starting' && verdict === 'replaced'
    if (isClosed && (await this.#isArchived(decision.own!, facts.revision))) {
      this.decision = { ...decision, problem: conflictOf(all, { ...facts, ...decision }, true) }
    }
    const own = all.find(({ name }) => name === timeline)
    if (!mayWrite || own === undefined || successors.length === 0) return
    const direct = successorsOf(own, all)
    const isUndecided = facts.phase === 'external' && (run === undefined || run.isPartial === true)
    if (direct.length > 0 && (verdict !== 'free' || isUndecided)) return
    // A fork mark says that both have served, which would undo a stop that has yet to take effect.
    // It therefore waits until the members have stopped.
    if (verdict === 'replaced' && run?.isStopped === false) return
    await this.#markFork(timeline, [...direct, ...successors])
  }

  /** Equal revisions prove nothing after a rollback, so the logs must also have the same entry. */
  async #isArchived({ files }: Timeline, revision: number): Promise<boolean> {
    const file = files.filter(isLog).find((one) => one.revision >= revision)
    if (file === undefined) return false
    try {
      const batches = [...batchesOf(file, await readLogContent(this.#options, file))]
      const end = batches.find((batch) => batch.end.revision === revision)?.end
      if (end?.checksum === undefined) return false
      const request = { after: end.index, keepAfter: undefined, bytesMax: 0 }
      return (await this.#options.source.readLog(request)).previousChecksum === end.checksum
    } catch (error) {
      if (!(error instanceof BackupFailure)) throw error
      this.#options.log.info({ detail: error.message }, 'the log was not compared with the archive')
      return false
    }
  }

  /** This mark alerts a successor, and keeps an idle store from counting as replaced. */
  async #markFork(timeline: string, successors: readonly Timeline[]): Promise<void> {
    try {
      for (const one of new Set(successors)) {
        if (namedBy(one, 'fork').includes(timeline)) continue
        await writeMark(this.#options, one.name, noteOf('fork', timeline))
      }
      await this.overview.discard()
    } catch (error) {
      if (!(error instanceof BackupFailure)) throw error
      // Another's folder must not stop this store's archive, and the next survey tries again.
      const detail = error.message
      this.#options.log.warn({ detail }, 'the successor was not told of this cluster')
    }
  }

  async #examine(own: Timeline[]): Promise<Timeline[]> {
    this.isExamining = true
    try {
      const all = await this.#listOthers(this.#options.store.list(''), own)
      await this.judge(all)
      return all
    } finally {
      this.isExamining = false
    }
  }

  async #listOthers(listing: Promise<readonly ListedFile[]>, own: Timeline[]): Promise<Timeline[]> {
    try {
      return timelinesOf(await listing)
    } catch (error) {
      // Archivers that share a location may be unable to read each other's folders, and then judge
      // by their own. One whose store is restored automatically could miss its successor, so it
      // fails.
      if (this.#options.isContinuable || !isFailure(error, 'STORAGE_DENIED')) throw error
      return own
    }
  }

  async #markPredecessors(all: readonly Timeline[], { clusterId, timeMs }: LogHead): Promise<void> {
    const { predecessors = [] } = this.#options
    for (const one of currentTimelines(all)) {
      if (!predecessors.includes(one.clusterId ?? '')) continue
      if (one.marks.some((mark) => mark.clusterId === clusterId)) continue
      await writeMark(this.#options, one.name, { ...endOf(one), timeMs, kind: 'child', clusterId })
    }
  }
}

function isClaimed({ marks }: Timeline): boolean {
  return marks.some(namesReplacement)
}
