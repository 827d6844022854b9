// The methods of etcd's services that a program uses through this client.

import {
  decodeMemberAddResponse,
  decodeMemberListResponse,
  decodeMemberRemoveResponse,
  decodeMemberUpdateResponse,
  encodeMemberAddRequest,
  encodeMemberListRequest,
  encodeMemberRemoveRequest,
  encodeMemberUpdateRequest,
  type MemberAddRequest,
  type MemberAddResponse,
  type MemberListRequest,
  type MemberListResponse,
  type MemberRemoveRequest,
  type MemberRemoveResponse,
  type MemberUpdateRequest,
  type MemberUpdateResponse,
} from '../wire/cluster.gen.ts'
import * as keys from '../wire/keys.gen.ts'
import {
  decodeDeleteRangeResponse,
  decodePutResponse,
  decodeRangeResponse,
  decodeTxnResponse,
  encodeDeleteRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RangeResponse,
  type TxnRequest,
  type TxnResponse,
} from '../wire/kv.gen.ts'
import {
  decodeLeaseGrantResponse,
  decodeLeaseKeepAliveResponse,
  decodeLeaseRevokeResponse,
  decodeLeaseTimeToLiveResponse,
  encodeLeaseGrantRequest,
  encodeLeaseKeepAliveRequest,
  encodeLeaseRevokeRequest,
  encodeLeaseTimeToLiveRequest,
  type LeaseGrantRequest,
  type LeaseGrantResponse,
  type LeaseKeepAliveRequest,
  type LeaseKeepAliveResponse,
  type LeaseRevokeRequest,
  type LeaseRevokeResponse,
  type LeaseTimeToLiveRequest,
  type LeaseTimeToLiveResponse,
} from '../wire/lease.gen.ts'
import {
  decodeMoveLeaderResponse,
  decodeStatusResponse,
  encodeMoveLeaderRequest,
  encodeStatusRequest,
  type MoveLeaderRequest,
  type MoveLeaderResponse,
  type StatusRequest,
  type StatusResponse,
} from '../wire/maintenance.gen.ts'

/** One method of etcd's services. */
export interface Method<Request, Response> {
  readonly path: string
  readonly encode: (request: Request) => Uint8Array
  readonly decode: (bytes: Uint8Array) => Response
  /** True if applying the request twice has the same effect as applying it once. */
  readonly isIdempotent: boolean
  /** True if the request changes nothing, so that a failure never has an unknown outcome. */
  readonly isRead?: true
  /** The request is never sent again here, because a retry may have to go to another member. */
  readonly isSentOnce?: true
}

export const RANGE: Method<RangeRequest, RangeResponse> = {
  path: '/etcdserverpb.KV/Range',
  encode: encodeRangeRequest,
  decode: decodeRangeResponse,
  isIdempotent: true,
  isRead: true,
}

export const PUT: Method<PutRequest, PutResponse> = {
  path: '/etcdserverpb.KV/Put',
  encode: encodePutRequest,
  decode: decodePutResponse,
  isIdempotent: false,
}

export const DELETE_RANGE: Method<DeleteRangeRequest, DeleteRangeResponse> = {
  path: '/etcdserverpb.KV/DeleteRange',
  encode: encodeDeleteRangeRequest,
  decode: decodeDeleteRangeResponse,
  isIdempotent: false,
}

export const TXN: Method<TxnRequest, TxnResponse> = {
  path: '/etcdserverpb.KV/Txn',
  encode: encodeTxnRequest,
  decode: decodeTxnResponse,
  isIdempotent: false,
}

/** A transaction that only compares and reads. */
export const READ_TXN: typeof TXN = { ...TXN, isIdempotent: true, isRead: true }

export const EXPIRING_TXN: Method<keys.ExpiringTxnRequest, TxnResponse> = {
  path: '/raftbase.Keys/Txn',
  encode: keys.encodeExpiringTxnRequest,
  decode: decodeTxnResponse,
  isIdempotent: false,
}

/** A delayed first attempt could give a deadline to a value that was written after the retry. */
export const TOUCH: Method<keys.TouchRequest, keys.TouchResponse> = {
  path: '/raftbase.Keys/Touch',
  encode: keys.encodeTouchRequest,
  decode: keys.decodeTouchResponse,
  isIdempotent: false,
}

export const INCREMENT: Method<keys.IncrementRequest, keys.IncrementResponse> = {
  path: '/raftbase.Keys/Increment',
  encode: keys.encodeIncrementRequest,
  decode: keys.decodeIncrementResponse,
  isIdempotent: false,
}

export const DEADLINES: Method<keys.DeadlinesRequest, keys.DeadlinesResponse> = {
  path: '/raftbase.Keys/Deadlines',
  encode: keys.encodeDeadlinesRequest,
  decode: keys.decodeDeadlinesResponse,
  isIdempotent: true,
  isRead: true,
}

/** A retry is safe, because a lease whose ID the client never learns expires by itself. */
export const LEASE_GRANT: Method<LeaseGrantRequest, LeaseGrantResponse> = {
  path: '/etcdserverpb.Lease/LeaseGrant',
  encode: encodeLeaseGrantRequest,
  decode: decodeLeaseGrantResponse,
  isIdempotent: true,
}

export const LEASE_KEEP_ALIVE: Method<LeaseKeepAliveRequest, LeaseKeepAliveResponse> = {
  path: '/etcdserverpb.Lease/LeaseKeepAlive',
  encode: encodeLeaseKeepAliveRequest,
  decode: decodeLeaseKeepAliveResponse,
  isIdempotent: true,
}

export const TIME_TO_LIVE: Method<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse> = {
  path: '/etcdserverpb.Lease/LeaseTimeToLive',
  encode: encodeLeaseTimeToLiveRequest,
  decode: decodeLeaseTimeToLiveResponse,
  isIdempotent: true,
  isRead: true,
}

export const LEASE_REVOKE: Method<LeaseRevokeRequest, LeaseRevokeResponse> = {
  path: '/etcdserverpb.Lease/LeaseRevoke',
  encode: encodeLeaseRevokeRequest,
  decode: decodeLeaseRevokeResponse,
  isIdempotent: true,
}

export const MEMBER_LIST: Method<MemberListRequest, MemberListResponse> = {
  path: '/etcdserverpb.Cluster/MemberList',
  encode: encodeMemberListRequest,
  decode: decodeMemberListResponse,
  isIdempotent: true,
  isRead: true,
}

export const MEMBER_ADD: Method<MemberAddRequest, MemberAddResponse> = {
  path: '/etcdserverpb.Cluster/MemberAdd',
  encode: encodeMemberAddRequest,
  decode: decodeMemberAddResponse,
  isIdempotent: false,
}

export const MEMBER_REMOVE: Method<MemberRemoveRequest, MemberRemoveResponse> = {
  path: '/etcdserverpb.Cluster/MemberRemove',
  encode: encodeMemberRemoveRequest,
  decode: decodeMemberRemoveResponse,
  isIdempotent: false,
}

export const MEMBER_UPDATE: Method<MemberUpdateRequest, MemberUpdateResponse> = {
  path: '/etcdserverpb.Cluster/MemberUpdate',
  encode: encodeMemberUpdateRequest,
  decode: decodeMemberUpdateResponse,
  isIdempotent: false,
}

export const STATUS: Method<StatusRequest, StatusResponse> = {
  path: '/etcdserverpb.Maintenance/Status',
  encode: encodeStatusRequest,
  decode: decodeStatusResponse,
  isIdempotent: true,
  isRead: true,
}

export const MOVE_LEADER: Method<MoveLeaderRequest, MoveLeaderResponse> = {
  path: '/etcdserverpb.Maintenance/MoveLeader',
  encode: encodeMoveLeaderRequest,
  decode: decodeMoveLeaderResponse,
  isIdempotent: false,
  isSentOnce: true,
}

export const SNAPSHOT_PATH = '/etcdserverpb.Maintenance/Snapshot'
export const WATCH_PATH = '/etcdserverpb.Watch/Watch'
