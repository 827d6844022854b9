// Mutants of the log feed, the archiver and the restore.

import type { Mutant } from './mutant.ts'

const ARCHIVED = { caughtBy: ['archive'], seedsMax: 40, with: { leases: true, archives: true } }

export const ARCHIVE_MUTANTS: readonly Mutant[] = [
  {
    ...ARCHIVED,
    name: 'archive-gets-uncommitted',
    what: 'the feed hands out entries that are not committed',
    file: 'member/src/store/node/feed/log-feed.ts',
    from: 'lineage, index, revision',
    to: 'lineage, index: this.#options.driver.raft.status().lastIndex, revision',
    also: [
      {
        file: 'member/src/store/node/feed/log-feed.ts',
        from: 'first: index, last,',
        to: 'first: index, last: index,',
      },
      {
        file: 'member/src/store/raft/raw-node.ts',
        from: 'range.last <= log.committed',
        to: 'true',
      },
    ],
  },
  {
    ...ARCHIVED,
    name: 'archive-gets-stale-head',
    what: 'the feed responds without confirming with a majority',
    file: 'member/src/store/node/feed/log-feed.ts',
    from: "confirm('linearizable'",
    to: "confirm('serializable'",
  },
  {
    ...ARCHIVED,
    name: 'archive-hides-gap',
    what: 'the archiver skips entries that are gone without recording a gap',
    file: 'member/src/server/archive/log-follower.ts',
    from: "append('gap'",
    to: "append('log'",
    with: { ...ARCHIVED.with, overlaps: true },
    seedsMax: 100,
  },
  {
    ...ARCHIVED,
    name: 'archive-drops-batch',
    what: 'the archiver drops a batch whose upload has failed',
    file: 'member/src/server/archive/log-follower.ts',
    from: '{ entries, end: read }, idleUntil)',
    to: '{ entries, end: read }, idleUntil).catch(() => undefined)',
  },
  {
    ...ARCHIVED,
    name: 'archive-expires-needed-base',
    what: 'retention removes every file that is older than its window',
    file: 'member/src/server/archive/policy.ts',
    from: 'old.slice(0, old.indexOf(kept))',
    to: 'old',
  },
  {
    ...ARCHIVED,
    name: 'archive-restores-past-time',
    what: 'a restore to a time assumes that files do not overlap',
    file: 'member/src/server/archive/restore-plan.ts',
    from: '{ base, index, crossing }',
    to: '{ base, index: crossing.after, crossing }',
    seedsMax: 100,
  },
]
