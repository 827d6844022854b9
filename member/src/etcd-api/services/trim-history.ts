// The method with which a state machine lets the cluster drop its old history. It needs only
// permission to write the machine's prefix. A program also learns from it whether a new machine may
// start in format 2: the call is refused while members of version 0.2.0, and their programs, may
// still come back.

import { Buffer } from 'node:buffer'
import { invariant } from '../../../../lib/assert.ts'
import { TRIM_LEVEL } from '../../apply/request.ts'
import { status } from '../../grpc/status.ts'
import type { ServingMember } from '../../node/facade.ts'
import { decodeTrimHistoryRequest, type TrimHistoryRequest } from '../../wire/machines.gen.ts'
import { unary } from '../unary.ts'

/** The newest changes stay for programs that lag: this part of the free quota, up to a maximum. */
const KEPT_PART = 1 / 4
const KEPT_BYTES_MAX = 64 * 1024 * 1024
/** A store that has used this part of its quota keeps no history of machines. */
const NEARLY_FULL = 7 / 8

const BAD_NAME = status(
  'invalidArgument',
  'the name of a machine takes text that is not empty, without a slash',
)
const NEEDS_LEVEL = status(
  'failedPrecondition',
  'etcdserver: not capable: trimming the history of a machine needs feature level 2: upgrade every member, then run `raftbase finalize`',
)

export const trimHistory = unary<TrimHistoryRequest>({
  decode: decodeTrimHistoryRequest,
  begin(call, member) {
    const { name } = call.request
    const { level, isNew, store } = member.stateMachine
    if (!/^[^/]+$/.test(name)) call.end(BAD_NAME)
    else if (level >= TRIM_LEVEL) {
      const revision = store.revisionBefore(keptBytes(member))
      call.write({ type: 'trimHistory', prefix: Buffer.from(`machine/${name}/`), revision })
    } else if (isNew) {
      // A new cluster raises its level by itself, as soon as its last member has started.
      call.respond(call.newResponse(store.revision))
    } else call.end(NEEDS_LEVEL)
  },
  applied(call, _member, outcome) {
    invariant(outcome.type === 'trimHistory', 'a trim was answered as something else')
    call.respond(call.newResponse(outcome.revision))
  },
})

function keptBytes(member: ServingMember): number {
  const { quotaBytes = Infinity, quotaUsedBytes } = member.status()
  if (quotaUsedBytes >= NEARLY_FULL * quotaBytes) return 0
  return Math.min(KEPT_BYTES_MAX, KEPT_PART * (quotaBytes - member.stateMachine.store.liveBytes))
}
