// Connects the status and the probe of a managed member or client to its program. They are served
// from the program's last report, so a member's never wait for the program's event loop.

import type { ApplicationReport } from '../../../../../lib/contracts/application.ts'
import type { TimerHandle, Timers } from '../../../../../lib/clock.ts'
import { defined } from '../../../../../lib/defined.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { Application } from '../../../server/rest/application.ts'
import type { ActivateMachineRequest } from '../../../wire/rest-contract.ts'
import type { Activation, ProgramMessage } from '../port-messages.ts'
import { deserializeError } from '../serialized-error.ts'

const READY_PERIOD_MS = 1000
const NOT_READY_PERIOD_MS = 200
const ACTIVATIONS_MAX = 64
const STARTING = 'the program is starting'

interface LinkOptions {
  readonly send: (message: Activation) => void
  /** Resolves with the reason why the program is not ready. */
  readonly check: (() => Promise<string | undefined>) | undefined
  readonly timers: Timers
}

export class ProgramLink implements Application {
  readonly #options: LinkOptions
  readonly #activations = new Map<number, PromiseWithResolvers<number>>()
  #lastId = 0
  #reported: ApplicationReport = { notReady: STARTING, machines: [] }
  #checkProblem: string | undefined
  #nextCheck: TimerHandle | undefined
  #isStopped = false
  #changed = (): void => undefined

  constructor(options: LinkOptions) {
    this.#options = options
    if (options.check === undefined) return
    this.#checkProblem = STARTING
    void this.#check(options.check)
  }

  report(): ApplicationReport {
    const { notReady = this.#checkProblem, machines, openRequests } = this.#reported
    return { ...defined({ notReady, openRequests }), machines }
  }

  onChange(listener: () => void): void {
    this.#changed = listener
  }

  async activate(request: ActivateMachineRequest, timeoutMs: number): Promise<number> {
    if (this.#activations.size >= ACTIVATIONS_MAX) {
      throw new RaftbaseError('OVERLOADED', 'too many activations wait for the program')
    }
    const [id, pending] = [++this.#lastId, Promise.withResolvers<number>()]
    // The entry stays after a timeout, which bounds the messages to a blocked program.
    this.#activations.set(id, pending)
    this.#options.send({ type: 'activate', activation: id, ...request, timeoutMs })
    const timer = this.#options.timers.after(timeoutMs, () => {
      pending.reject(new RaftbaseError('OUTCOME_UNKNOWN', 'the program has not answered in time'))
    })
    return pending.promise.finally(() => timer.cancel())
  }

  receive(message: ProgramMessage): void {
    if (message.type === 'report') {
      this.#reported = message.report
      this.#changed()
      return
    }
    const { activation, outcome } = message
    const pending = this.#activations.get(activation)
    this.#activations.delete(activation)
    if (typeof outcome === 'number') pending?.resolve(outcome)
    else pending?.reject(deserializeError(outcome))
  }

  stop(): void {
    this.#isStopped = true
    this.#nextCheck?.cancel()
  }

  async #check(check: () => Promise<string | undefined>): Promise<void> {
    const before = this.#checkProblem
    this.#checkProblem = await check()
    if (this.#isStopped) return
    if (this.#checkProblem !== before) this.#changed()
    const periodMs = this.#checkProblem === undefined ? READY_PERIOD_MS : NOT_READY_PERIOD_MS
    this.#nextCheck = this.#options.timers.after(periodMs, () => void this.#check(check))
  }
}
