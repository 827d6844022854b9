// Mutants of alarms.

import type { Mutant } from './mutant.ts'

const WITH_ALARMS = { leases: true, isOdd: true }

export const ALARM_MUTANTS: readonly Mutant[] = [
  {
    name: 'alarm-lets-leases-through',
    what: 'NOSPACE stops only what costs as much as a put',
    file: 'member/src/store/apply/alarms.ts',
    from: 'costBytes > 0',
    to: 'costBytes > 256',
    caughtBy: ['alarms'],
    seedsMax: 10,
    with: WITH_ALARMS,
  },
  {
    name: 'alarm-not-in-snapshot',
    what: 'a state from a snapshot has no alarms',
    file: 'member/src/store/apply/state-machine.ts',
    from: 'new Alarms(restored?.alarms)',
    to: 'new Alarms()',
    caughtBy: ['state-machine safety', 'same results', 'chronicle'],
    seedsMax: 20,
    with: WITH_ALARMS,
  },
]
