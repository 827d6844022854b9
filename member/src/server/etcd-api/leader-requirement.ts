// Decides when a client receives "no leader". etcd's clients permanently abandon a watch or a
// keep-alive after that error, so a member must not send it during an ordinary election or while it
// starts.

import type { Call } from '../../net/grpc/connection.ts'
import { status, type Status } from '../../net/grpc/status.ts'
import type { ServingMember } from '../../store/node/facade.ts'
import { lagStatus, NO_LEADER } from './error-map.ts'

/**
 * An etcd follower keeps reporting a silent leader for up to this many election timeouts. A
 * raftbase follower forgets its leader as soon as the connection closes, which clients must not
 * notice.
 */
const SILENT_ELECTIONS_MAX = 2

/** Clients reopen these streams after any other UNAVAILABLE than "no leader". */
const REOPENED: ReadonlySet<string> = new Set([
  '/etcdserverpb.Watch/Watch',
  '/etcdserverpb.Lease/LeaseKeepAlive',
])
const NOT_SERVING = status('unavailable', 'etcdserver: member is not serving yet')

/** True if the member knows a leader, or lost it so recently that an election may be under way. */
export function expectsLeader(member: ServingMember | undefined, electionMs: number): boolean {
  if (member === undefined) return false
  return member.leader !== undefined || member.leaderSilenceMs < SILENT_ELECTIONS_MAX * electionMs
}

/** Returns the status that refuses a new call, or undefined if the call may go on. */
export function leaderRefusal(
  call: Call,
  member: ServingMember | undefined,
  electionMs: number,
): Status | undefined {
  if (member?.refusal !== undefined && REOPENED.has(call.path)) return lagStatus(member.refusal)
  if (expectsLeader(member, electionMs)) return undefined
  if (member === undefined && REOPENED.has(call.path)) return NOT_SERVING
  return call.header('hasleader') === 'true' ? NO_LEADER : undefined
}
