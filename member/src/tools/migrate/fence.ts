// Makes a cluster refuse writes by raising its alarm CORRUPT. In etcd and raftbase that alarm is
// replicated, survives restarts, and blocks every change to keys and leases, expiry included. Reads,
// keep-alives and changes to users continue. NOSPACE would not do, because it allows deletions.
//
// An alarm belongs to a member ID, which need not exist. A fence's ID names the cluster that has
// taken over and ends in random digits, so a run never lifts a fence that a later run has raised.

import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { randomId } from '../../../../lib/prng.ts'
import { DELETE_RANGE } from '../../client/methods.ts'
import { newDeleteRangeRequest } from '../../wire/kv.gen.ts'
import { AlarmRequestAlarmAction as Action, AlarmType } from '../../wire/maintenance.gen.ts'
import { OWNER_KEY } from './keys.ts'
import { ALARM } from './methods.ts'
import type { Side } from './side.ts'

/** A fence is the member ID of its alarm, as 16 hex digits that begin with these. */
const FENCE_PREFIX = 'fe2ce'

export function newFence(successor: Side): string {
  return (prefixFor(successor) + randomId()).slice(0, 16)
}

export function isFenceFor(fence: string, successor: Side): boolean {
  return fence.startsWith(prefixFor(successor))
}

function prefixFor({ clusterId }: Side): string {
  return FENCE_PREFIX + clusterId.padStart(16, '0').slice(-6)
}

export async function fencesOf(side: Side): Promise<string[]> {
  const request = { action: Action.GET, memberID: 0n, alarm: AlarmType.CORRUPT }
  const { alarms } = await side.call(ALARM, request)
  const ids = alarms.map(({ memberID }) => memberID.toString(16).padStart(16, '0'))
  return ids.filter((id) => id.startsWith(FENCE_PREFIX))
}

export async function raiseFence(side: Side, fence: string): Promise<void> {
  await side.call(ALARM, alarmRequest(Action.ACTIVATE, fence))
  await mustRefuseWrites(side)
}

export async function liftFences(side: Side, fences: readonly string[]): Promise<void> {
  for (const fence of fences) await side.call(ALARM, alarmRequest(Action.DEACTIVATE, fence))
}

function alarmRequest(action: number, fence: string) {
  return { action, memberID: BigInt(`0x${fence}`), alarm: AlarmType.CORRUPT }
}

/** Sends a write through the cluster's log. It deletes a key that a source never has. */
export async function mustRefuseWrites(side: Side): Promise<void> {
  try {
    await side.call(DELETE_RANGE, newDeleteRangeRequest({ key: OWNER_KEY }))
  } catch (error) {
    if (hasCode(error, 'CLUSTER_CORRUPT')) return
    throw error
  }
  throw new RaftbaseError(
    'CONDITION_FAILED',
    `not switched, because the ${side.name} accepts writes despite the fence: stop whatever disarms its alarms, and run the command again`,
  )
}
