// Mutants of the rules that spread seats over nodes and zones.

import type { Mutant } from '../mutant.ts'
import { inFile } from './mutant-rows.ts'

export const SPREAD_MUTANTS: readonly Mutant[] = [
  ...inFile('spread.ts', [
    {
      name: 'spreads-off-volumes',
      what: 'a seat moves from a volume to a better place without one',
      from: ' && disks(voters) >= disks(current)',
      to: '',
      discovery: 'no seat leaves a volume for its placement',
      caughtBy: ['scenario'],
    },
  ]),
  ...inFile('seats.ts', [
    {
      name: 'spreads-in-deploy',
      what: 'seats spread while instances come and go',
      from: 'seating.steadyMs >= STEADY_MS',
      to: 'true',
      discovery: 'seats spread over nodes and then zones, and move only for a gain',
      caughtBy: ['scenario'],
    },
    {
      name: 'spreads-in-outage',
      what: 'a healthy voter loses its seat while another is missing',
      from: 'voters.some((voter) => voter.silentMs > 0 || isStopping(voter))',
      to: 'false',
      discovery: 'no seat moves for its placement while a voter is missing',
      caughtBy: ['scenario'],
    },
  ]),
]
