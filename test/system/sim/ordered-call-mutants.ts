// Mutants of the library and of the members, which the programs of ordered-calls.ts have to catch.

import type { Mutant } from './mutant.ts'

const QUEUE = 'member/src/client/call-queue.ts'
const SESSION = 'member/src/client/client-session.ts'
const SESSIONS = 'member/src/store/apply/client-sessions.ts'
/** A write that is applied twice often shows first as a result that is out of order. */
const COMMON = { caughtBy: ['order', 'once', 'mirror'], seedsMax: 12, isOrderedCalls: true }

export const ORDERED_CALL_MUTANTS: readonly Mutant[] = [
  {
    ...COMMON,
    name: 'call-overtakes',
    what: 'a call does not wait for earlier calls on its key',
    file: QUEUE,
    from: 'if (!isBlocked(call)) this.#start(call)',
    to: 'this.#order.remove(call.place); call.place = this.#order.add(call, {}); this.#start(call)',
  },
  {
    ...COMMON,
    name: 'call-overtakes-prefix',
    what: 'a call does not wait for an earlier call on its prefix',
    file: 'member/src/client/key-order.ts',
    from: 'for (const level of this.#levels) joinPrefixes(place, level)',
    to: '',
  },
  {
    ...COMMON,
    name: 'read-after-later-write',
    what: 'a read runs after the later writes of its batch',
    file: 'member/src/client/batch.ts',
    from: 'i < lastFollower &&',
    to: 'false &&',
  },
  {
    ...COMMON,
    name: 'retry-renumbered',
    what: 'a batch without a response is sent under a new number',
    file: SESSION,
    from: 'const error = errorOf(reply)',
    to: 'const error = errorOf(reply); if (leavesDoubt(reply, error)) return await this.send(batch)',
  },
  {
    ...COMMON,
    name: 'write-not-retried',
    what: 'a batch without a response is given up',
    file: SESSION,
    from: 'isRepeatable: true',
    to: 'isRepeatable: false',
    caughtBy: ['definite result'],
  },
  {
    ...COMMON,
    name: 'results-released-early',
    what: 'a batch releases the results of earlier ones in flight',
    file: SESSION,
    from: 'this.#awaited[0] ?? 0',
    to: 'sequence',
    caughtBy: ['definite result'],
  },
  {
    ...COMMON,
    name: 'forgotten-batch-resent',
    what: 'the writes of a forgotten session are sent in a new one',
    file: SESSION,
    from: 'ageMs < idleMs / 2',
    to: 'true',
  },
  {
    ...COMMON,
    name: 'doubt-dropped',
    what: 'a write without a response is reported as not applied',
    file: SESSION,
    from: 'isInDoubt: flight.isInDoubt',
    to: 'isInDoubt: false',
  },
  {
    ...COMMON,
    name: 'retry-applied',
    what: 'the members apply a retry again',
    file: SESSIONS,
    from: 'return !session.batches.has(batch.sequence)',
    to: 'return true',
  },
  {
    ...COMMON,
    name: 'late-copy-applied',
    what: "the members apply a proxy's late copy",
    file: SESSIONS,
    from: ' || batch.sequence < session.floor',
    to: '',
  },
  {
    ...COMMON,
    name: 'sessions-lost-at-restart',
    what: 'a member loads no results from its snapshot',
    file: SESSIONS,
    from: 'for (const batch of batches) this.#keep(session, batch)',
    caughtBy: [...COMMON.caughtBy, 'state-machine safety'],
    to: '',
  },
  {
    ...COMMON,
    name: 'write-outruns-mirror',
    what: 'a write does not wait for a mirror',
    file: 'member/src/sdk/mirror/mirror.ts',
    from: 'follower.overlaps(range)',
    to: 'false',
    caughtBy: ['mirror'],
  },
]
