// Generates valid and invalid replicated requests from a seed: empty keys, unknown sorts, revisions
// in the past, in the future and beyond 2^53, contradictory transactions, unknown members, and
// bytes that are not a request.

import type { Prng } from '../../../../lib/prng.ts'
import type { RequestBody } from '../../../../member/src/store/apply/request.ts'
import { encodeRequest, FEATURE_LEVEL } from '../../../../member/src/store/apply/request.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'
import type {
  Compare,
  DeleteRequest,
  PutRequest,
  RangeQuery,
  TxnOp,
  TxnRequest,
} from '../../../../member/src/store/mvcc/store.ts'

export const MEMBER_IDS = ['1', 'a', 'f'].map((digit) => digit.padStart(16, '0') as MemberId)
export const ORIGIN = '8f3c6a5be2d10977'
/** The last lease is never granted. */
const LEASES = ['00000000000000ab', 'ffffffffffffffff', '0000000000000001']

function pick<T>(prng: Prng, values: readonly T[]): T {
  return values[prng.next(values.length)]!
}

function randomKey(prng: Prng): Uint8Array {
  if (prng.next(30) === 0) return new Uint8Array(0)
  return Buffer.from(`k${prng.next(12)}`)
}

function randomEnd(prng: Prng): { rangeEnd?: Uint8Array } {
  if (prng.next(2) === 0) return {}
  return {
    rangeEnd: pick(prng, [new Uint8Array(0), new Uint8Array(1), Buffer.from(`k${prng.next(12)}`)]),
  }
}

function randomRevision(prng: Prng, revision: number): number {
  const near = revision - prng.next(30)
  return pick(prng, [
    0,
    -1,
    near,
    near,
    near,
    revision,
    revision + 1,
    Number.MAX_SAFE_INTEGER,
    Number.MIN_SAFE_INTEGER,
  ])
}

function randomPut(prng: Prng): PutRequest {
  const ignoreValue = prng.next(8) === 0
  const ignoreLease = prng.next(8) === 0
  return {
    key: randomKey(prng),
    value: ignoreValue && prng.next(4) > 0 ? new Uint8Array(0) : Buffer.from(`v${prng.next(99)}`),
    lease: ignoreLease ? '' : pick(prng, ['', '', ...LEASES]),
    prevKv: prng.next(2) === 0,
    ignoreValue,
    ignoreLease,
  }
}

function randomDelete(prng: Prng): DeleteRequest {
  return { key: randomKey(prng), ...randomEnd(prng), prevKv: prng.next(2) === 0 }
}

function randomRange(prng: Prng, revision: number): RangeQuery {
  return {
    key: randomKey(prng),
    ...randomEnd(prng),
    limit: prng.next(4),
    revision: randomRevision(prng, revision),
    sortOrder: pick(prng, ['none', 'ascend', 'descend', 'unknown']),
    sortTarget: pick(prng, ['key', 'version', 'create', 'mod', 'value', 'unknown']),
    keysOnly: prng.next(4) === 0,
    countOnly: prng.next(4) === 0,
    minModRevision: prng.next(3) === 0 ? randomRevision(prng, revision) : 0,
  }
}

function randomCompare(prng: Prng, revision: number): Compare {
  const guard = {
    key: randomKey(prng),
    ...randomEnd(prng),
    result: pick(prng, ['equal', 'greater', 'less', 'notEqual'] as const),
  }
  switch (prng.next(4)) {
    case 0:
      return { ...guard, target: 'value', value: Buffer.from(`v${prng.next(99)}`) }
    case 1:
      return { ...guard, target: 'lease', lease: pick(prng, ['', '00000000000000ab']) }
    case 2:
      // A missing operand counts as zero.
      return { ...guard, target: pick(prng, ['version', 'create', 'mod'] as const) }
    default:
      return { ...guard, target: 'mod', number: randomRevision(prng, revision) }
  }
}

function randomTxn(prng: Prng, revision: number, depth = 0): TxnRequest {
  const ops = () => Array.from({ length: prng.next(4) }, () => randomOp(prng, revision, depth))
  const compares = Array.from({ length: prng.next(3) }, () => randomCompare(prng, revision))
  return { compares, success: ops(), failure: ops() }
}

function randomOp(prng: Prng, revision: number, depth: number): TxnOp {
  switch (prng.next(depth < 2 ? 9 : 7)) {
    case 0:
    case 1:
    case 2:
      return { type: 'put', put: randomPut(prng) }
    case 3:
      return { type: 'delete', delete: randomDelete(prng) }
    case 4:
    case 5:
      return { type: 'range', range: randomRange(prng, revision) }
    case 6:
      return prng.next(6) === 0 ? { type: 'none' } : { type: 'put', put: randomPut(prng) }
    default:
      return { type: 'txn', txn: randomTxn(prng, revision, depth + 1) }
  }
}

/** Revisions in the request are chosen around `revision`, which is roughly the store's. */
export function randomBody(prng: Prng, revision: number): RequestBody {
  switch (prng.next(17)) {
    case 0:
    case 1:
    case 2:
      return { type: 'deleteRange', ...randomDelete(prng) }
    case 3:
    case 4:
    case 5:
    case 6:
      return { type: 'txn', ...randomTxn(prng, revision) }
    case 7:
      return { type: 'compaction', revision: randomRevision(prng, revision) }
    case 8: {
      const id = prng.next(4) === 0 ? ('00000000000000ee' as MemberId) : pick(prng, MEMBER_IDS)
      const urls = Array.from({ length: prng.next(3) }, (_, i) => `http://n:${i}`)
      const version = `0.1.${prng.next(9)}`
      return {
        type: 'memberAttributes',
        id,
        name: 'n',
        peerUrls: urls,
        clientUrls: urls,
        apiUrls: [],
        version,
        level: 1,
      }
    }
    case 9:
      return {
        type: 'finalize',
        level: prng.next(3),
        epoch: prng.next(2) === 0 ? undefined : prng.next(50),
      }
    case 10:
    case 11:
      return { type: 'leaseGrant', id: LEASES[prng.next(2)]!, ttlSeconds: 2 + prng.next(100) }
    case 12:
      return { type: 'leaseRevoke', id: pick(prng, LEASES) }
    default:
      return { type: 'put', ...randomPut(prng) }
  }
}

/** Returns a TTL or a deadline that is short, past, far away or invalid, or neither of them. */
function randomExpiry(prng: Prng): Pick<PutRequest, 'ttlMs' | 'deadlineMs'> {
  const ttlMs = 1 + prng.next(1000)
  if (prng.next(3) > 0) return prng.next(4) === 0 ? {} : { ttlMs }
  const rare = [{ deadlineMs: ttlMs }, { deadlineMs: 2 ** 47 }, { ttlMs, deadlineMs: 1 }]
  return pick(prng, [...rare, { ttlMs: Number.MAX_SAFE_INTEGER }])
}

function withRandomExpiries(prng: Prng, txn: TxnRequest): TxnRequest {
  const timed = (op: TxnOp): TxnOp => {
    if (op.type === 'put') return { ...op, put: { ...op.put, ...randomExpiry(prng) } }
    return op.type === 'txn' ? { ...op, txn: withRandomExpiries(prng, op.txn) } : op
  }
  return { ...txn, success: txn.success.map(timed), failure: txn.failure.map(timed) }
}

/**
 * Acts as `randomBody`, and adds deadlines and counters. It is separate because the simulator's
 * recorded seeds depend on what `randomBody` draws.
 */
export function randomTimedBody(prng: Prng, revision: number): RequestBody {
  const kind = prng.next(10)
  if (kind === 0) return { type: 'expire' }
  if (kind < 4) {
    const fence = { key: randomKey(prng), createRevision: Math.max(0, revision - prng.next(9)) }
    const { ttlMs = 0 } = randomExpiry(prng)
    const target = { key: randomKey(prng), ttlMs, fence: prng.next(6) === 0 ? fence : undefined }
    const by = pick(prng, [1, 1, -3, 0, Number.MAX_SAFE_INTEGER])
    return kind === 1 ? { type: 'touch', ...target } : { type: 'increment', ...target, by }
  }
  const body = randomBody(prng, revision)
  if (body.type === 'put') return { ...body, ...randomExpiry(prng) }
  if (body.type === 'txn') return { ...body, ...withRandomExpiries(prng, body) }
  if (body.type === 'memberAttributes') return { ...body, level: FEATURE_LEVEL }
  return body.type === 'finalize' ? { ...body, level: prng.next(FEATURE_LEVEL + 1) } : body
}

/** The data of one entry. Its time is sometimes missing, and sometimes steps back. */
export function randomEntryData(prng: Prng, revision: number, sequence: number): Uint8Array {
  const kind = prng.next(40)
  if (kind === 0) return new Uint8Array(0)
  const quotaBytes = prng.next(6) === 0 ? 1000 + prng.next(2000) : Number.POSITIVE_INFINITY
  const body = randomTimedBody(prng, revision)
  // The classes go from durable to one that does not exist.
  const hasClass = (body.type === 'put' || body.type === 'increment') && kind > 30
  const request = hasClass ? { ...body, disposable: kind % 5 } : body
  const timeMs = prng.next(3) === 0 ? 0 : 20 * sequence + prng.next(100)
  const data = encodeRequest({ origin: ORIGIN, sequence, quotaBytes, request, timeMs }).slice()
  if (kind === 1) return data.subarray(0, prng.next(data.length))
  if (kind === 2) data[prng.next(data.length)]! ^= 1 << prng.next(8)
  return data
}
