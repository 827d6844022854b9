// What each method needs of its caller while authentication is on. A path that is not here needs root. What a request needs
// for its keys is judged on top of this: for a write when it is applied, for a read by the state that it reads.

import type { Need } from '../apply/state-machine.ts'
import { ROOT, USER } from '../node/auth-node.ts'

/** `eachWatcher`: the call is open to all, and a watcher that may not read is refused within it. */
export type MethodNeed = 'anybody' | 'eachWatcher' | 'user' | 'root'

const BY_SERVICE: Readonly<Record<string, Readonly<Record<string, MethodNeed>>>> = {
  'etcdserverpb.KV': {
    Range: 'user',
    RangeStream: 'user',
    Put: 'user',
    DeleteRange: 'user',
    Txn: 'user',
    Compact: 'root',
  },
  'etcdserverpb.Watch': { Watch: 'eachWatcher' },
  'etcdserverpb.Lease': {
    LeaseGrant: 'user',
    LeaseRevoke: 'user',
    LeaseKeepAlive: 'user',
    LeaseTimeToLive: 'user',
    LeaseLeases: 'user',
  },
  'etcdserverpb.Cluster': {
    MemberList: 'user',
    MemberAdd: 'root',
    MemberRemove: 'root',
    MemberUpdate: 'root',
    MemberPromote: 'root',
  },
  'etcdserverpb.Maintenance': {
    Status: 'user',
    // Raising and ending one needs root.
    Alarm: 'user',
    MoveLeader: 'root',
    Hash: 'root',
    HashKV: 'root',
    Defragment: 'root',
    Snapshot: 'root',
    Downgrade: 'root',
  },
  'etcdserverpb.Auth': {
    AuthStatus: 'anybody',
    Authenticate: 'anybody',
    AuthEnable: 'root',
    AuthDisable: 'root',
    UserAdd: 'root',
    // For another user it needs root.
    UserGet: 'user',
    UserList: 'root',
    UserDelete: 'root',
    UserChangePassword: 'root',
    UserGrantRole: 'root',
    UserRevokeRole: 'root',
    RoleAdd: 'root',
    // For a role that the user does not hold it needs root.
    RoleGet: 'user',
    RoleList: 'root',
    RoleDelete: 'root',
    RoleGrantPermission: 'root',
    RoleRevokePermission: 'root',
  },
  'v3lockpb.Lock': { Lock: 'user', Unlock: 'user' },
  'v3electionpb.Election': {
    Campaign: 'user',
    Proclaim: 'user',
    Leader: 'user',
    Observe: 'user',
    Resign: 'user',
  },
  'raftbase.Migration': { RaiseRevision: 'root' },
  'grpc.health.v1.Health': { Check: 'anybody', Watch: 'anybody' },
}

export const METHOD_NEEDS: ReadonlyMap<string, MethodNeed> = new Map(
  Object.entries(BY_SERVICE).flatMap(([service, methods]) =>
    Object.entries(methods).map(([method, need]) => [`/${service}/${method}`, need] as const),
  ),
)

/** Undefined for a method that anybody may call. */
export function needOfMethod(path: string): Need | undefined {
  const need = METHOD_NEEDS.get(path) ?? 'root'
  if (need === 'anybody') return undefined
  return need === 'root' ? ROOT : USER
}
