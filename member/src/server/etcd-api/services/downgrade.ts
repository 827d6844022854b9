// etcd's Downgrade method. It validates a target version by etcd's rule, for tools that check one.
// A downgrade cannot be enabled: a rollback to an earlier raftbase needs no call, and is possible
// until the upgrade is finalized.

import { ETCD_VERSION } from '../../../config/etcd-version.ts'
import {
  DowngradeRequestDowngradeAction as Action,
  decodeDowngradeRequest,
  type DowngradeRequest,
  writeDowngradeResponse,
} from '../../../wire/maintenance.gen.ts'
import { type Status, status } from '../../../net/grpc/status.ts'
import { unary } from '../unary.ts'

const [MAJOR, MINOR] = ETCD_VERSION.split('.').map(Number) as [number, number]

const WRONG_FORMAT = status('invalidArgument', 'etcdserver: wrong downgrade target version format')
const INVALID_TARGET = status('invalidArgument', 'etcdserver: invalid downgrade target version')
const UNKNOWN_ACTION = status('unknown', 'etcdserver: unknown method')
const NOT_ENABLED = status(
  'failedPrecondition',
  'etcdserver: not capable: no etcd reads the data of raftbase; an earlier raftbase starts with it until "raftbase finalize"',
)

export const downgrade = unary<DowngradeRequest>({
  decode: decodeDowngradeRequest,
  begin: (call) => call.read(),
  confirmed(call, member) {
    const refusal = refusalOf(call.request)
    if (refusal !== undefined) {
      call.end(refusal)
      return
    }
    const w = call.newResponse(member.stateMachine.store.revision)
    writeDowngradeResponse(w, { header: undefined, version: `${MAJOR}.${MINOR}` })
    call.respond(w)
  },
})

function refusalOf({ action, version }: DowngradeRequest): Status | undefined {
  if (action === Action.CANCEL) return undefined
  if (action !== Action.VALIDATE && action !== Action.ENABLE) return UNKNOWN_ACTION
  const target = /^(\d+)\.(\d+)(?:\.\d+)?$/.exec(version)
  if (target === null) return WRONG_FORMAT
  if (Number(target[1]) !== MAJOR || Number(target[2]) !== MINOR - 1) return INVALID_TARGET
  return action === Action.ENABLE ? NOT_ENABLED : undefined
}
