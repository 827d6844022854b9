// Mutants in which a majority that could commit does not (strains.ts).

import type { Mutant } from './mutant.ts'

export const STRAIN_MUTANTS: readonly Mutant[] = [
  {
    name: 'burst-deposes-leader',
    what: 'bulk data, behind which heartbeats and their responses wait, does not count as contact',
    file: 'member/src/store/raft/raw-node.ts',
    from: 'noteContact(this.#state, peer)',
    to: 'void [noteContact, peer]',
    caughtBy: ['liveness'],
    seedsMax: 10,
    with: { strain: 'burst' },
  },
  {
    name: 'slow-leader-deposes-itself',
    what: 'a leader with a slow disk transfers leadership although every majority needs that disk',
    file: 'member/src/store/node/cluster/successor.ts',
    from: "return jointVotes(raft.confState, new Map(isAhead)) === 'won'",
    to: 'return isAhead.some(([, ahead]) => ahead)',
    caughtBy: ['liveness'],
    seedsMax: 10,
    with: { strain: 'slowLeader' },
  },
  {
    name: 'slow-vote-elects-nobody',
    what: 'a new term begins before a slow disk has stored its vote in the last one',
    file: 'member/src/store/raft/state.ts',
    from: 'return this.durableTerm !== this.term || this.durableVote !== this.vote',
    to: 'return false',
    caughtBy: ['liveness'],
    seedsMax: 10,
    with: { strain: 'slowSurvivor' },
  },
]
