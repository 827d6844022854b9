// The methods that a migration calls beyond those of client/methods.ts.

import type { Method } from '../../client/methods.ts'
import * as auth from '../../wire/auth.gen.ts'
import * as kv from '../../wire/kv.gen.ts'
import * as lease from '../../wire/lease.gen.ts'
import * as maintenance from '../../wire/maintenance.gen.ts'
import * as migration from '../../wire/migration.gen.ts'

/** A migration repeats every request, so each must be safe to send twice. */
export type Rpc<Request, Response> = Pick<Method<Request, Response>, 'path' | 'encode' | 'decode'>

export const COMPACT: Rpc<kv.CompactionRequest, kv.CompactionResponse> = {
  path: '/etcdserverpb.KV/Compact',
  encode: kv.encodeCompactionRequest,
  decode: kv.decodeCompactionResponse,
}

export const LEASES: Rpc<lease.LeaseLeasesRequest, lease.LeaseLeasesResponse> = {
  path: '/etcdserverpb.Lease/LeaseLeases',
  encode: lease.encodeLeaseLeasesRequest,
  decode: lease.decodeLeaseLeasesResponse,
}

/** Only raftbase serves this method. */
export const RAISE_REVISION: Rpc<migration.RaiseRevisionRequest, migration.RaiseRevisionResponse> =
  {
    path: '/raftbase.Migration/RaiseRevision',
    encode: migration.encodeRaiseRevisionRequest,
    decode: migration.decodeRaiseRevisionResponse,
  }

export const ALARM: Rpc<maintenance.AlarmRequest, maintenance.AlarmResponse> = {
  path: '/etcdserverpb.Maintenance/Alarm',
  encode: maintenance.encodeAlarmRequest,
  decode: maintenance.decodeAlarmResponse,
}

export const STATUS: Rpc<maintenance.StatusRequest, maintenance.StatusResponse> = {
  path: '/etcdserverpb.Maintenance/Status',
  encode: maintenance.encodeStatusRequest,
  decode: maintenance.decodeStatusResponse,
}

export interface AuthChangeRpc<Request> extends Rpc<Request, auth.AuthEnableResponse> {
  /** Part of the refusal that means that the change is made already. */
  readonly ifRepeated: string | undefined
}

/** The responses to all changes have only a header. */
function authChange<Request>(
  name: string,
  encode: (request: Request) => Uint8Array,
  ifRepeated?: string,
): AuthChangeRpc<Request> {
  const path = `/etcdserverpb.Auth/${name}`
  return { path, encode, decode: auth.decodeAuthEnableResponse, ifRepeated }
}

export const AUTH = {
  status: {
    path: '/etcdserverpb.Auth/AuthStatus',
    encode: auth.encodeAuthStatusRequest,
    decode: auth.decodeAuthStatusResponse,
  },
  roleList: {
    path: '/etcdserverpb.Auth/RoleList',
    encode: auth.encodeAuthRoleListRequest,
    decode: auth.decodeAuthRoleListResponse,
  },
  userAdd: authChange('UserAdd', auth.encodeAuthUserAddRequest, 'already exists'),
  userDelete: authChange('UserDelete', auth.encodeAuthUserDeleteRequest, 'not found'),
  changePassword: authChange('UserChangePassword', auth.encodeAuthUserChangePasswordRequest),
  grantRole: authChange('UserGrantRole', auth.encodeAuthUserGrantRoleRequest),
  revokeRole: authChange('UserRevokeRole', auth.encodeAuthUserRevokeRoleRequest, 'not granted'),
  roleAdd: authChange('RoleAdd', auth.encodeAuthRoleAddRequest, 'already exists'),
  roleDelete: authChange('RoleDelete', auth.encodeAuthRoleDeleteRequest, 'not found'),
  grantPermission: authChange('RoleGrantPermission', auth.encodeAuthRoleGrantPermissionRequest),
  revokePermission: authChange(
    'RoleRevokePermission',
    auth.encodeAuthRoleRevokePermissionRequest,
    'not granted',
  ),
} as const
