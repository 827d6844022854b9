// The interface through which the REST API and the probes reach the program of a managed member.

import type { ApplicationReport } from '../../../../lib/contracts/application.ts'
import type { ActivateMachineRequest, Status } from '../../wire/rest-contract.ts'

export interface Application {
  /** Returns the latest report without waiting for the program. */
  report(): ApplicationReport
  /** Sets the one listener that is called when the report may have changed. */
  onChange(listener: () => void): void
  /** Resolves with the version that is in force afterwards. */
  activate(request: ActivateMachineRequest, timeoutMs: number): Promise<number>
}

export function applicationField(application?: Application): Pick<Status, 'application'> {
  if (application === undefined) return {}
  const report = application.report()
  return { application: { ...report, machines: [...report.machines] } }
}
