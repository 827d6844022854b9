// Compares two revisions and lists the changes that lead back, without writing anything. The plan
// holds all its values, so the displayed changes can be written even after a compaction.

import { quoteGiven } from '../../../../lib/config/config.ts'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import type { PointInTime } from '../../../../lib/point-in-time.ts'
import { kindOfKey, MACHINES_PREFIX } from '../../sdk/machine/layout.ts'
import { TIME_TO_LIVE } from '../../client/methods.ts'
import { pairPages } from '../../client/bulk/pages.ts'
import { inParallel } from '../../client/bulk/parallel.ts'
import { type Change, changeOf, isPending, markExpired, pack, statusGiven } from './change.ts'
import type { Cluster } from './cluster.ts'
import { archiveView, historyView, machineRefusal, openView, type Past, type View } from './past.ts'
import { enclosesMachines, rangesOf } from './scope.ts'

/** A change takes about this much heap beside its key and value, in all lists that hold it. */
const CHANGE_BYTES = 200
const ATTEMPTS_MAX = 3

export interface PlanRequest extends Past {
  readonly to: PointInTime
  /** The default is the present. */
  readonly from: PointInTime | undefined
  readonly bytesMax: number
}

export interface Plan {
  readonly prefix: string
  readonly toRevision: number
  readonly fromRevision: number
  /** This is set if the old values come from the archive. */
  readonly timeline: string | undefined
  /** They are in key order. */
  readonly changes: readonly Change[]
}

export async function planUndo(request: PlanRequest): Promise<Plan> {
  const plan = await compareViews(request)
  if (request.from !== undefined) await markWrittenSince(request.cluster, plan)
  await markGoneLeases(request.cluster, plan.changes)
  markExpired(plan.changes, request.cluster.timeMs)
  return plan
}

/** Keeps pending keys whose lease has ended from being written. */
export async function markGoneLeases(cluster: Cluster, changes: readonly Change[]): Promise<void> {
  const leased = changes.filter((change) => isPending(change) && change.lease !== 0n)
  await inParallel(
    Map.groupBy(leased, ({ lease }) => lease),
    async ([ID, ofLease]) => {
      const { TTL } = await cluster.call(TIME_TO_LIVE, { ID, keys: false })
      if (TTL < 0n) for (const change of ofLease) change.status = 'leaseGone'
    },
  )
}

/** Starts again if a compaction overtakes the reading, because the archive may have the point. */
async function compareViews(request: PlanRequest): Promise<Plan> {
  const { cluster, prefix, archive, timeline } = request
  // The same revision means other data on another timeline, so kept history cannot stand in for it.
  let to =
    timeline === undefined || archive === undefined
      ? undefined
      : archiveView(await archive(request.to, timeline))
  for (let attempt = 1; ; attempt++) {
    if (to?.timeline === undefined) to = await openView(request, request.to, '--to')
    const from =
      request.from === undefined
        ? historyView(cluster, (await cluster.revision()).revision)
        : await openView(request, request.from, '--from')
    if (timeline === undefined && from.revision < to.revision) {
      const message = `--from (revision ${from.revision}) is before --to (revision ${to.revision}): an undo goes from the later point to the earlier one`
      throw new RaftbaseError('INVALID_ARGUMENT', message)
    }
    try {
      const changes = await differences(request, { to, from })
      return {
        prefix,
        toRevision: to.revision,
        fromRevision: from.revision,
        timeline: to.timeline,
        changes,
      }
    } catch (cause) {
      if (!hasCode(cause, 'REVISION_COMPACTED')) throw cause
      if (attempt < ATTEMPTS_MAX) continue
      const message =
        'history is compacted faster than the keys can be read: give a longer --prefix, or keep more history'
      throw new RaftbaseError('REVISION_COMPACTED', message, { cause })
    }
  }
}

async function differences(
  { prefix, bytesMax }: PlanRequest,
  { to, from }: Readonly<Record<'to' | 'from', View>>,
): Promise<readonly Change[]> {
  const changes: Change[] = []
  let hasKeys = false
  let bytes = 0
  for (const range of rangesOf(prefix)) {
    for await (const pairs of pairPages({ source: to.pages(range), target: from.pages(range) })) {
      for (const pair of pairs) {
        hasKeys = true
        const change = changeOf(pair)
        if (change === undefined) continue
        if (kindOfKey(change.key) !== undefined) throw machineRefusal()
        bytes += CHANGE_BYTES + change.key.length + change.value.length
        if (bytes > bytesMax) throw tooLarge(bytesMax)
        changes.push(change)
      }
    }
  }
  if (!hasKeys && prefix !== '') throw noKeys(prefix, { to, from })
  return changes
}

/** A prefix without any key is far more often mistyped than in need of no change. */
function noKeys(
  prefix: string,
  { to, from }: Readonly<Record<'to' | 'from', View>>,
): RaftbaseError {
  const keys = enclosesMachines(prefix) ? `key outside ${MACHINES_PREFIX}` : 'key'
  const message = `--prefix ${quoteGiven(prefix)} matches no ${keys} at revision ${to.revision} or at revision ${from.revision}: check the points and the prefix, which is compared byte by byte, without wildcards, quotes, escapes or base64`
  return new RaftbaseError('NOT_FOUND', message)
}

function tooLarge(bytesMax: number): RaftbaseError {
  const message = `the difference takes more than ${Math.floor(bytesMax / 2 ** 20)} MiB of memory: undo longer prefixes one after the other, or raise the heap limit with NODE_OPTIONS=--max-old-space-size=MIB`
  return new RaftbaseError('REQUEST_TOO_LARGE', message)
}

/** Finds the keys that an earlier run has put back, and those that others have written since. */
async function markWrittenSince(cluster: Cluster, { prefix, changes }: Plan): Promise<void> {
  const unseen = new Map(changes.filter(isPending).map((change) => [change.key, change]))
  for (const range of rangesOf(prefix)) {
    for await (const page of historyView(cluster, 0).pages(range)) {
      for (const current of page) {
        const change = unseen.get(pack(current.key))
        if (change === undefined) continue
        change.status = statusGiven(change, current)
        unseen.delete(change.key)
      }
    }
  }
  for (const change of unseen.values()) change.status = statusGiven(change, undefined)
}
