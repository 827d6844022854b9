// The events that concern a cluster's data as a whole: restores, recoveries, hibernation and volume
// changes.

import { conditionOf } from '../../api/conditions.ts'
import type { EventReason } from '../../api/event-reasons.ts'
import type { RaftClusterStatus } from '../../api/crd-types.gen.ts'
import type { PlannedEvent } from '../actions.ts'
import { storageText } from '../facts/volumes.ts'
import type { Model } from '../steps/model.ts'
import { archiveEvents } from './archive.ts'
import { RESIZE_REASONS } from './storage.ts'

export function dataEvents(model: Model, after: RaftClusterStatus): readonly PlannedEvent[] {
  return [
    ...restoreEvents(model.cluster.status, after),
    ...archiveEvents(model.cluster.status, after),
    ...recoveryEvents(model, after),
    ...hibernationEvents(model),
    ...volumeEvents(model, after),
  ]
}

function restoreEvents(
  { restore: was }: RaftClusterStatus,
  { restore: is }: RaftClusterStatus,
): readonly PlannedEvent[] {
  if (is === undefined || was?.phase === is.phase) return []
  const base = { action: 'Restore', message: is.message }
  if (is.phase === 'Failed') return [{ ...base, type: 'Warning', reason: 'RestoreFailed' }]
  if (is.phase === 'Completed') return [{ ...base, type: 'Normal', reason: 'RestoreCompleted' }]
  return was === undefined ? [{ ...base, type: 'Normal', reason: 'RestoreStarted' }] : []
}

function recoveryEvents(
  { cluster, recovery }: Model,
  { recovery: is }: RaftClusterStatus,
): readonly PlannedEvent[] {
  const was = cluster.status.recovery
  const base = { action: 'Recover', occasion: cluster.spec.recovery?.requestId ?? '' }
  if (recovery.refusal !== undefined) {
    return [{ ...base, type: 'Warning', reason: 'RecoveryRefused', message: recovery.refusal }]
  }
  if (is === undefined || (was?.requestId === is.requestId && was.phase === is.phase)) return []
  const reason = RECOVERY_EVENTS[is.phase]
  if (reason === undefined) return []
  return [
    { ...base, type: is.phase === 'Completed' ? 'Normal' : 'Warning', reason, message: is.message },
  ]
}

const RECOVERY_EVENTS: Readonly<Record<string, EventReason>> = {
  Fencing: 'RecoveryStarted',
  Cancelled: 'OperationCancelled',
  Completed: 'RecoveryCompleted',
}

function hibernationEvents({ work, electorate }: Model): readonly PlannedEvent[] {
  const { type, startedAt: occasion = '' } = work.ended ?? {}
  const base = { type: 'Normal', action: type ?? '', occasion } as const
  if (type === 'Hibernate') {
    return [
      {
        ...base,
        reason: 'Hibernated',
        message: 'every member has stopped, and the volumes are kept',
      },
    ]
  }
  if (type !== 'Wake' || !electorate.serves) return []
  return [
    { ...base, reason: 'Woken', message: 'the cluster serves again, with the members that it had' },
  ]
}

function volumeEvents({ cluster }: Model, after: RaftClusterStatus): readonly PlannedEvent[] {
  const was = conditionOf(cluster.status.conditions, 'StorageReady')?.reason
  const is = conditionOf(after.conditions, 'StorageReady')?.status
  if (!RESIZE_REASONS.has(was) || is !== 'True') return []
  const occasion = storageText(cluster.spec.storage)
  const message = `every volume matches spec.storage: ${occasion}`
  return [{ type: 'Normal', reason: 'VolumeResized', action: 'ResizeStorage', message, occasion }]
}
