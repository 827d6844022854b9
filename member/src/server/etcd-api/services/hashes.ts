// The hash methods of etcd's Maintenance service. Members that return different hashes for one
// revision hold different data.

import { toSafe } from '../../../store/apply/request.ts'
import type { HashResult } from '../../../store/mvcc/store.ts'
import type { ServingMember } from '../../../store/node/facade.ts'
import {
  decodeHashKVRequest,
  decodeHashRequest,
  type HashKVRequest,
  type HashRequest,
  writeHashKVResponse,
  writeHashResponse,
} from '../../../wire/maintenance.gen.ts'
import type { Writer } from '../../../wire/writer.ts'
import { NOT_FOR_LEARNERS } from '../error-map.ts'
import { type UnaryCall, unary } from '../unary.ts'

const LATEST = 0

export const hashKv = unary<HashKVRequest>({
  decode: decodeHashKVRequest,
  begin(call, member) {
    const revision = Math.max(LATEST, toSafe(call.request.revision))
    void respondWithHash(call, { member, revision }, (w, { hash, compactRevision, hashRevision }) =>
      writeHashKVResponse(w, { header: undefined, hash, compactRevision, hashRevision }),
    )
  },
})

/** etcd hashes its database file. raftbase has no such file, so it hashes the key space. */
export const hash = unary<HashRequest>({
  decode: decodeHashRequest,
  begin(call, member) {
    void respondWithHash(call, { member, revision: LATEST }, (w, found) =>
      writeHashResponse(w, { header: undefined, hash: found.hash }),
    )
  },
})

async function respondWithHash<Request>(
  call: UnaryCall<Request>,
  { member, revision }: { readonly member: ServingMember; readonly revision: number },
  write: (w: Writer, found: HashResult) => void,
): Promise<void> {
  if (member.isLearner) {
    call.end(NOT_FOR_LEARNERS)
    return
  }
  try {
    const found = await member.exporter.hash(revision, call)
    if (found.ok) {
      const w = call.newResponse(found.revision)
      write(w, found)
      call.respond(w)
    } else call.reject(found.reason)
  } catch (error) {
    call.failed(error)
  }
}
