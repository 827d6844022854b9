// Sizes a member's store by its machine (docs/decisions/storage.md#0105). Members differ in
// these sizes, so they decide only what a member proposes and how it frees memory.

import type { StateMachine } from '../apply/state-machine.ts'
import type { NodeSettings } from './settings.ts'

export type SpaceSettings = Pick<NodeSettings, 'quotaBytes' | 'machineQuotaBytes'>

/** Returns the quota in effect. A small machine never lowers one that the store was written under. */
export function quotaBytesOf(state: StateMachine, settings: SpaceSettings): number {
  const { quotaBytes, machineQuotaBytes } = settings
  return Math.min(quotaBytes, Math.max(machineQuotaBytes, state.largestQuotaBytes))
}

/**
 * Returns the size within which history and the cache are kept. It is the quota, unless that is too
 * large for the machine. It then grows with the live data, because each compaction reads all of it.
 */
export function targetBytesOf(state: StateMachine, settings: SpaceSettings): number {
  const liveBytes = Math.max(state.quotaUsedBytes, state.footprintBytes - state.store.historyBytes)
  const spareBytes = Math.max(settings.machineQuotaBytes, Math.floor(liveBytes / 2))
  return Math.min(quotaBytesOf(state, settings), liveBytes + spareBytes)
}
