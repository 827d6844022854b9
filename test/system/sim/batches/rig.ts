// Sends hand-made batches to the gRPC servers of three members on virtual time.

import assert from 'node:assert/strict'
import type { RequestBody } from '../../../../member/src/store/apply/request.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { GrpcServer } from '../../../../member/src/server/etcd-api/server.ts'
import { PREFIX_BYTES } from '../../../../member/src/net/grpc/message-reader.ts'
import type { Status } from '../../../../member/src/net/grpc/status.ts'
import { atOnce } from '../../../../member/src/store/mvcc/store.ts'
import { OWN_WORK } from '../../../../member/src/store/node/auth-node.ts'
import type { Admission } from '../../../../member/src/store/node/requests/admission.ts'
import type { NodeSettings } from '../../../../member/src/store/node/settings.ts'
import { hashState } from '../../../../member/src/store/node/state-check/state-hash.ts'
import * as wire from '../../../../member/src/wire/batch.gen.ts'
import * as keys from '../../../../member/src/wire/keys.gen.ts'
import * as kv from '../../../../member/src/wire/kv.gen.ts'
import { GRPC_SETTINGS } from '../../../support/grpc-settings.ts'
import { MemberCluster, watch } from '../../../support/member-cluster.ts'

const KIND = wire.BatchCallKind
const CLIENT = '00000000000000c1'
const ADMIT_ALL = { maybeRefuse: () => false, maybeEnter: () => true, leave() {} }

const span = (key: string, end = '') => ({ key: Buffer.from(key), rangeEnd: Buffer.from(end) })

export const get = (key: string) => ({
  kind: KIND.RANGE,
  request: kv.encodeRangeRequest(kv.newRangeRequest(span(key))),
})
export const put = (key: string, value: string, expiry: Partial<keys.PutExpiry> = {}) => ({
  kind: KIND.EXPIRING_PUT,
  request: wire.encodeExpiringPutRequest(
    wire.newExpiringPutRequest({ ...span(key), value: Buffer.from(value), ...expiry }),
  ),
})
export const rewrite = (key: string) => ({
  kind: KIND.PUT,
  request: kv.encodePutRequest(kv.newPutRequest({ ...span(key), ignoreValue: true })),
})
export const increment = (key: string) => ({
  kind: KIND.INCREMENT,
  request: keys.encodeIncrementRequest(keys.newIncrementRequest({ ...span(key), by: 1 })),
})
export const remove = (key: string, end = '') => ({
  kind: KIND.DELETE_RANGE,
  request: kv.encodeDeleteRangeRequest({ ...span(key, end), prevKv: false }),
})

/** Returns a transaction that reads and deletes the keys. */
export function take(key: string, end = ''): wire.BatchCall {
  const success: kv.RequestOp[] = [
    { request: { type: 'requestRange', value: kv.newRangeRequest(span(key, end)) } },
    { request: { type: 'requestDeleteRange', value: { ...span(key, end), prevKv: false } } },
  ]
  return { kind: KIND.TXN, request: kv.encodeTxnRequest(kv.newTxnRequest({ success })) }
}

interface SendOptions extends Partial<wire.BatchRequest> {
  /** The position of the member. */
  readonly via?: number
  readonly user?: string
}

export class BatchRig {
  readonly cluster = new MemberCluster({ count: 3, settings: { raisesNewCluster: true } })
  /** The method and the status code of each call that a batch has carried. */
  readonly counted: string[] = []
  #session = 0

  /** Only the first member has `settings`. */
  static async started(settings: Partial<NodeSettings> = {}): Promise<BatchRig> {
    const rig = new BatchRig()
    const { cluster } = rig
    await Promise.all(cluster.hosts.map((host, i) => cluster.start(host, i === 0 ? settings : {})))
    await cluster.agreedLeader()
    await cluster.pass(100)
    rig.#session = (await rig.request({})).session
    return rig
  }

  get state() {
    return this.cluster.leader.member!.stateMachine
  }

  async propose(request: RequestBody): Promise<void> {
    const options = { timeoutMs: 5000, caller: OWN_WORK }
    const proposed = watch(this.cluster.leader.member!.requests.propose(request, options, () => 0))
    await this.cluster.until('the request', () => proposed.outcome === 'done')
    await this.checkAgreement()
  }

  async checkAgreement(): Promise<void> {
    const states = this.cluster.running.map(({ member }) => member!.stateMachine)
    await this.cluster.until('all members', () =>
      states.every(({ appliedIndex }) => appliedIndex === states[0]!.appliedIndex),
    )
    assert.equal(new Set(states.map((state) => atOnce(hashState(state)))).size, 1)
  }

  /** Describes the result of each call. */
  async send(
    sequence: number,
    calls: readonly wire.BatchCall[],
    options: SendOptions = {},
  ): Promise<string> {
    const { status, results, isForgotten } = await this.request({ sequence, calls, ...options })
    if (status.code !== 0) return `batch: ${status.code}`
    return isForgotten
      ? 'forgotten'
      : results.map((result, i) => describe(calls[i]!, result)).join(', ')
  }

  async request({ via = 0, user, ...fields }: SendOptions) {
    let reply: (wire.BatchResponse & { status: Status }) | undefined
    const handler = this.#serverOf(via).accept({
      path: '/raftbase.Keys/Batch',
      commonName: user,
      header: () => undefined,
      send: () => true,
      end(status, message = new Uint8Array(0)) {
        reply = { status, ...wire.decodeBatchResponse(message.subarray(PREFIX_BYTES)) }
      },
    })
    handler.message(
      wire.encodeBatchRequest(
        wire.newBatchRequest({ client: CLIENT, session: this.#session, ...fields }),
      ),
    )
    return this.cluster.until('the response', () => reply)
  }

  #serverOf(via: number): GrpcServer {
    const { hosts, time } = this.cluster
    const meters = ['/raftbase.Keys/Increment', '/etcdserverpb.KV/Range'].map((path) => {
      const ended = (code: number) => void this.counted.push(`${path.split('/')[2]} ${code}`)
      return [path, { started: () => 0, received() {}, sent() {}, ended }] as const
    })
    return new GrpcServer({
      ...GRPC_SETTINGS,
      node: { serving: hosts[via]!.member },
      admission: ADMIT_ALL as unknown as Admission,
      budget: new ByteBudget(),
      meters: new Map(meters),
      clock: time,
      timers: time,
      log: { error() {}, debug() {} },
      requestTimeoutMs: 7000,
      requestBytesMax: () => 1_572_864,
      electionMs: 1000,
      progressMs: 600_000,
      hasOwnHttp2: true,
    })
  }
}

function describe(
  { kind }: wire.BatchCall,
  { response, status, sendAlone }: wire.CallResult,
): string {
  if (sendAlone) return 'alone'
  if (status !== undefined)
    return /"reason":"(\w+)"/.exec(status.details)?.[1] ?? status.message.split(': ').at(-1)!
  if (kind === KIND.RANGE) return valuesOf(kv.decodeRangeResponse(response))
  if (kind === KIND.DELETE_RANGE) return `deleted ${kv.decodeDeleteRangeResponse(response).deleted}`
  if (kind === KIND.TXN)
    return valuesOf(
      kv.decodeTxnResponse(response).responses[0]!.response!.value as kv.RangeResponse,
    )
  if (kind !== KIND.INCREMENT) return `@${kv.decodePutResponse(response).header!.revision}`
  const { value, header } = keys.decodeIncrementResponse(response)
  return `${value}@${header!.revision}`
}

function valuesOf({ kvs }: kv.RangeResponse): string {
  const values = Buffer.concat(kvs.map(({ value }) => value))
  return values.length > 20 ? `${values.length} bytes` : `"${values.toString()}"`
}
