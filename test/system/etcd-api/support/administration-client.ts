// Test wrappers for etcd's Cluster and Maintenance services.

import { expect } from 'vitest'
import * as cluster from '../../../../member/src/wire/cluster.gen.ts'
import * as maintenance from '../../../../member/src/wire/maintenance.gen.ts'
import type { EtcdClient } from './etcd-client.ts'
import type { Metadata } from './grpc-client.ts'

export async function memberList(
  client: EtcdClient,
  fields: cluster.MemberListRequest = { linearizable: true },
  metadata?: Metadata,
): Promise<cluster.MemberListResponse> {
  const request = cluster.encodeMemberListRequest(fields)
  return cluster.decodeMemberListResponse(
    await client.ask('etcdserverpb.Cluster/MemberList', request, metadata),
  )
}

export async function memberStatus(client: EtcdClient): Promise<maintenance.StatusResponse> {
  const request = maintenance.encodeStatusRequest({})
  return maintenance.decodeStatusResponse(
    await client.ask('etcdserverpb.Maintenance/Status', request),
  )
}

/** Returns the active alarms, unless `fields` requests another action. */
export async function alarms(
  client: EtcdClient,
  fields: Partial<maintenance.AlarmRequest> = {},
): Promise<readonly maintenance.AlarmMember[]> {
  const request = maintenance.encodeAlarmRequest(maintenance.newAlarmRequest(fields))
  return maintenance.decodeAlarmResponse(
    await client.ask('etcdserverpb.Maintenance/Alarm', request),
  ).alarms
}

export async function moveLeader(client: EtcdClient, targetID: bigint): Promise<void> {
  const request = maintenance.encodeMoveLeaderRequest({ targetID })
  const answer = await client.ask('etcdserverpb.Maintenance/MoveLeader', request)
  expect(answer).toHaveLength(0)
}

/** Returns the hash at a revision, where 0 means the latest. */
export async function hashKv(
  client: EtcdClient,
  revision: number,
): Promise<maintenance.HashKVResponse> {
  const request = maintenance.encodeHashKVRequest({ revision: BigInt(revision) })
  return maintenance.decodeHashKVResponse(
    await client.ask('etcdserverpb.Maintenance/HashKV', request),
  )
}

export async function defragment(client: EtcdClient): Promise<void> {
  const request = maintenance.encodeDefragmentRequest({})
  const answer = await client.ask('etcdserverpb.Maintenance/Defragment', request)
  expect(answer).toHaveLength(0)
}
