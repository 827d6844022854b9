// Keeps track of the machines that the program of a managed member or client has opened. It reports
// them for the status, and carries out the operator's activations.

import type { MachineReport } from '../../../../../lib/contracts/application.ts'
import { defined } from '../../../../../lib/defined.ts'
import { type ErrorCode, hasCode, RaftbaseError } from '../../../../../lib/errors.ts'
import { terminationMessage } from '../../../../../lib/process/termination-message.ts'
import { isTransient } from '../../../client/failures.ts'
import type { Machine, MachineHost } from '../../machine/machine.ts'
import type { MemberLogger } from '../logger.ts'
import type { Activation, ProgramMessage } from '../port-messages.ts'
import { serializeError } from '../serialized-error.ts'

/** The messages and details of these errors hold only names, counts and revisions. */
const PUBLIC_CODES: readonly ErrorCode[] = [
  'MACHINE_DIVERGED',
  'MACHINE_DAMAGED',
  'LEVEL_UNSUPPORTED',
]
const WITHHELD = "the error may quote the machine's state, so it is only in the program's log"

type OpenMachine = Pick<
  Machine<never, never, never>,
  'version' | 'isVerified' | 'closed' | 'activateVersion'
>

interface Tracked {
  readonly name: string
  readonly knownVersion: number
  /** This is undefined while the machine loads. */
  machine?: OpenMachine
  hasStopped?: true
  /** The failure is visible without a login, and is copied into Kubernetes objects. */
  failure?: RaftbaseError | undefined
}

export interface ManagedMachines {
  readonly machines: MachineRegistry
  readonly hasOperator: boolean
}

/** Returns the options with which a machine reports its changes and leaves new rules to the operator. */
export function managedHost(
  { machines, hasOperator }: ManagedMachines,
  log: MemberLogger,
  machine: string,
): MachineHost {
  const defer = (): void =>
    log.info({ machine }, 'new rules wait for the operator to activate them')
  return { onChange: () => machines.report(), deferActivation: hasOperator ? defer : undefined }
}

export class MachineRegistry {
  readonly #send: (message: ProgramMessage) => void
  readonly #log: MemberLogger
  /** A program may have one machine open several times. The oldest is first. */
  readonly #tracked = new Set<Tracked>()

  constructor(send: (message: ProgramMessage) => void, log: MemberLogger) {
    this.#send = send
    this.#log = log
  }

  /** The error that stopped a machine, if any. It quotes nothing of the machine's state. */
  get failure(): RaftbaseError | undefined {
    return [...this.#tracked].find(({ failure }) => failure !== undefined)?.failure
  }

  /** Reports the machine until it is closed, or until `signal` cancels its opening. It never rejects. */
  async track(
    name: string,
    knownVersion: number,
    opening: Promise<OpenMachine>,
    signal?: AbortSignal,
  ): Promise<void> {
    const tracked: Tracked = { name, knownVersion }
    for (const earlier of this.#tracked) {
      if (earlier.name !== name || earlier.hasStopped !== true) continue
      this.#tracked.delete(earlier)
      // A program that opens its machine again must not hide a divergence from the operator.
      if (hasCode(earlier.failure, 'MACHINE_DIVERGED')) tracked.failure = earlier.failure
    }
    this.#tracked.add(tracked)
    this.report()
    try {
      tracked.machine = await opening
      this.report()
      await tracked.machine.closed
    } catch (err) {
      const isCancelled = tracked.machine === undefined && signal?.aborted === true
      if (!isTransient(err) && !isCancelled) {
        tracked.failure = withoutState(err, name)
        this.#log.error({ err, machine: name }, 'machine has stopped')
      }
    }
    tracked.hasStopped = true
    if (tracked.failure === undefined) this.#tracked.delete(tracked)
    this.report()
  }

  report(): void {
    const byName = new Map<string, MachineReport>()
    let notReady: string | undefined
    for (const tracked of this.#tracked) {
      const { name, failure, hasStopped } = tracked
      if (!byName.has(name) || failure !== undefined) byName.set(name, reportOf(tracked))
      if (hasStopped === true) notReady ??= `the machine ${name} has stopped`
    }
    const report = { ...defined({ notReady }), machines: [...byName.values()] }
    this.#send({ type: 'report', report })
  }

  /** Sends the outcome to the member's thread. It never rejects. */
  async activate(request: Activation): Promise<void> {
    const outcome = await this.#activate(request).catch((error: unknown) => serializeError(error))
    this.#send({ type: 'activated', activation: request.activation, outcome })
  }

  async #activate({ name, version, timeoutMs }: Activation): Promise<number> {
    const { machine } = [...this.#tracked].find((one) => one.name === name && !one.hasStopped) ?? {}
    if (machine === undefined) {
      const message = `the program of this instance does not have the machine ${name} open: see application.machines in /v1/status`
      throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'name' } })
    }
    await machine.activateVersion(version, { timeoutMs })
    return machine.version
  }
}

function withoutState(error: unknown, machine: string): RaftbaseError {
  const known = error instanceof RaftbaseError ? error : undefined
  if (known !== undefined && PUBLIC_CODES.includes(known.code)) return known
  return new RaftbaseError(known?.code ?? 'INTERNAL', WITHHELD, { details: { machine } })
}

function reportOf({ name, knownVersion, machine, failure }: Tracked): MachineReport {
  const versions = { name, knownVersion, activeVersion: machine?.version ?? 1 }
  if (failure === undefined) return { ...versions, isVerified: machine?.isVerified ?? false }
  const { code, detail: message } = terminationMessage(failure)
  return { ...versions, isVerified: false, failure: { code, message } }
}
