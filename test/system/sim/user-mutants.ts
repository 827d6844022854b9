// Mutants of users and their permissions.

import type { Mutant } from './mutant.ts'

const WITH_USERS = { leases: true, hasUsers: true }

export const USER_MUTANTS: readonly Mutant[] = [
  {
    name: 'write-not-judged-when-applied',
    what: 'a put needs only a known user, and no permission',
    file: 'member/src/store/apply/operations.ts',
    from: "return { type: 'txn', txn: { compares: [], success: [op], failure: [] } }",
    to: "return op.type === 'put' ? USER : { type: 'txn', txn: { compares: [], success: [op], failure: [] } }",
    caughtBy: ['users'],
    seedsMax: 10,
    with: WITH_USERS,
  },
  {
    name: 'watcher-keeps-lost-right',
    what: 'a watcher continues after its user has lost the permission',
    file: 'member/src/server/etcd-api/services/watch.ts',
    from: 'if (refusal !== undefined) this.#cancel(id, refusal)',
    to: '',
    caughtBy: ['users'],
    seedsMax: 10,
    with: WITH_USERS,
  },
  {
    name: 'users-not-in-snapshot',
    what: 'a state from a snapshot has no users',
    file: 'member/src/store/apply/state-machine.ts',
    from: 'new AuthStore(restored?.auth)',
    to: 'new AuthStore()',
    caughtBy: ['state-machine safety', 'users', 'chronicle'],
    seedsMax: 20,
    with: WITH_USERS,
  },
]
