// Mutants of how long leases last, and of the keys attached to them.

import type { Mutant } from './mutant.ts'

const LEASES = 'member/src/store/node/requests/leases.ts'

export const LEASE_MUTANTS: readonly Mutant[] = [
  {
    name: 'checkpoint-not-withdrawn',
    what: 'a renewal is acknowledged while its lease has a checkpoint',
    file: LEASES,
    from: 'lessor.checkpointOf(lease) !== undefined',
    to: 'false',
    caughtBy: ['lease times'],
    seedsMax: 60,
    with: { leases: true },
  },
  {
    name: 'checkpoint-of-any-term',
    what: 'a checkpoint outlasts the term of a leader of an older version',
    file: 'member/src/store/lease/checkpoints.ts',
    from: 'this.#inherited = this.#current',
    to: 'this.#inherited = new Map([...this.#inherited, ...this.#current])',
    caughtBy: ['lease times'],
    seedsMax: 60,
    with: { leases: true },
  },
  {
    name: 'lease-not-extended',
    what: 'a new leader gives leases no more time than they were granted for',
    file: LEASES,
    from: 'graceMs: this.#electionMs',
    to: 'graceMs: 0',
    caughtBy: ['lease times'],
    seedsMax: 20,
    with: { leases: true },
  },
  {
    name: 'lease-of-old-times',
    what: 'a re-elected leader reuses the lease deadlines of its earlier term',
    file: LEASES,
    from: 'this.#lessor = undefined\n      return undefined',
    to: 'return undefined',
    also: [
      {
        file: LEASES,
        from: 'this.#lessor === undefined || this.#lessorTerm !== term',
        to: 'this.#lessor === undefined',
      },
    ],
    caughtBy: ['lease times'],
    seedsMax: 20,
    with: { leases: true },
  },
  {
    name: 'revoke-of-the-deposed',
    what: 'a deposed leader has its successor revoke the leases that expired locally',
    file: LEASES,
    from: 'await confirmed\n      if (this.#currentLessor() === lessor)\n        ended',
    to: 'void confirmed.catch(() => undefined)\n      ended',
    also: [
      {
        file: LEASES,
        from: /proposals\.addOnce\(\n[\s\S]*?\n {8}\},\n {6}\)/,
        to: `{
        answer: proposals.add({
          data: encodeRequest({ origin, sequence: proposals.nextSequence(), request: { type: 'leaseRevoke', id } }),
          timeoutMs: settings.publishTimeoutMs,
          read: () => id,
        }),
      }
      driver.wake()`,
      },
    ],
    caughtBy: ['lease times'],
    seedsMax: 60,
    with: { leases: true },
  },
  {
    name: 'renewed-for-ever',
    what: 'a renewed lease is never checked again',
    file: 'member/src/store/lease/lessor.ts',
    from: 'else this.#putIn(lease)',
    to: '',
    caughtBy: ['lease times'],
    seedsMax: 5,
    with: { leases: true },
  },
  {
    name: 'lease-not-in-snapshot',
    what: 'a state from a snapshot lacks its first lease',
    file: 'member/src/store/apply/state-machine.ts',
    from: 'new Map(restored?.leases.map(',
    to: 'new Map(restored?.leases.slice(1).map(',
    caughtBy: ['state-machine safety', 'lease times', 'leased keys'],
    seedsMax: 10,
    with: { leases: true },
  },
  {
    name: 'key-outlives-lease',
    what: 'one of the keys attached to a lease remains when the lease ends',
    file: 'member/src/store/mvcc/store.ts',
    from: 'for (const key of keys) {',
    to: 'for (const key of [...keys].slice(1)) {',
    caughtBy: ['leased keys'],
    seedsMax: 5,
    with: { leases: true },
  },
]
