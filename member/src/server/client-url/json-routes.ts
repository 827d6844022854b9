// Maps each path of the JSON gateway to its method, with the types of its request and response.

import { status, type Status } from '../../net/grpc/status.ts'
import { isUntidy, unescaped } from './paths.ts'

export interface JsonRoute {
  /** The gRPC path of the method. */
  readonly method: string
  readonly request: string
  readonly response: string
  /** True if the client sends a stream of requests. */
  readonly takesMany: boolean
  /** True if the responses are a stream, one per line. */
  readonly givesMany: boolean
}

/** The method and path of the request line. */
export interface JsonTarget {
  readonly method: string
  readonly path: string
}

type Flow = 'one' | 'answers' | 'both'

const KV = 'etcdserverpb.KV'
const LEASE = 'etcdserverpb.Lease'
const CLUSTER = 'etcdserverpb.Cluster'
const MAINTENANCE = 'etcdserverpb.Maintenance'
const AUTH = 'etcdserverpb.Auth'
const ELECTION = 'v3electionpb.Election'
const LOCK = 'v3lockpb.Lock'

const ROUTES: ReadonlyMap<string, JsonRoute> = new Map([
  ['/v3/kv/range', route(KV, 'Range')],
  ['/v3/kv/put', route(KV, 'Put')],
  ['/v3/kv/deleterange', route(KV, 'DeleteRange')],
  ['/v3/kv/txn', route(KV, 'Txn')],
  ['/v3/kv/compaction', route(KV, 'Compact', 'one', 'Compaction')],
  ['/v3/watch', route('etcdserverpb.Watch', 'Watch', 'both')],
  ['/v3/lease/grant', route(LEASE, 'LeaseGrant')],
  ['/v3/lease/revoke', route(LEASE, 'LeaseRevoke')],
  ['/v3/lease/keepalive', route(LEASE, 'LeaseKeepAlive', 'both')],
  ['/v3/lease/timetolive', route(LEASE, 'LeaseTimeToLive')],
  ['/v3/lease/leases', route(LEASE, 'LeaseLeases')],
  ['/v3/kv/lease/revoke', route(LEASE, 'LeaseRevoke')],
  ['/v3/kv/lease/timetolive', route(LEASE, 'LeaseTimeToLive')],
  ['/v3/kv/lease/leases', route(LEASE, 'LeaseLeases')],
  ['/v3/cluster/member/list', route(CLUSTER, 'MemberList')],
  ['/v3/cluster/member/add', route(CLUSTER, 'MemberAdd')],
  ['/v3/cluster/member/remove', route(CLUSTER, 'MemberRemove')],
  ['/v3/cluster/member/update', route(CLUSTER, 'MemberUpdate')],
  ['/v3/cluster/member/promote', route(CLUSTER, 'MemberPromote')],
  ['/v3/maintenance/status', route(MAINTENANCE, 'Status')],
  ['/v3/maintenance/alarm', route(MAINTENANCE, 'Alarm')],
  ['/v3/maintenance/transfer-leadership', route(MAINTENANCE, 'MoveLeader')],
  ['/v3/maintenance/hash', route(MAINTENANCE, 'Hash')],
  ['/v3/maintenance/hashkv', route(MAINTENANCE, 'HashKV')],
  ['/v3/maintenance/defragment', route(MAINTENANCE, 'Defragment')],
  ['/v3/maintenance/snapshot', route(MAINTENANCE, 'Snapshot', 'answers')],
  ['/v3/maintenance/downgrade', route(MAINTENANCE, 'Downgrade')],
  ['/v3/auth/enable', route(AUTH, 'AuthEnable')],
  ['/v3/auth/disable', route(AUTH, 'AuthDisable')],
  ['/v3/auth/status', route(AUTH, 'AuthStatus')],
  ['/v3/auth/authenticate', route(AUTH, 'Authenticate')],
  ['/v3/auth/user/add', route(AUTH, 'UserAdd', 'one', 'AuthUserAdd')],
  ['/v3/auth/user/get', route(AUTH, 'UserGet', 'one', 'AuthUserGet')],
  ['/v3/auth/user/list', route(AUTH, 'UserList', 'one', 'AuthUserList')],
  ['/v3/auth/user/delete', route(AUTH, 'UserDelete', 'one', 'AuthUserDelete')],
  ['/v3/auth/user/changepw', route(AUTH, 'UserChangePassword', 'one', 'AuthUserChangePassword')],
  ['/v3/auth/user/grant', route(AUTH, 'UserGrantRole', 'one', 'AuthUserGrantRole')],
  ['/v3/auth/user/revoke', route(AUTH, 'UserRevokeRole', 'one', 'AuthUserRevokeRole')],
  ['/v3/auth/role/add', route(AUTH, 'RoleAdd', 'one', 'AuthRoleAdd')],
  ['/v3/auth/role/get', route(AUTH, 'RoleGet', 'one', 'AuthRoleGet')],
  ['/v3/auth/role/list', route(AUTH, 'RoleList', 'one', 'AuthRoleList')],
  ['/v3/auth/role/delete', route(AUTH, 'RoleDelete', 'one', 'AuthRoleDelete')],
  ['/v3/auth/role/grant', route(AUTH, 'RoleGrantPermission', 'one', 'AuthRoleGrantPermission')],
  ['/v3/auth/role/revoke', route(AUTH, 'RoleRevokePermission', 'one', 'AuthRoleRevokePermission')],
  ['/v3/lock/lock', route(LOCK, 'Lock')],
  ['/v3/lock/unlock', route(LOCK, 'Unlock')],
  ['/v3/election/campaign', route(ELECTION, 'Campaign')],
  ['/v3/election/proclaim', route(ELECTION, 'Proclaim')],
  ['/v3/election/leader', route(ELECTION, 'Leader')],
  ['/v3/election/observe', route(ELECTION, 'Observe', 'answers', 'Leader')],
  ['/v3/election/resign', route(ELECTION, 'Resign')],
])

/** `messages` is the common prefix of the names of the request and response types. */
function route(service: string, method: string, flow: Flow = 'one', messages = method): JsonRoute {
  const scope = service.slice(0, service.indexOf('.'))
  return {
    method: `/${service}/${method}`,
    request: `${scope}.${messages}Request`,
    response: `${scope}.${messages}Response`,
    takesMany: flow === 'both',
    givesMany: flow !== 'one',
  }
}

export function isJsonPath(path: string): boolean {
  return plain(path).startsWith('/v3/') && !isUntidy(path)
}

/** Returns undefined if there is no such route. `refusalOf` then gives the reason. */
export function routeOf({ method, path }: JsonTarget): JsonRoute | undefined {
  return method === 'POST' ? ROUTES.get(plain(path)) : undefined
}

/** Returns the status for a request to the gateway that has no route. */
export function refusalOf({ path }: JsonTarget): Status {
  if (ROUTES.has(plain(path))) return status('unimplemented', 'Method Not Allowed')
  return status('notFound', 'Not Found')
}

function plain(path: string): string {
  return unescaped(path).replace(/^\/v3beta\//, '/v3/')
}
