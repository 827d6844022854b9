// Presents a point of an archive as a backup, from which server/backup/restore.ts makes a data
// directory.

import { hash } from 'node:crypto'
import { showTime } from '../../../../lib/point-in-time.ts'
import type { LoadedBackup } from '../backup/reading.ts'
import { describeState } from '../../store/node/snapshots/restore.ts'
import { endOf } from './ancestry.ts'
import { listTimelines } from './listing.ts'
import type { Overview } from './overview.ts'
import { loadPoint, type ReplayOptions } from './replay.ts'
import type { RestorePoint } from './restore-plan.ts'

/** An `overview` spares a request for each superseded timeline. */
export async function loadAsBackup(
  options: ReplayOptions & { readonly point: RestorePoint },
  overview?: Overview,
): Promise<LoadedBackup> {
  const { stateMachine, timeline, clusterId } = await loadPoint(options)
  const { appliedIndex: raftIndex, appliedTerm: raftTerm, store } = stateMachine
  // The new cluster's id follows from this. Members that reach the same entry get the same id,
  // whichever base they began with, and members that reach different entries never join.
  const digest = hash('sha256', `${timeline} ${raftIndex} ${raftTerm}`, 'hex')
  const description = describeState({ bytes: store.usedBytes, digest, clusterId }, stateMachine)
  const contents = {
    location: options.store.location,
    timeline,
    time: showTime(stateMachine.timeMs),
    sizeBytes: description.bytes,
    sha256: digest,
    clusterId,
    raftIndex,
    raftTerm,
    revision: description.revision,
    keyCount: description.keyCount,
    hash: description.hash,
    featureLevel: stateMachine.level,
    authEnabled: stateMachine.auth.isEnabled,
  }
  const archiveEnds =
    (await overview?.highestEnds()) ?? (await listTimelines(options.store)).map(endOf)
  return { snapshot: { stateMachine, description, archiveEnds }, contents }
}
