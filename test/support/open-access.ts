// The Access of a member whose cluster has no users, for tests that assemble a member from parts.

import { AuthStore } from '../../member/src/store/auth/auth-store.ts'
import { Store } from '../../member/src/store/mvcc/store.ts'
import { Access } from '../../member/src/store/node/auth/access.ts'
import { ManualTimers } from './manual-timers.ts'

export function openAccess(store = new Store()): Access {
  const state = { auth: new AuthStore(), store, level: 0, appliedIndex: 0 }
  return new Access({
    stateMachine: () => state,
    requests: { confirm: refuse, propose: refuse },
    hasLeader: () => false,
    clock: new ManualTimers(),
    start: { index: 0, term: 0 },
  })
}

function refuse(): Promise<never> {
  return Promise.reject(new Error('this member has no log'))
}
