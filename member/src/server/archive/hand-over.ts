// The two changes to an archive's histories that a person can order without a rewind: choosing the
// one that goes on, and deleting a timeline.

import type { Clock } from '../../../../lib/clock.ts'
import { BackupFailure } from '../backup/failure.ts'
import {
  branchesOf,
  claimsBy,
  currentTimelines,
  endOf,
  hasMark,
  isUnfinished,
  namedBy,
  nextBranch,
  successorsOf,
} from './ancestry.ts'
import { noteOf, type Timeline } from './catalog.ts'
import { listTimelines } from './listing.ts'
import type { Archive } from './log-file.ts'
import { Overview } from './overview.ts'
import { removeTimeline, writeMark } from './timeline-writer.ts'

type Options = Archive & { readonly clock: Clock }

export interface HandedOver {
  readonly timeline: string
  /** False if the choice takes effect only once the store has begun the timeline. */
  readonly exists: boolean
  readonly replaced: readonly string[]
}

/** A store whose timeline was replaced goes on in a new branch, so the marks never form a cycle. */
export async function handOver(options: Options, wanted: string): Promise<HandedOver> {
  const all = await listTimelines(options.store)
  const current = currentTimelines(all)
  const chosen = current.find(({ name }) => name === wanted)
  const lineage = wanted.split('-')[0]!
  const last = branchesOf(all, lineage).findLast((one) => !isUnfinished(one))
  const timeline = chosen?.name ?? nextBranch(lineage, last)
  const replaced = current.filter((one) => one !== chosen)
  // The index may hide the chosen timeline.
  await new Overview(options).discard()
  // An earlier choice that has not taken effect yet must not overrule this one later.
  const grants = current.flatMap(({ marks }) => marks.filter(({ kind }) => kind === 'handOver'))
  if (grants.length > 0) await options.store.remove(grants.map(({ name }) => name))
  for (const one of replaced) await writeMark(options, one.name, noteOf('handOver', timeline))
  for (const one of replaced) await markRejected(options, one, all)
  if (chosen !== undefined) for (const one of replaced) await markReplaced(options, one, chosen)
  return { timeline, exists: chosen !== undefined, replaced: replaced.map(({ name }) => name) }
}

/**
 * Gives each timeline that was handed over to `chosen` the mark that 0.6.0 understands, and from whose
 * time its retention counts. Resolves with true if one lacked it.
 */
export async function completeHandOver(
  options: Options,
  chosen: Timeline,
  all: readonly Timeline[],
): Promise<boolean> {
  const lacking = all.filter((one) => {
    if (!namedBy(one, 'handOver').includes(chosen.name)) return false
    return !claimsBy(one, chosen.clusterId).some(({ index }) => index >= endOf(one).index)
  })
  for (const one of lacking) await markReplaced(options, one, chosen)
  return lacking.length > 0
}

/** No earlier timeline may become a history again, because the next start would restore it or wait. */
export async function deleteTimeline(options: Options, name: string): Promise<void> {
  const all = await listTimelines(options.store)
  const doomed = all.find((one) => one.name === name)
  if (doomed === undefined) return
  const [successor] = successorsOf(doomed, all).filter((one) => one.clusterId !== undefined)
  const orphans = all.filter((one) => {
    const successors = successorsOf(one, all)
    return successors.length > 0 && successors.every((next) => next === doomed)
  })
  if (successor !== undefined) {
    for (const one of orphans) {
      await markReplaced(options, one, successor)
      await writeMark(options, one.name, noteOf('handOver', successor.name))
    }
  } else if (orphans.some((one) => hasMark(one, 'live') || hasMark(doomed, 'live'))) {
    const parent = orphans[0]!.name
    const detail = `timeline ${name} has the newest data, and without it the next start would use the older ${parent}`
    const remedy = `to go back, run "raftbase archive rewind" with --to latest --timeline ${parent}. To delete the whole archive, begin with its oldest timeline`
    throw new BackupFailure('CONFIG_INVALID', detail, { remedy })
  }
  await markRejected(options, doomed, all)
  await removeTimeline(options.store, doomed)
}

/**
 * The mark of a restore outlives the restored timeline. Without this note, the store of a timeline
 * that is gone would look like a new successor when it runs again, and stop the store that goes on.
 */
async function markRejected(
  options: Options,
  rejected: Timeline,
  all: readonly Timeline[],
): Promise<void> {
  for (const one of all) {
    if (one === rejected || claimsBy(one, rejected.clusterId).length === 0) continue
    await writeMark(options, one.name, noteOf('rejected', rejected.name))
  }
}

function markReplaced(options: Options, timeline: Timeline, successor: Timeline): Promise<void> {
  const facts = { timeMs: Math.floor(options.clock.wallMs()), clusterId: successor.clusterId! }
  return writeMark(options, timeline.name, { ...endOf(timeline), ...facts, kind: 'replaced' })
}
