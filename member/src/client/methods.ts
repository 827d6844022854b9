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
import * as batch from '../wire/batch.gen.ts'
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
  newPutRequest,
  newTxnRequest,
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
import {
  decodeUsageResponse,
  encodeUsageRequest,
  type UsageRequest,
  type UsageResponse,
} from '../wire/machines.gen.ts'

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
  /** The method's BatchCallKind, if a batch can carry it. */
  readonly batchKind?: number | undefined
}

export const RANGE: Method<RangeRequest, RangeResponse> = {
  path: '/etcdserverpb.KV/Range',
  encode: encodeRangeRequest,
  decode: decodeRangeResponse,
  isIdempotent: true,
  isRead: true,
  batchKind: batch.BatchCallKind.RANGE,
}

export const PUT: Method<PutRequest, PutResponse> = {
  path: '/etcdserverpb.KV/Put',
  encode: encodePutRequest,
  decode: decodePutResponse,
  isIdempotent: false,
  batchKind: batch.BatchCallKind.PUT,
}

export const DELETE_RANGE: Method<DeleteRangeRequest, DeleteRangeResponse> = {
  path: '/etcdserverpb.KV/DeleteRange',
  encode: encodeDeleteRangeRequest,
  decode: decodeDeleteRangeResponse,
  isIdempotent: false,
  batchKind: batch.BatchCallKind.DELETE_RANGE,
}

export const TXN: Method<TxnRequest, TxnResponse> = {
  path: '/etcdserverpb.KV/Txn',
  encode: encodeTxnRequest,
  decode: decodeTxnResponse,
  isIdempotent: false,
  batchKind: batch.BatchCallKind.TXN,
}

export const EXPIRING_TXN: Method<keys.ExpiringTxnRequest, TxnResponse> = {
  path: '/raftbase.Keys/Txn',
  encode: keys.encodeExpiringTxnRequest,
  decode: decodeTxnResponse,
  isIdempotent: false,
  batchKind: batch.BatchCallKind.EXPIRING_TXN,
}

export const BATCH_PATH = '/raftbase.Keys/Batch'

/** This exists only inside a batch. Elsewhere, `expiringTxnOf` takes its place. */
export const EXPIRING_PUT: Method<batch.ExpiringPutRequest, Pick<PutResponse, 'header'>> = {
  path: BATCH_PATH,
  encode: batch.encodeExpiringPutRequest,
  decode: decodePutResponse,
  isIdempotent: false,
  batchKind: batch.BatchCallKind.EXPIRING_PUT,
}

/** Returns the request of EXPIRING_TXN that has the effect of this request of EXPIRING_PUT. */
export function expiringTxnOf(put: Uint8Array): Uint8Array {
  const { key, value, ...expiry } = batch.decodeExpiringPutRequest(put)
  const request = { type: 'requestPut', value: newPutRequest({ key, value }) } as const
  return EXPIRING_TXN.encode({ txn: newTxnRequest({ success: [{ request }] }), expiries: [expiry] })
}

/** A delayed first attempt could give a deadline to a value that was written after the retry. */
export const TOUCH: Method<keys.TouchRequest, keys.TouchResponse> = {
  path: '/raftbase.Keys/Touch',
  encode: keys.encodeTouchRequest,
  decode: keys.decodeTouchResponse,
  isIdempotent: false,
  batchKind: batch.BatchCallKind.TOUCH,
}

export const INCREMENT: Method<keys.IncrementRequest, keys.IncrementResponse> = {
  path: '/raftbase.Keys/Increment',
  encode: keys.encodeIncrementRequest,
  decode: keys.decodeIncrementResponse,
  isIdempotent: false,
  batchKind: batch.BatchCallKind.INCREMENT,
}

export const DEADLINES: Method<keys.DeadlinesRequest, keys.DeadlinesResponse> = {
  path: '/raftbase.Keys/Deadlines',
  encode: keys.encodeDeadlinesRequest,
  decode: keys.decodeDeadlinesResponse,
  isIdempotent: true,
  isRead: true,
  batchKind: batch.BatchCallKind.DEADLINES,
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

export const USAGE: Method<UsageRequest, UsageResponse> = {
  path: '/raftbase.Machines/Usage',
  encode: encodeUsageRequest,
  decode: decodeUsageResponse,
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
