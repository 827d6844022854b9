// Reads the keys as they were at a point in time: from the cluster's own history while that has
// them, and otherwise from the archive.

import { invariant } from '../../../../lib/assert.ts'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { type PointInTime, showPointInTime } from '../../../../lib/point-in-time.ts'
import { fromLease } from '../../store/apply/request.ts'
import type { StateMachine } from '../../store/apply/state-machine.ts'
import { MACHINES_PREFIX } from '../../sdk/machine/layout.ts'
import { RANGE } from '../../client/methods.ts'
import { withDeadlines } from '../../client/bulk/deadlines.ts'
import { type Pages, readPages } from '../../client/bulk/pages.ts'
import { newRangeRequest } from '../../wire/kv.gen.ts'
import { type Cluster, isRefusal } from './cluster.ts'
import { type KeyRange, rangesOf } from './scope.ts'

/** A view holds the keys of one revision. */
export interface View {
  readonly revision: number
  /** This is set if the keys come from the archive. */
  readonly timeline?: string
  pages(range: KeyRange): Pages
}

/** A lineage stands for its highest branch, because the cluster has abandoned the others. */
export type LoadArchive = (
  point: PointInTime,
  timeline: string | { readonly lineage: string },
) => Promise<{ readonly stateMachine: StateMachine; readonly timeline: string }>

export interface Past {
  readonly cluster: Cluster
  readonly prefix: string
  readonly archive: LoadArchive | undefined
  /** The user has named this timeline of the archive. */
  readonly timeline: string | undefined
}

/** With revision 0, each page is read at the latest revision. */
export function historyView(cluster: Cluster, revision: number): View {
  return {
    revision,
    pages: ({ key: first, rangeEnd }) =>
      readPages(first, async (key, limit) => {
        const fields = { key, rangeEnd, revision: BigInt(revision), limit: BigInt(limit) }
        const { kvs, more } = await cluster.call(RANGE, newRangeRequest(fields))
        return { kvs: await withDeadlines(kvs, { read: cluster.readDeadlines, revision }), more }
      }),
  }
}

/** Opens a point of the running cluster's own past. `flag` names the point in errors. */
export async function openView(past: Past, point: PointInTime, flag: string): Promise<View> {
  const { cluster, prefix, archive } = past
  const { revision: latest, time, compactRevision, lineage } = await cluster.revision()
  const named = `${flag} names ${showPointInTime(point)}`
  let resolved = point
  try {
    const { revision } = point.kind === 'time' ? await cluster.revision(point.timeMs) : point
    resolved = { kind: 'revision', revision }
    for (const range of rangesOf(prefix)) {
      await cluster.call(
        RANGE,
        newRangeRequest({ ...range, revision: BigInt(revision), countOnly: true }),
      )
    }
    return historyView(cluster, revision)
  } catch (cause) {
    if (hasCode(cause, 'REVISION_FUTURE') || isRefusal(cause, 'REVISION_FUTURE')) {
      const earlier = '; a revision of an earlier cluster needs --archive and --timeline'
      const message = `${named}, which is in the future: the cluster is at revision ${latest}, and its time is ${time}${point.kind === 'revision' ? earlier : ''}`
      throw new RaftbaseError('INVALID_ARGUMENT', message, { cause })
    }
    if (isRefusal(cause, 'INVALID_ARGUMENT')) {
      throw new RaftbaseError(
        'INVALID_ARGUMENT',
        `${named}, but ${cause.message}: name a revision`,
        { cause },
      )
    }
    const isTimeUnknown = isRefusal(cause, 'REVISION_COMPACTED')
    if (!isTimeUnknown && !hasCode(cause, 'REVISION_COMPACTED')) throw cause
    const isTrimmedOrSkipped = resolved.kind === 'revision' && resolved.revision >= compactRevision
    if (isTrimmedOrSkipped && prefix.startsWith(MACHINES_PREFIX)) throw machineRefusal()
    if (archive === undefined) {
      if (isTrimmedOrSkipped && !isTimeUnknown) {
        const message = `${named}, but a restore, recovery or migration skipped that revision: name one from before or after that; a revision of an earlier cluster needs --archive and --timeline`
        throw new RaftbaseError('REVISION_COMPACTED', message, { cause })
      }
      const why = isTimeUnknown
        ? cause.message
        : `the history before revision ${compactRevision} has been compacted`
      const message = `${named}, but ${why}; give --archive LOCATION to read it from the archive`
      throw new RaftbaseError('REVISION_COMPACTED', message, { cause })
    }
  }
  if (lineage === undefined) {
    const message = `${named}, which is not in the kept history, and the cluster has no timeline of its own below feature level 2: name another one with --timeline`
    throw new RaftbaseError('LEVEL_UNSUPPORTED', message)
  }
  return archiveView(await archive(resolved, { lineage }))
}

export function archiveView({
  stateMachine: { store },
  timeline,
}: Awaited<ReturnType<LoadArchive>>): View {
  return {
    revision: store.revision,
    timeline,
    pages: ({ key: first, rangeEnd }) =>
      readPages(first, async (key, limit) => {
        const result = store.range({ key, rangeEnd, limit })
        invariant(result.ok, 'the latest revision can be read')
        const kvs = Array.from({ length: result.kvs.length }, (_, row) => {
          const entry = result.kvs.at(row)
          return { ...entry, lease: fromLease(entry.lease), deadlineMs: result.kvs.deadlineMs(row) }
        })
        return { kvs, more: result.more }
      }),
  }
}

export function machineRefusal(): RaftbaseError {
  const message =
    '--prefix covers the keys of a state machine, and changing them would corrupt its running replicas: use "raftbase archive restore" to roll a machine back'
  return new RaftbaseError('INVALID_ARGUMENT', message)
}
