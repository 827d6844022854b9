// A method that etcd lacks: it raises the store's revision without changing a key. `raftbase
// migrate` uses it so that revisions continue above those of the source cluster.

import { invariant } from '../../../../../lib/assert.ts'
import { RAISE_LEVEL, RAISED_REVISION_MAX } from '../../../store/apply/request.ts'
import {
  decodeRaiseRevisionRequest,
  type RaiseRevisionRequest,
} from '../../../wire/migration.gen.ts'
import { status } from '../../../net/grpc/status.ts'
import { unary } from '../unary.ts'

const TOO_HIGH = status(
  'outOfRange',
  `the revision can be raised to ${RAISED_REVISION_MAX} at most`,
)
const NEEDS_LEVEL = status(
  'failedPrecondition',
  'etcdserver: not capable: raising the revision needs version 0.2 on every member, and `raftbase finalize` after that',
)

export const raiseRevision = unary<RaiseRevisionRequest>({
  decode: decodeRaiseRevisionRequest,
  begin(call, member) {
    const revision = Number(call.request.revision)
    if (revision > RAISED_REVISION_MAX) call.end(TOO_HIGH)
    else {
      member.firstLevel.wait(() => {
        if (member.stateMachine.level < RAISE_LEVEL) call.end(NEEDS_LEVEL)
        else call.write({ type: 'raiseRevision', revision })
      })
    }
  },
  applied(call, _member, outcome) {
    invariant(outcome.type === 'raiseRevision', 'a raise was answered as something else')
    call.respond(call.newResponse(outcome.revision))
  },
})
