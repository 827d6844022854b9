// Reports the failures of a machine that no call of the program rejects with. They go to the
// program's logger, or else become process warnings.

import { inspect } from 'node:util'
import type { MachineHost } from './machine.ts'

type Fields = { readonly err: unknown; readonly machine: string; readonly timer?: string }

/** Its methods must not throw. */
export interface FailureLog {
  warn(fields: Fields, message: string): void
  error(fields: Fields, message: string): void
}

export function reportingTo(log: FailureLog, machine: string): MachineHost {
  return {
    onSnapshotFailure: (err) => log.warn({ err, machine }, 'snapshot of a machine failed'),
    onTimerFailure: (err, timer) => log.error({ err, machine, timer }, 'command of a timer failed'),
  }
}

/** Returns a log that emits process warnings, and omits an error that repeats the previous one. */
export function processWarnings(): FailureLog {
  let lastDetail: string | undefined
  const warn = ({ err, machine, timer }: Fields, message: string): void => {
    const detail = inspect(err)
    if (detail === lastDetail) return
    lastDetail = detail
    const subject =
      timer === undefined ? `machine ${machine}` : `machine ${machine}, timer ${timer}`
    process.emitWarning(`${message} (${subject})`, { type: 'RaftbaseWarning', detail })
  }
  return { warn, error: warn }
}
