// Mutants of the events that watchers receive.

import type { Mutant } from './mutant.ts'

const WATCHERS = 'member/src/store/mvcc/watchers.ts'

export const WATCH_MUTANTS: readonly Mutant[] = [
  {
    name: 'lost-between-history-and-now',
    what: 'a watcher that lacks one revision counts as one that keeps up',
    file: WATCHERS,
    from: 'const isSynced = watcher.nextRevision >= this.#nextSyncedRevision',
    to: 'const isSynced = watcher.nextRevision >= this.#nextSyncedRevision - 1',
    caughtBy: ['watched'],
    seedsMax: 10,
    with: { watches: true },
  },
  {
    name: 'progress-overtakes',
    what: 'a progress notification does not wait for a watcher that is behind',
    file: WATCHERS,
    from: "watcher.state === 'synced' &&",
    to: '',
    caughtBy: ['watched'],
    seedsMax: 20,
    with: { watches: true },
  },
  {
    name: 'split-revision',
    what: 'a part of history ends within a revision, and the rest of that is skipped',
    file: 'member/src/store/mvcc/history.ts',
    from: ' && main !== last) {',
    to: ') {',
    also: [
      {
        file: 'member/src/store/node/requests/watching.ts',
        from: 'catchUp(SLICE)',
        to: 'catchUp({ ...SLICE, recordsMax: 3 })',
      },
    ],
    caughtBy: ['watched'],
    seedsMax: 20,
    with: { watches: true, overlaps: true },
  },
  {
    name: 'told-again-after-pause',
    what: 'a slow reader resumes from where it last fell behind',
    file: WATCHERS,
    from: 'watcher.nextRevision = revision\n',
    to: '\n',
    caughtBy: ['watched'],
    seedsMax: 20,
    with: { watches: true },
  },
  {
    name: 'lost-in-snapshot',
    what: 'watchers miss the changes that a snapshot brought',
    file: WATCHERS,
    from: 'watcher.nextRevision = Math.max(watcher.nextRevision, undelivered)',
    to: 'watcher.nextRevision = Math.max(watcher.nextRevision, undelivered, this.#nextSyncedRevision)',
    caughtBy: ['watched'],
    seedsMax: 40,
    with: { watches: true },
  },
  {
    name: 'ended-for-nothing',
    what: 'a compaction ends watchers that need none of the compacted history',
    file: WATCHERS,
    from: 'if (watcher.nextRevision >= compactRevision) continue',
    to: '',
    caughtBy: ['watched'],
    seedsMax: 40,
    with: { watches: true, compaction: true },
  },
  {
    name: 'value-not-before',
    what: 'the value before a change is the one after it',
    file: 'member/src/store/mvcc/store.ts',
    from: 'locateLive(key, main - 1)',
    to: 'locateLive(key, main)',
    caughtBy: ['watched'],
    seedsMax: 5,
    with: { watches: true },
  },
]
