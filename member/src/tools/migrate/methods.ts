// The methods that a migration calls beyond those of client/methods.ts.

import type { Method } from '../../client/methods.ts'
import * as kv from '../../wire/kv.gen.ts'
import * as lease from '../../wire/lease.gen.ts'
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
