// Makes the leader of every third term renew leases as 0.4.0 does, which writes no checkpoints and
// withdraws none. It uses a checker's hook to learn of elections, and checks nothing itself.

import { encodeRequest, requestIn } from '../../../member/src/store/apply/request.ts'
import type { Checker } from '../../../member/src/simulator/checkers/checker.ts'

export function olderLeaders(): Checker {
  const patched = new WeakSet<object>()
  return {
    name: 'older leaders',
    onLog({ member }, fields, message) {
      if (message !== 'role changed' || fields['to'] !== 'leader') return
      if (member === undefined || patched.has(member)) return
      patched.add(member)
      const propose = member.driver.proposeHere.bind(member.driver)
      member.driver.proposeHere = (data) => {
        const decoded = requestIn(data)
        if (member.term % 3 !== 0 || decoded?.request?.type !== 'leaseRevoke') return propose(data)
        return propose(
          encodeRequest({ ...decoded, request: { ...decoded.request, checkpoints: [] } }),
        )
      }
    },
  }
}
