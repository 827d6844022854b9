// A test client for etcd's services. Requests need only the fields that matter, responses are
// returned whole, and errors are compared as `code message`.

import type { SecureClientSessionOptions } from 'node:http2'
import * as kv from '../../../../member/src/wire/kv.gen.ts'
import * as lease from '../../../../member/src/wire/lease.gen.ts'
import * as watch from '../../../../member/src/wire/watch.gen.ts'
import { type GrpcCall, GrpcClient, type Metadata, type Reply } from './grpc-client.ts'

export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text)
}

export function text(value: Uint8Array | undefined): string {
  return new TextDecoder().decode(value)
}

/** A failed call, with the code and message that a user's client would show. */
export class Refused extends Error {
  readonly code: number

  constructor({ code, message }: Reply) {
    super(message)
    this.code = code
  }
}

/** Returns the call's error as `code message`, or `accepted` if it succeeded. */
export async function refusalOf(call: Promise<unknown>): Promise<string> {
  try {
    await call
  } catch (error) {
    if (error instanceof Refused) return `${error.code} ${error.message}`
    throw error
  }
  return 'accepted'
}

export type Fields<T> = {
  readonly [K in keyof T]?: T[K] extends Uint8Array ? string | Uint8Array : T[K]
}

export class EtcdClient {
  readonly grpc: GrpcClient

  constructor(url: string, options?: SecureClientSessionOptions) {
    this.grpc = new GrpcClient(url, options)
  }

  async put(fields: Fields<kv.PutRequest>, metadata?: Metadata): Promise<kv.PutResponse> {
    const request = kv.encodePutRequest(kv.newPutRequest(encoded(fields)))
    return kv.decodePutResponse(await this.#ask('KV/Put', request, metadata))
  }

  async range(fields: Fields<kv.RangeRequest>, metadata?: Metadata): Promise<kv.RangeResponse> {
    const request = kv.encodeRangeRequest(kv.newRangeRequest(encoded(fields)))
    return kv.decodeRangeResponse(await this.#ask('KV/Range', request, metadata))
  }

  async delete(fields: Fields<kv.DeleteRangeRequest>): Promise<kv.DeleteRangeResponse> {
    const request = kv.encodeDeleteRangeRequest(kv.newDeleteRangeRequest(encoded(fields)))
    return kv.decodeDeleteRangeResponse(await this.#ask('KV/DeleteRange', request))
  }

  async txn(fields: Partial<kv.TxnRequest>, metadata?: Metadata): Promise<kv.TxnResponse> {
    const request = kv.encodeTxnRequest(kv.newTxnRequest(fields))
    return kv.decodeTxnResponse(await this.#ask('KV/Txn', request, metadata))
  }

  async compact(revision: number, physical = false): Promise<kv.CompactionResponse> {
    const fields = kv.newCompactionRequest({ revision: BigInt(revision), physical })
    return kv.decodeCompactionResponse(
      await this.#ask('KV/Compact', kv.encodeCompactionRequest(fields)),
    )
  }

  async grant(fields: Partial<lease.LeaseGrantRequest>): Promise<lease.LeaseGrantResponse> {
    const request = lease.encodeLeaseGrantRequest(lease.newLeaseGrantRequest(fields))
    return lease.decodeLeaseGrantResponse(await this.#ask('Lease/LeaseGrant', request))
  }

  async revoke(ID: bigint): Promise<lease.LeaseRevokeResponse> {
    const request = lease.encodeLeaseRevokeRequest({ ID })
    return lease.decodeLeaseRevokeResponse(await this.#ask('Lease/LeaseRevoke', request))
  }

  async timeToLive(ID: bigint, keys = false): Promise<lease.LeaseTimeToLiveResponse> {
    const request = lease.encodeLeaseTimeToLiveRequest({ ID, keys })
    return lease.decodeLeaseTimeToLiveResponse(await this.#ask('Lease/LeaseTimeToLive', request))
  }

  async leases(): Promise<bigint[]> {
    const reply = await this.#ask('Lease/LeaseLeases', lease.encodeLeaseLeasesRequest({}))
    return lease.decodeLeaseLeasesResponse(reply).leases.map(({ ID }) => ID)
  }

  keepAlive(metadata?: Metadata): KeepAliveStream {
    return new KeepAliveStream(this.grpc.open('/etcdserverpb.Lease/LeaseKeepAlive', metadata))
  }

  watch(metadata?: Metadata): WatchStream {
    return new WatchStream(this.grpc.open('/etcdserverpb.Watch/Watch', metadata))
  }

  close(): void {
    this.grpc.close()
  }

  /** Calls `method`, which has the form `package.Service/Method`. */
  async ask(method: string, request: Uint8Array, metadata?: Metadata): Promise<Uint8Array> {
    const reply = await this.grpc.ask(`/${method}`, request, metadata)
    if (reply.code !== 0 || reply.bytes === undefined) throw new Refused(reply)
    return reply.bytes
  }

  #ask(method: string, request: Uint8Array, metadata?: Metadata): Promise<Uint8Array> {
    return this.ask(`etcdserverpb.${method}`, request, metadata)
  }
}

export class KeepAliveStream {
  readonly call: GrpcCall

  constructor(call: GrpcCall) {
    this.call = call
  }

  renew(ID: bigint): void {
    this.call.send(lease.encodeLeaseKeepAliveRequest({ ID }))
  }

  async next(timeoutMs?: number): Promise<lease.LeaseKeepAliveResponse> {
    return lease.decodeLeaseKeepAliveResponse(await this.call.next(timeoutMs))
  }
}

export class WatchStream {
  readonly call: GrpcCall

  constructor(call: GrpcCall) {
    this.call = call
  }

  create(fields: Fields<watch.WatchCreateRequest>): void {
    const value = watch.newWatchCreateRequest(encoded(fields))
    this.#send({ type: 'createRequest', value })
  }

  cancel(watchId: bigint): void {
    this.#send({ type: 'cancelRequest', value: watch.newWatchCancelRequest({ watchId }) })
  }

  requestProgress(): void {
    this.#send({ type: 'progressRequest', value: watch.newWatchProgressRequest() })
  }

  async next(timeoutMs?: number): Promise<watch.WatchResponse> {
    return watch.decodeWatchResponse(await this.call.next(timeoutMs))
  }

  #send(requestUnion: watch.WatchRequest['requestUnion']): void {
    this.call.send(watch.encodeWatchRequest({ requestUnion }))
  }
}

export function encoded<T extends object>(fields: Fields<T>): Partial<T> {
  const entries = Object.entries(fields).map(([name, value]) => [
    name,
    typeof value === 'string' ? bytes(value) : value,
  ])
  return Object.fromEntries(entries) as Partial<T>
}
