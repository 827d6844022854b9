// Reports the failures of a machine that no call of the program rejects with. They go to the
// program's logger, or else become process warnings.

import { inspect } from 'node:util'
import { WARNING_CODES, type WarningCode } from '../../client/warning-codes.ts'
import { repeatDetector, warnProcess } from '../warnings.ts'
import type { MachineHost } from './machine.ts'

type Fields = {
  readonly code: WarningCode
  readonly err: unknown
  readonly machine: string
  readonly timer?: string
}

/** Its methods must not throw. */
export interface FailureLog {
  warn(fields: Fields, message: string): void
  error(fields: Fields, message: string): void
}

export function reportingTo(log: FailureLog, machine: string): MachineHost {
  const code = WARNING_CODES.machineError
  return {
    onSnapshotFailure: (err) => log.warn({ code, err, machine }, 'snapshot of a machine failed'),
    onTimerFailure: (err, timer) =>
      log.error({ code, err, machine, timer }, 'command of a timer failed'),
  }
}

/** Returns a log that emits process warnings, and omits an error that repeats a recent one. */
export function processWarnings(): FailureLog {
  const isRepeat = repeatDetector()
  const warn = ({ err, machine, timer }: Fields, message: string): void => {
    const detail = inspect(err)
    if (isRepeat(detail)) return
    const subject =
      timer === undefined ? `machine ${machine}` : `machine ${machine}, timer ${timer}`
    warnProcess('machineError', `${message} (${subject})`, detail)
  }
  return { warn, error: warn }
}
