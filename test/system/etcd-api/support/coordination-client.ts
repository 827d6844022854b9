// Test wrappers for etcd's Lock and Election services.

import { expect, vi } from 'vitest'
import * as election from '../../../../member/src/wire/election.gen.ts'
import * as lock from '../../../../member/src/wire/lock.gen.ts'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { bytes, type EtcdClient } from './etcd-client.ts'
import type { GrpcCall } from './grpc-client.ts'

/** Acquires the lock and returns the key that holds it. */
export async function lockKey(client: EtcdClient, name: string, lease = 0n): Promise<Uint8Array> {
  const request = lock.encodeLockRequest({ name: bytes(name), lease })
  return lock.decodeLockResponse(await client.ask('v3lockpb.Lock/Lock', request)).key
}

/** Opens a lock call that the test can cancel. */
export function openLock(client: EtcdClient, name: string, lease: bigint): GrpcCall {
  const call = client.grpc.open('/v3lockpb.Lock/Lock')
  call.send(lock.encodeLockRequest({ name: bytes(name), lease }))
  call.halfClose()
  return call
}

export async function unlock(client: EtcdClient, key: Uint8Array): Promise<void> {
  await client.ask('v3lockpb.Lock/Unlock', lock.encodeUnlockRequest({ key }))
}

export async function campaign(
  client: EtcdClient,
  { name, lease, value }: { readonly name: string; readonly lease: bigint; readonly value: string },
): Promise<election.LeaderKey> {
  const request = election.encodeCampaignRequest({ name: bytes(name), lease, value: bytes(value) })
  const reply = await client.ask('v3electionpb.Election/Campaign', request)
  return election.decodeCampaignResponse(reply).leader!
}

export async function proclaim(
  client: EtcdClient,
  leader: election.LeaderKey | undefined,
  value: string,
): Promise<void> {
  const request = election.encodeProclaimRequest({ leader, value: bytes(value) })
  await client.ask('v3electionpb.Election/Proclaim', request)
}

export async function resign(
  client: EtcdClient,
  leader: election.LeaderKey | undefined,
): Promise<void> {
  await client.ask('v3electionpb.Election/Resign', election.encodeResignRequest({ leader }))
}

export async function leaderOf(
  client: EtcdClient,
  name: string,
): Promise<election.LeaderResponse['kv']> {
  const request = election.encodeLeaderRequest({ name: bytes(name) })
  const reply = await client.ask('v3electionpb.Election/Leader', request)
  return election.decodeLeaderResponse(reply).kv
}

/** Opens a stream of the current leader and of every later leader or proclamation. */
export function observe(client: EtcdClient, name: string): GrpcCall {
  const call = client.grpc.open('/v3electionpb.Election/Observe')
  call.send(election.encodeLeaderRequest({ name: bytes(name) }))
  call.halfClose()
  return call
}

/** Resolves once exactly `count` keys exist below the name. */
export async function waitForQueueLength(
  client: EtcdClient,
  name: string,
  count: number,
): Promise<void> {
  const range = { key: `${name}/`, rangeEnd: `${name}0`, countOnly: true }
  await vi.waitFor(async () => expect((await client.range(range)).count).toBe(count), DEADLINE_MS)
}
