// Orders the steps of an undo: connect, plan, confirm, verify the cluster again, and write. Nothing
// is written unless `confirm` agrees.

import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import type { PointInTime } from '../../../../lib/point-in-time.ts'
import { MACHINES_PREFIX } from '../../sdk/machine/layout.ts'
import { type Change, isBackWithLease, isPending, markExpired } from './change.ts'
import { Cluster, type UndoAccess } from './cluster.ts'
import { markDeletedSince } from './deletions.ts'
import { type Plan, type PlanRequest, planUndo } from './plan.ts'
import { enclosesMachines, rangesOf } from './scope.ts'
import { Writer } from './writer.ts'

/** A relative time counts from the cluster's time. */
export type GivenPoint = (clusterTimeMs: number) => PointInTime

export interface UndoOptions extends Omit<PlanRequest, 'cluster' | 'to' | 'from'> {
  readonly access: UndoAccess
  readonly to: GivenPoint
  readonly from: GivenPoint | undefined
  readonly confirm: (plan: Plan) => Promise<boolean>
  /** It stops the writing between two batches. */
  readonly signal: AbortSignal
  readonly warn: (text: string) => void
}

/** An undo between these revisions takes this run back, but no earlier run that it resumed. */
export interface Reversal {
  readonly toRevision: number
  /** This is undefined if a write may still arrive. */
  readonly fromRevision: number | undefined
  /** True if only this run has written between the two revisions, and only permanent keys. */
  readonly isExact: boolean
}

export interface Outcome {
  readonly plan: Plan
  readonly isConfirmed: boolean
  readonly reversal?: Reversal | undefined
  /** This is why the writing stopped early. */
  readonly failure?: unknown
}

/** Rejects only while nothing has been written. A later failure is a part of the outcome. */
export async function undo(options: UndoOptions): Promise<Outcome> {
  const cluster = new Cluster(options.access)
  try {
    return await run(cluster, options)
  } catch (error) {
    throw explained(error)
  } finally {
    cluster.close()
  }
}

async function run(cluster: Cluster, options: UndoOptions): Promise<Outcome> {
  const { prefix, warn } = options
  const range = rangesOf(prefix)[0]!
  const nowMs = Date.parse((await cluster.connect(range)).time)
  const plan = await planUndo({
    ...options,
    cluster,
    to: options.to(nowMs),
    from: options.from?.(nowMs),
  })
  if (enclosesMachines(prefix))
    warn(`the keys below ${MACHINES_PREFIX} are left out, because state machines live there`)
  if (options.archive !== undefined && plan.timeline === undefined) {
    warn(
      "--archive was not read, because this cluster's history has the point; add --timeline if the point belongs to an earlier cluster",
    )
  }
  if (await cluster.hasHiddenDeadlines()) {
    warn(
      "the client URL is a proxy that hides deadlines, so keys that had a TTL come back without it and never expire: give --client-urls the members' own addresses to keep the TTLs",
    )
  }
  const gap = `history after revision ${plan.fromRevision} has been compacted, so a key that was created and deleted again since then may come back`
  const wasComplete = options.from === undefined || (await markDeletedSince(cluster, plan))
  if (!wasComplete) warn(gap)
  if (!(await options.confirm(plan))) return { plan, isConfirmed: false }
  // The prompt may have been open for hours, while members failed or the cluster was restored.
  const { revision } = await cluster.connect(range)
  markExpired(plan.changes, cluster.timeMs)
  if (!(await markDeletedSince(cluster, plan)) && wasComplete) warn(gap)
  const attempted = plan.changes.filter(isPending)
  const writer = new Writer(cluster)
  const failure = await writer
    .write(plan.changes, options.signal)
    .catch((error: unknown) => explained(error, plan))
  const reversal = reversalOf(attempted, writer, revision)
  return { plan, isConfirmed: true, reversal, failure }
}

function reversalOf(
  attempted: readonly Change[],
  { lastRevision, batchCount }: Writer,
  toRevision: number,
): Reversal | undefined {
  if (attempted.some(({ status }) => status === 'unknown')) {
    return { toRevision, fromRevision: undefined, isExact: false }
  }
  if (lastRevision <= toRevision) return undefined
  return {
    toRevision,
    fromRevision: lastRevision,
    isExact: lastRevision - toRevision === batchCount && !attempted.some(isBackWithLease),
  }
}

/** Replaces the client's general advice where it does not fit an undo. */
function explained(cause: unknown, plan?: Plan): unknown {
  if (hasCode(cause, 'PERMISSION_DENIED')) {
    const message =
      'the user must be allowed to read and write the whole prefix, and to write all keys of the leases in it: have root grant that, or give another --user'
    return new RaftbaseError('PERMISSION_DENIED', message, { cause })
  }
  if (hasCode(cause, 'NO_SPACE') && plan !== undefined) {
    const needed = plan.timeline === undefined ? plan.toRevision : plan.fromRevision
    const message = `the cluster is out of space: raise -quota-backend-bytes or free space, then resume; do not compact beyond revision ${needed}, which the undo still needs`
    return new RaftbaseError('NO_SPACE', message, { cause })
  }
  if (hasCode(cause, 'LEVEL_UNSUPPORTED') && plan !== undefined) {
    const message =
      'some keys had a TTL, which needs feature level 3: upgrade every member, run "raftbase finalize", give --client-urls no proxy, then resume'
    return new RaftbaseError('LEVEL_UNSUPPORTED', message, { cause })
  }
  return cause
}
