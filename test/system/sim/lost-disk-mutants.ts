// Mutants in which a member continues with a disk that has lost what the member had promised.

import type { Mutant } from './mutant.ts'

export const LOST_DISK_MUTANTS: readonly Mutant[] = [
  {
    name: 'asked-once',
    what: 'an initial member learns of its lost disk at startup or never (F60)',
    file: 'member/src/store/node/start/bootstrap-gate.ts',
    from: 'return queryInitialPeer !== undefined && !directory.isInitialized',
    to: 'return queryInitialPeer === undefined && !directory.isInitialized',
    also: [
      {
        file: 'member/src/store/node/start/lost-disk-detector.ts',
        from: 'if (evidence !== undefined && !this.#matchesEvidence(evidence, name)) return false',
        to: 'if (evidence === undefined || evidence.term >= 0) return true',
      },
    ],
    caughtBy: ['one cluster'],
    seedsMax: 100,
  },
  {
    name: 'old-copy-taken',
    what: 'a member on an old copy of its disk goes on, though a peer has seen it acknowledge more (F29)',
    file: 'member/src/store/node/start/lost-disk-detector.ts',
    from: 'if (raft.reachesWatermark(evidence)) return true',
    to: 'if (raft.reachesWatermark(evidence) || index >= 0) return true',
    caughtBy: ['forgotten disk'],
    seedsMax: 100,
  },
  {
    name: 'no-remedy',
    what: 'a late initial member waits for lost peers, and names no remedy',
    file: 'member/src/store/node/start/bootstrap-gate.ts',
    from: 'needed, ...advice },',
    to: 'needed },',
    caughtBy: ['liveness'],
    with: {
      membership: true,
      leases: true,
      hasUsers: true,
      overlaps: true,
      trims: true,
      deadlines: true,
    },
    fromSeed: 607881407,
    seedsMax: 1,
  },
]
