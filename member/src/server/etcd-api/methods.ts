// Maps each gRPC path to its method. The permissions that each method needs are in
// store/auth/permission-table.ts.

import { alarm } from './services/alarm.ts'
import { AUTH_METHODS } from './services/auth.ts'
import { batch } from './services/batch.ts'
import {
  memberAdd,
  memberList,
  memberPromote,
  memberRemove,
  memberUpdate,
} from './services/cluster.ts'
import { downgrade } from './services/downgrade.ts'
import { campaign, leader, observe, proclaim, resign } from './services/election.ts'
import { hash, hashKv } from './services/hashes.ts'
import { check, watchHealth } from './services/health.ts'
import { keepAlive } from './services/keep-alive.ts'
import { deadlines, expiringTxn, increment, touch } from './services/keys.ts'
import { compact, deleteRange, put, range, txn } from './services/kv.ts'
import { leaseGrant, leaseLeases, leaseRevoke, leaseTimeToLive } from './services/lease.ts'
import { lock, unlock } from './services/lock.ts'
import { defragment, memberStatus, moveLeader } from './services/maintenance.ts'
import { raiseRevision } from './services/raise-revision.ts'
import { trimHistory } from './services/trim-history.ts'
import { usage } from './services/usage.ts'
import { rangeStream } from './services/range-stream.ts'
import { snapshot } from './services/snapshot.ts'
import { watch } from './services/watch.ts'
import type { Method } from './service-context.ts'
import { type Status, status } from '../../net/grpc/status.ts'

export const METHODS: ReadonlyMap<string, Method> = new Map([
  ['/etcdserverpb.KV/Range', range],
  ['/etcdserverpb.KV/RangeStream', rangeStream],
  ['/etcdserverpb.KV/Put', put],
  ['/etcdserverpb.KV/DeleteRange', deleteRange],
  ['/etcdserverpb.KV/Txn', txn],
  ['/etcdserverpb.KV/Compact', compact],
  ['/etcdserverpb.Watch/Watch', watch],
  ['/etcdserverpb.Lease/LeaseGrant', leaseGrant],
  ['/etcdserverpb.Lease/LeaseRevoke', leaseRevoke],
  ['/etcdserverpb.Lease/LeaseKeepAlive', keepAlive],
  ['/etcdserverpb.Lease/LeaseTimeToLive', leaseTimeToLive],
  ['/etcdserverpb.Lease/LeaseLeases', leaseLeases],
  ['/etcdserverpb.Cluster/MemberList', memberList],
  ['/etcdserverpb.Cluster/MemberAdd', memberAdd],
  ['/etcdserverpb.Cluster/MemberRemove', memberRemove],
  ['/etcdserverpb.Cluster/MemberUpdate', memberUpdate],
  ['/etcdserverpb.Cluster/MemberPromote', memberPromote],
  ['/etcdserverpb.Maintenance/Status', memberStatus],
  ['/etcdserverpb.Maintenance/Alarm', alarm],
  ['/etcdserverpb.Maintenance/MoveLeader', moveLeader],
  ['/etcdserverpb.Maintenance/Hash', hash],
  ['/etcdserverpb.Maintenance/HashKV', hashKv],
  ['/etcdserverpb.Maintenance/Defragment', defragment],
  ['/etcdserverpb.Maintenance/Snapshot', snapshot],
  ['/etcdserverpb.Maintenance/Downgrade', downgrade],
  ...Object.entries(AUTH_METHODS).map(
    ([name, method]) => [`/etcdserverpb.Auth/${name}`, method] as const,
  ),
  ['/v3lockpb.Lock/Lock', lock],
  ['/v3lockpb.Lock/Unlock', unlock],
  ['/v3electionpb.Election/Campaign', campaign],
  ['/v3electionpb.Election/Proclaim', proclaim],
  ['/v3electionpb.Election/Leader', leader],
  ['/v3electionpb.Election/Observe', observe],
  ['/v3electionpb.Election/Resign', resign],
  ['/raftbase.Keys/Txn', expiringTxn],
  ['/raftbase.Keys/Touch', touch],
  ['/raftbase.Keys/Increment', increment],
  ['/raftbase.Keys/Deadlines', deadlines],
  ['/raftbase.Keys/Batch', batch],
  ['/raftbase.Machines/TrimHistory', trimHistory],
  ['/raftbase.Machines/Usage', usage],
  ['/raftbase.Migration/RaiseRevision', raiseRevision],
  ['/grpc.health.v1.Health/Check', check],
  ['/grpc.health.v1.Health/Watch', watchHealth],
])

/** Returns the status of a call to an unknown service or method. */
export function unknownMethod(path: string): Status {
  const [, service = '', method = ''] = path.split('/')
  const isKnown = [...METHODS.keys()].some((known) => known.startsWith(`/${service}/`))
  const what = isKnown ? `method ${method} for service ${service}` : `service ${service}`
  return status('unimplemented', `unknown ${what}`)
}
