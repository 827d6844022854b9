// A machine for the tests of `raftbase/testing`. A command starts or stops a repeating alarm.

import type { MachineDefinition } from '../../../../member/src/sdk/index.ts'

export const HOUR_MS = 3_600_000

export type AlarmCommand = 'start' | 'ring' | 'stop'

/** The state lists the times at which the alarm rang. */
export const ALARMS: MachineDefinition<number[], AlarmCommand, number> = {
  name: 'alarms',
  version: 1,
  initial: () => [],
  apply(rings, command, _version, context) {
    if (command === 'ring') rings.push(context.now)
    if (command === 'stop') context.clearTimer('alarm')
    else context.setTimer('alarm', HOUR_MS, 'ring')
    return context.now
  },
}
