// An archiver's dealings with the other timelines of its archive: it notices a cluster that has
// taken the place of its own, and applies the retention to its ancestors.

import type { ArchiveReport } from '../../../../lib/contracts/archive-report.ts'
import { BackupFailure } from '../backup/failure.ts'
import {
  ancestorsOf,
  clusterOf,
  currentTimelines,
  endOf,
  isUnfinished,
  namesSuccessor,
  successorsOf,
} from './ancestry.ts'
import { type BaseFile, isBase, type Timeline, timelinesOf, toPoint } from './catalog.ts'
import type { FollowerOptions } from './log-follower.ts'
import { findExpired } from './policy.ts'
import { removeFiles, removeTimeline } from './timeline-writer.ts'

/** A listing of all timelines costs at least one request for each. */
const SURVEY_MS = 6 * 3_600_000
const REPORTED_MAX = 4

interface Expiry {
  readonly clocksMs: readonly number[]
  /** Reads a base back, and rejects if it is unusable. */
  readonly check: (base: BaseFile) => Promise<void>
}

export class Relatives {
  /** This is set while another history keeps this one from being restored automatically. */
  conflict: BackupFailure | undefined
  /** While this is set, a person has to choose a history, so nothing may be deleted. */
  successor: string | undefined
  otherHistories: ArchiveReport['otherHistories']
  readonly #options: FollowerOptions
  #surveyed = { subject: '', atMs: -Infinity }

  constructor(options: FollowerOptions) {
    this.#options = options
  }

  async maybeSurvey({ name, marks, needsBase }: Timeline, expiry: Expiry): Promise<void> {
    const { store, clock, policy } = this.#options
    const atMs = clock.monotonicMs()
    const claims = marks.filter(namesSuccessor)
    const isAlert = claims.length > 0 || this.conflict !== undefined
    // The mark of a restore that was given up stays for good.
    const isRecent = claims.some(({ timeMs }) => clock.wallMs() - timeMs < SURVEY_MS)
    const pauseMs = Math.min(
      isRecent || this.conflict ? policy.cleanupMs : SURVEY_MS,
      policy.retentionMs,
    )
    const subject = `${name} ${claims.length}`
    if (subject === this.#surveyed.subject && atMs - this.#surveyed.atMs < pauseMs) return
    if (needsBase && !isAlert) return
    // The own retention goes on if a foreign folder cannot be listed, unless a successor may exist.
    if (!isAlert) this.#surveyed = { subject, atMs }
    const all = timelinesOf(await store.list(''))
    this.#surveyed = { subject, atMs }
    const own = all.find((one) => one.name === name)
    if (own === undefined) return
    this.#findConflict(own, all)
    if (this.conflict === undefined && !own.needsBase) await this.#expire(own, all, expiry)
  }

  #findConflict(own: Timeline, all: readonly Timeline[]): void {
    const { store, isContinuable } = this.#options
    const [successor] = successorsOf(own, all, 0)
    const others = currentTimelines(all).filter((one) => one !== own)
    const withData = others
      .map((one) => ({ timeline: one.name, to: toPoint(endOf(one)) }))
      .filter(({ to }) => to.revision > 1)
    this.otherHistories = withData.length > 0 ? withData.slice(-REPORTED_MAX) : undefined
    // Clusters that are never restored automatically may share a location.
    const other = successor ?? (isContinuable ? others[0] : undefined)
    this.successor = successor?.name
    this.conflict = undefined
    if (other === undefined) return
    const relation = successor ? 'has taken the place of this cluster' : 'has another history'
    const detail = `the cluster ${clusterOf(other) ?? 'of an earlier run'} ${relation} in ${store.location}, so a restore will wait for your choice`
    const remedy = `to keep this cluster, stop the other and run "raftbase archive delete -timeline ${other.name}"; to keep the other, stop this one and delete the timeline ${own.name}`
    this.conflict = new BackupFailure('POINT_AMBIGUOUS', detail, { remedy })
  }

  /** An ancestor goes only after its own ancestors, which would otherwise lose their successor. */
  async #expire(own: Timeline, all: readonly Timeline[], expiry: Expiry): Promise<void> {
    const { store, policy, log } = this.#options
    const cutoffMs = Math.min(...expiry.clocksMs) - policy.retentionMs
    // The period counts from the restore, which may have been a mistake.
    const isOld = (one: Timeline): boolean =>
      [endOf(one), ...one.marks].every(({ timeMs }) => timeMs <= cutoffMs)
    const ancestors = ancestorsOf(own, all)
    const firstKept = ancestors.findIndex((one) => !isOld(one))
    const old = ancestors.splice(0, firstKept < 0 ? Infinity : firstKept)
    if (old.length > 0) await expiry.check(own.files.findLast(isBase)!)
    for (const timeline of [...old, ...all.filter((one) => isUnfinished(one) && isOld(one))]) {
      await removeTimeline(store, timeline)
      log.info({ timeline: timeline.name }, 'an earlier timeline expired')
    }
    for (const timeline of ancestors) {
      const found = findExpired(timeline, { ...policy, ...expiry })
      if (found === undefined || found.expired.length === 0) continue
      await expiry.check(found.kept)
      await removeFiles(store, found.expired)
    }
  }
}
