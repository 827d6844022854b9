// A member that restores a snapshot at any point of a history with every kind of request continues
// like one that applied the whole log (guarantee 9).

import { expect, test } from 'vitest'
import { encodeRequest, type RequestBody } from '../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../member/src/store/apply/state-restorer.ts'
import type { AuthChange, Principal } from '../../../../member/src/store/auth/auth-store.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const ID = '0000000000000001' as MemberId
const URLS = { peerUrls: [], clientUrls: [], apiUrls: [] }
const MEMBER = { id: ID, name: 'n1', version: '0.2.0', level: 1, ...URLS }
const NO_OTHERS = { votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false }
const CLUSTER = { members: [MEMBER], confState: { voters: [ID], ...NO_OTHERS } }
const LEASE = '00000000000000aa'
const PUT = { type: 'put', key: Buffer.from('k'), value: Buffer.from('v') } as const
const OTHER_PUT = { ...PUT, key: Buffer.from('other') }
const PERMISSION = { type: 'write', key: PUT.key, rangeEnd: new Uint8Array(0) } as const
const PASSWORD = { passwordHash: Buffer.from('hash'), hasNoPassword: false }
const ROOT: Principal = { user: 'root', revision: 0 }

/** A request, its expected outcome, and its caller if that is not root. */
type Step = readonly [RequestBody, string, Principal?]

function auth(change: AuthChange): Step {
  return [{ type: 'auth', change }, 'auth']
}

function alarm(action: 'raise' | 'end', name: 'NOSPACE' | 'CORRUPT'): Step {
  return [{ type: 'alarm', action, memberId: ID, alarm: name }, 'alarm']
}

/** Returns the user `app`, logged in at this auth revision. */
function app(revision: number): Principal {
  return { user: 'app', revision }
}

const HISTORY: readonly Step[] = [
  [{ type: 'leaseGrant', id: LEASE, ttlSeconds: 5 }, 'unsupported'],
  [{ type: 'memberAttributes', ...MEMBER, clientUrls: ['http://n1:2379'] }, 'memberAttributes'],
  [{ type: 'finalize', level: 1, epoch: undefined }, 'finalize'],
  [{ type: 'leaseGrant', id: LEASE, ttlSeconds: 5 }, 'leaseGrant'],
  [{ ...OTHER_PUT, lease: LEASE }, 'put'],
  [{ type: 'raiseRevision', revision: 50 }, 'raiseRevision'],
  [{ type: 'compaction', revision: 40 }, 'compaction'],
  [{ type: 'compaction', revision: 40 }, 'compacted'],
  alarm('raise', 'NOSPACE'),
  [PUT, 'spaceAlarm'],
  alarm('end', 'NOSPACE'),
  alarm('raise', 'CORRUPT'),
  [PUT, 'corrupt'],
  alarm('end', 'CORRUPT'),
  auth({ action: 'addUser', user: 'root', ...PASSWORD }),
  auth({ action: 'grantRole', user: 'root', role: 'root' }),
  auth({ action: 'addUser', user: 'app', ...PASSWORD }),
  auth({ action: 'addRole', role: 'app' }),
  auth({ action: 'grantRole', user: 'app', role: 'app' }),
  auth({ action: 'grantPermission', role: 'app', permission: PERMISSION }),
  auth({ action: 'enable' }),
  [PUT, 'put', app(7)],
  [OTHER_PUT, 'permissionDenied', app(7)],
  [{ type: 'leaseRevoke', id: LEASE }, 'permissionDenied', app(7)],
  auth({ action: 'disable' }),
  auth({ action: 'enable' }),
  [PUT, 'oldRevision', app(7)],
  [{ type: 'login', digest: new Uint8Array(32), ttlSeconds: 1 }, 'login', app(8)],
  auth({ action: 'changePassword', user: 'app', ...PASSWORD }),
  [PUT, 'oldRevision', app(8)],
  [{ type: 'deleteRange', key: PUT.key }, 'deleteRange', app(9)],
  [{ type: 'leaseRevoke', id: LEASE }, 'leaseRevoke'],
  [
    {
      type: 'txn',
      compares: [],
      success: [{ type: 'put', put: { ...PUT, lease: LEASE } }],
      failure: [],
    },
    'leaseNotFound',
  ],
]

function apply(machine: StateMachine, [request, , caller = ROOT]: Step): string {
  const data = encodeRequest({ origin: ID, sequence: 1, caller, request })
  const { outcome } = machine.applyNormal(machine.appliedIndex + 1, 1, data)!
  return outcome.type === 'refused' ? outcome.reason : outcome.type
}

function restoredFrom(machine: StateMachine): StateMachine {
  const snapshot = machine.capture()
  const restorer = new StateMachineRestorer()
  for (const chunk of snapshot.chunks()) restorer.addChunk(chunk)
  snapshot.release()
  return restorer.finish()
}

test('a state that is restored before each entry has the same results and hashes as one that never is', () => {
  const whole = new StateMachine(CLUSTER)
  let restored = new StateMachine(CLUSTER)
  for (const [position, step] of HISTORY.entries()) {
    restored = restoredFrom(restored)
    const [, ending] = step
    expect([position, apply(whole, step), apply(restored, step)]).toEqual([
      position,
      ending,
      ending,
    ])
    expect([position, restored.hash(), restored.quotaUsedBytes]).toEqual([
      position,
      whole.hash(),
      whole.quotaUsedBytes,
    ])
  }
})
