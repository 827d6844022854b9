// Mutants of a member that cannot follow its cluster, which progress.ts has to catch.

import type { Mutant } from './mutant.ts'

const LAG_WATCH = 'member/src/store/node/loop/lag-watch.ts'
const SERVER = 'member/src/server/etcd-api/server.ts'
const CAUGHT = { caughtBy: ['progress'], seedsMax: 2 }

export const PROGRESS_MUTANTS: readonly Mutant[] = [
  {
    name: 'full-disk-renews-leases',
    what: 'a member with a full disk keeps renewing leases',
    file: 'member/src/store/node/loop/driver.ts',
    from: 'return this.#lag.leaseRefusal',
    to: 'return undefined',
    progress: 'fullDisk',
    ...CAUGHT,
  },
  {
    name: 'hung-disk-unnoticed',
    what: 'a member takes its hung disk for ordinary lag',
    file: LAG_WATCH,
    from: 'stalledMs > fsyncSlowMs',
    to: 'false',
    progress: 'hungDisk',
    ...CAUGHT,
  },
  {
    name: 'lag-keeps-streams',
    what: 'a member whose state stands still keeps its watches open',
    file: SERVER,
    from: 'if (call.isLocal !== true) call.stop(ending)',
    to: 'void [call, ending]',
    progress: 'fullDisk',
    ...CAUGHT,
  },
  {
    name: 'lag-never-ends',
    what: 'a member refuses leases even after its disk has recovered',
    file: LAG_WATCH,
    from: 'if (!refusesLeases) this.leaseRefusal = undefined',
    to: 'if (!refusesLeases) void 0',
    progress: 'fullDisk',
    ...CAUGHT,
  },
  {
    name: 'isolation-keeps-streams',
    what: 'a member without a leader keeps its watches open',
    file: SERVER,
    from: 'if (call.needsLeader) call.stop(NO_LEADER)',
    to: 'void call',
    progress: 'isolation',
    ...CAUGHT,
  },
]
