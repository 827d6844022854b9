// Makes an earlier state the end of an archive, so that the next automatic restore begins there. The
// state becomes a timeline of its own that replaces the current ones. Nothing is deleted.

import { type Clock, pause, type Timers } from '../../../../lib/clock.ts'
import {
  type RaiseInputs,
  type RevisionClock,
  revisionRaiseOf,
} from '../../../../lib/revision-raise.ts'
import { encodeRequest } from '../../store/apply/request.ts'
import type { StateMachine } from '../../store/apply/state-machine.ts'
import { initialMembershipOf } from '../../store/node/start/recovery.ts'
import { sealSnapshot } from '../../store/wal/portable-snapshot.ts'
import { encodeSnapshotStream } from '../../store/wal/snapshot-file.ts'
import { BackupFailure } from '../backup/failure.ts'
import type { StorageContext } from '../backup/storage.ts'
import { currentTimelines, endOf } from './ancestry.ts'
import { timelineOf, timelinesOf } from './catalog.ts'
import type { Archive } from './log-file.ts'
import { DEFAULT_POLICY } from './policy.ts'
import { LOOK_MS, StartWatch } from './start-watch.ts'
import { TimelineWriter, writeMark } from './timeline-writer.ts'

/** A restore replaces this membership. */
const PLACEHOLDER = [{ name: 'rewind', peerUrls: ['http://rewind.invalid:2380'] }]

interface RewindOptions extends Archive, StorageContext {
  readonly clock: Clock
  readonly timers: Timers
  /** Returns 16 random hex digits. */
  readonly newId: () => string
  readonly revisionClock: RevisionClock
}

interface Source {
  /** The rewind consumes it. */
  readonly stateMachine: StateMachine
  /** This is undefined for a snapshot. */
  readonly timeline?: string | undefined
}

/** Resolves with the new timeline's name. Rejects if a cluster still writes to the archive. */
export async function rewindArchive(options: RewindOptions, source: Source): Promise<string> {
  const { store, clock, newId, revisionClock } = options
  const clusterId = newId()
  await awaitSilence(options, clusterId)
  const all = timelinesOf(await store.list(''))
  const timeMs = Math.floor(clock.wallMs())
  const raising = { nowMs: timeMs, revisionClock, archiveEnds: all.map(endOf) }
  const state = withNewLineage(source.stateMachine, newId(), raising)
  for (const one of currentTimelines(all)) {
    const kind = one.name === source.timeline ? 'child' : 'replaced'
    await writeMark(options, one.name, { ...endOf(one), timeMs, kind, clusterId })
  }
  const timeline = timelineOf(`${state.lineage}-1`, [])
  const writer = new TimelineWriter({ ...options, policy: DEFAULT_POLICY }, timeline)
  const facts = { index: state.appliedIndex, revision: state.store.revision, timeMs, clusterId }
  const capture = state.capture()
  const content = encodeSnapshotStream({ clusterId, meta: capture.meta }, capture.chunks())
  await writer.write({ ...facts, kind: 'base' }, sealSnapshot(content))
  await writer.mark({ ...facts, kind: 'end' })
  return writer.name
}

/** The wait ends with the silence that the decision asks for, or with the first new file. */
async function awaitSilence(options: RewindOptions, clusterId: string): Promise<void> {
  const { timers, signal, warn } = options
  const watch = new StartWatch(options)
  for (let isFirst = true; ; isFirst = false) {
    const decision = await watch.look({ mayCreate: true })
    const isInUse = decision.type === 'wait' && decision.reason === 'inUse'
    if (isInUse && isFirst) warn(decision.message)
    if (isInUse) await pause(timers, LOOK_MS, signal)
    signal.throwIfAborted()
    await watch.mustBeUnchanged(clusterId)
    if (!isInUse) return
  }
}

function withNewLineage(
  source: StateMachine,
  origin: string,
  raising: Omit<RaiseInputs, 'revision' | 'timeMs'>,
): StateMachine {
  const inputs = { ...raising, revision: source.store.revision, timeMs: source.timeMs }
  const raise = { raiseRevisionBy: revisionRaiseOf(inputs), compacts: true }
  const state = source.forNewCluster({ ...initialMembershipOf(origin, PLACEHOLDER), ...raise })
  // A cluster's first request gives it its lineage. This one changes nothing else.
  const request = { type: 'compaction', revision: state.store.revision } as const
  const data = encodeRequest({ origin, sequence: 1, timeMs: raising.nowMs, request })
  state.applyNormal(state.appliedIndex + 1, state.appliedTerm, data)
  if (state.lineage !== undefined) return state
  const remedy = 'restore it with "raftbase snapshot restore", and run "raftbase finalize"'
  throw new BackupFailure('CLUSTER_TOO_OLD', 'the snapshot is below feature level 2', { remedy })
}
