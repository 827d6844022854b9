// Mutants of key deadlines, counters and eviction.

import type { Mutant } from './mutant.ts'

const DEADLINES = 'member/src/store/apply/deadlines.ts'
const COMMON = { caughtBy: ['deadlines'], seedsMax: 5, with: { leases: true, deadlines: true } }

const EVICTING = { ...COMMON, with: { ...COMMON.with, evicts: true } }

export const DEADLINE_MUTANTS: readonly Mutant[] = [
  {
    name: 'expires-early',
    what: 'an expiry also deletes the keys that are nearly due',
    file: DEADLINES,
    from: 'store.expire(timeMs, EXPIRY_BATCH)',
    to: 'store.expire(timeMs + 100, EXPIRY_BATCH)',
    ...COMMON,
  },
  {
    name: 'expires-late',
    what: 'the leader looks for due keys only once a minute',
    file: 'member/src/store/node/time/expirer.ts',
    from: 'timers.after(delayMs, ',
    to: 'timers.after(60_000, ',
    ...COMMON,
  },
  {
    name: 'deadline-not-in-snapshot',
    what: 'a snapshot leaves out the deadlines',
    file: 'member/src/store/mvcc/restore.ts',
    from: 'hasDeadline ? this.#long(data - 2) : 0',
    to: '0',
    ...COMMON,
  },
  {
    name: 'touch-revives',
    what: 'a touch or an increment keeps a key that is past its deadline',
    file: DEADLINES,
    from: '(found?.deadlineMs ?? Infinity) <= timeMs ? undefined : found',
    to: 'found',
    ...COMMON,
  },
  {
    name: 'increment-extends',
    what: 'every increment gives its counter a new deadline',
    file: DEADLINES,
    from: 'found?.deadlineMs ?? firstDeadlineMs',
    to: 'firstDeadlineMs',
    ...COMMON,
  },
  {
    name: 'increment-twice',
    what: 'an increment whose outcome is unknown is proposed again',
    file: 'member/src/store/node/requests/keys.ts',
    from: 'return this.#member().requests.propose(body, options, incrementResult)',
    to: `const send = () => this.#member().requests.propose(body, options, incrementResult)
    return send().catch((error) => (error.code === 'OUTCOME_UNKNOWN' ? send() : Promise.reject(error)))`,
    ...COMMON,
    seedsMax: 20,
  },
  {
    name: 'evicts-late',
    what: 'the limit of a disposable class ignores the durable keys',
    file: 'member/src/store/apply/disposable.ts',
    from: 'Math.max(0, quotaBytes - durableBytes)',
    to: 'quotaBytes',
    ...EVICTING,
  },
  {
    name: 'class-not-in-snapshot',
    what: 'a snapshot makes disposable keys durable',
    file: 'member/src/store/mvcc/restore.ts',
    from: 'flags >>> DISPOSABLE_SHIFT',
    to: '0',
    ...EVICTING,
  },
]
