// The TTLs, deadlines and disposable classes of puts. etcd's messages have no field for them, so they
// travel beside a request, as a list with one element for each put (member/proto/keys.proto).

import type { PutRequest, TxnOp, TxnRequest } from '../mvcc/store.ts'
import type { PutExpiry } from '../../wire/keys.gen.ts'
import { malformed } from '../../wire/reader.ts'
import { someWrite } from './key-rules.ts'
import { expires, type PutBody, type RequestBody, somePut, type TxnBody } from './operations.ts'

/** This is about 285 years, as for etcd's leases. */
const TTL_MS_MAX = 9_000_000_000_000
/** This is the end of the year 9999. */
const DEADLINE_MS_MAX = 253_402_300_799_999

const NONE: readonly PutExpiry[] = []

/** Returns an empty list if no put of the request expires. */
export function expiriesOf(body: RequestBody): readonly PutExpiry[] {
  if (body.type === 'put') return expires(body) ? [expiryOf(body)] : NONE
  return body.type === 'txn' && somePut(body, expires) ? putsOf(body).map(expiryOf) : NONE
}

/** Throws WIRE_MALFORMED unless the list is empty or has one element for each put. */
export function withExpiries<Body extends RequestBody>(
  body: Body,
  expiries: readonly PutExpiry[],
): Body {
  if (expiries.length === 0) return body
  let count = 0
  const result = mapPuts(body, (put) => withExpiry(put, expiries[count++] ?? put))
  if (count !== expiries.length) malformed('the numbers of puts and expiries differ', { count })
  return result
}

/** Returns the request with the deadlines that its TTLs give at `timeMs`. */
export function withDeadlines<Body extends RequestBody>(body: Body, timeMs: number): Body {
  if (body.type === 'put') return putWithDeadline(body, timeMs) as Body
  return mapPuts(body, (put) => {
    const { ttlMs = 0, disposable = 0 } = put
    return ttlMs === 0 ? put : withExpiry(put, { ttlMs, deadlineMs: timeMs + ttlMs, disposable })
  })
}

/** This is the most frequent write, so it avoids the spreads of `mapPuts`. */
function putWithDeadline(put: PutBody, timeMs: number): PutBody {
  const { type, key, value, ttlMs = 0, disposable = 0 } = put
  if (ttlMs === 0) return put
  const { lease = '', prevKv = false, ignoreValue = false, ignoreLease = false } = put
  const deadlineMs = timeMs + ttlMs
  return {
    type,
    key,
    value,
    lease,
    prevKv,
    ignoreValue,
    ignoreLease,
    ttlMs,
    deadlineMs,
    disposable,
  }
}

/** The fields are listed, because a spread would cost more than decoding the put. */
function withExpiry(put: PutRequest, expiry: Partial<PutExpiry>): PutRequest {
  const { key, value, lease = '', prevKv = false, ignoreValue = false, ignoreLease = false } = put
  const { ttlMs = 0, deadlineMs = 0, disposable = 0 } = expiry
  return { key, value, lease, prevKv, ignoreValue, ignoreLease, ttlMs, deadlineMs, disposable }
}

/** Returns true if a TTL or deadline of the request is out of range, or if a put has both. */
export function hasInvalidTtl(body: RequestBody): boolean {
  return someWrite(body, isInvalid)
}

function isInvalid({ ttlMs = 0, deadlineMs = 0 }: Partial<PutExpiry>): boolean {
  return ttlMs > TTL_MS_MAX || deadlineMs > DEADLINE_MS_MAX || (ttlMs !== 0 && deadlineMs !== 0)
}

function expiryOf({ ttlMs = 0, deadlineMs = 0, disposable = 0 }: PutRequest): PutExpiry {
  return { ttlMs, deadlineMs, disposable }
}

function putsOf({ success, failure }: TxnRequest, puts: PutRequest[] = []): PutRequest[] {
  for (const op of [...success, ...failure]) {
    if (op.type === 'put') puts.push(op.put)
    else if (op.type === 'txn') putsOf(op.txn, puts)
  }
  return puts
}

type PutMapper = (put: PutRequest) => PutRequest

function mapPuts<Body extends RequestBody>(body: Body, map: PutMapper): Body {
  if (body.type === 'put') return { ...body, ...map(body satisfies PutBody) }
  if (body.type !== 'txn') return body
  const { compares, success, failure } = mapTxn(body, map)
  return { type: 'txn', compares, success, failure } satisfies TxnBody as Body
}

function mapTxn({ compares, success, failure }: TxnRequest, map: PutMapper): TxnRequest {
  const mapOp = (op: TxnOp): TxnOp => {
    if (op.type === 'put') return { type: 'put', put: map(op.put) }
    return op.type === 'txn' ? { type: 'txn', txn: mapTxn(op.txn, map) } : op
  }
  return { compares, success: success.map(mapOp), failure: failure.map(mapOp) }
}
