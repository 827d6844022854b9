// Ties a managed member or client to its process, which is process 1 of a container. It stops before
// the process exits, a failed member ends the process, and the termination message says why.

import { isMainThread } from 'node:worker_threads'
import { systemTimers } from '../../../../../lib/clock.ts'
import { hasCode, RaftbaseError } from '../../../../../lib/errors.ts'
import { EXIT_CLEAN, EXIT_FAILED } from '../../../../../lib/process/exit-codes.ts'
import { collectBeforeExit } from '../../../../../lib/process/exit-collection.ts'
import { recordFailure } from '../../../server/boot/process-duties.ts'
import { STOP_TIMEOUT_MS } from '../../../config/limits.ts'
import type { HttpDrain } from '../../../net/listener/http-drain.ts'
import type { MemberLogger } from '../logger.ts'
import type { MachineRegistry } from './machine-registry.ts'

/** This variable names the process that runs the member or client. Its child processes inherit it. */
const OWNER_VARIABLE = 'RAFTCLUSTER_MEMBER_PID'
const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const
/** A program gets this long to react to the failure of its member. */
const FAILURE_GRACE_MS = 1000

interface SupervisorOptions {
  readonly instance: { readonly closed: Promise<void>; close(): Promise<void> }
  /** Stops a member while the process exits, when no promise can settle any more. */
  readonly stopAtExit?: () => void
  /** It moves the program's HTTP clients to other pods, from the first signal until the end. */
  readonly drain: HttpDrain | undefined
  readonly machines: MachineRegistry
  readonly terminationLog: string | undefined
  readonly log: MemberLogger
}

/** Throws CONFIG_INVALID. A second member would either collide or bootstrap its own cluster. */
export function mustBeOnlyInstance(): void {
  const owner = process.env[OWNER_VARIABLE]
  if (owner === undefined && isMainThread) return
  const cause =
    owner === undefined
      ? 'a worker thread receives no signals'
      : `process ${owner} already runs the member or client of this instance`
  const message = `${cause}: call openCluster or startMember once, in the main thread, and use connect() elsewhere`
  throw new RaftbaseError('CONFIG_INVALID', message)
}

/**
 * Many libraries load the package signal-exit, whose listeners do nothing while a signal has any
 * other. Its versions 3 and 4 publish their numbers, so that they are not taken for handlers.
 */
export function passiveListenerCount(): number {
  const emitters = [
    Reflect.get(process, '__signal_exit_emitter__'),
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
  ] as readonly ({ readonly count?: number } | undefined)[]
  return emitters.reduce((sum, emitter) => sum + (emitter?.count ?? 0), 0)
}

export class Supervisor {
  readonly #options: SupervisorOptions
  #state: 'starting' | 'running' | 'exiting' = 'starting'
  #hasFailed = false

  constructor(options: SupervisorOptions) {
    this.#options = options
    process.env[OWNER_VARIABLE] = String(process.pid)
    // This listener comes first, so that it still counts a handler that was added with `once`.
    for (const signal of STOP_SIGNALS) process.prependListener(signal, this.#onSignal)
    process.on('exit', this.#onExit)
    collectBeforeExit()
    options.instance.closed.then(this.#onClosed, this.#onClosed)
  }

  /** From now on the program has the instance, and can close it. */
  started(): void {
    if (this.#state === 'starting') this.#state = 'running'
  }

  readonly #onSignal = (signal: NodeJS.Signals): void => {
    const { instance, drain, log } = this.#options
    if (this.#state === 'exiting') return
    drain?.finish()
    const hasHandler = process.listenerCount(signal) > 1 + passiveListenerCount()
    log.info({ reason: signal }, hasHandler ? 'the program handles the signal' : 'stopping')
    if (hasHandler && this.#state === 'running') return
    if (!hasHandler) {
      this.#state = 'exiting'
      // The program's calls reject from now on, which it has no reason to expect.
      process.on('uncaughtException', (err) => log.info({ err }, 'program interrupted by the stop'))
      systemTimers.after(STOP_TIMEOUT_MS, () => {
        this.fail(new RaftbaseError('TIMEOUT', 'stop took too long'))
      })
    }
    void instance.close()
  }

  /** Records the error, and ends the process once the program has had time to react. */
  fail(err: Error): void {
    const { log, terminationLog } = this.#options
    // A cancelled startup ends with this code.
    if (hasCode(err, 'SHUTTING_DOWN')) return
    this.#hasFailed = true
    log.error({ err }, 'failed')
    recordFailure(err, terminationLog, log)
    const exitCode = hasCode(err, 'MEMBER_REMOVED') ? EXIT_CLEAN : EXIT_FAILED
    process.exitCode = exitCode
    systemTimers.after(FAILURE_GRACE_MS, () => process.exit(exitCode))
  }

  readonly #onClosed = (): void => {
    if (this.#state === 'exiting') process.exit(process.exitCode ?? EXIT_CLEAN)
    this.#options.drain?.close()
    for (const signal of STOP_SIGNALS) process.off(signal, this.#onSignal)
    process.off('exit', this.#onExit)
    Reflect.deleteProperty(process.env, OWNER_VARIABLE)
    this.#recordMachineFailure()
  }

  /** The member's thread still runs here, so even a program that crashes transfers leadership. */
  readonly #onExit = (): void => {
    if (this.#hasFailed) return
    this.#recordMachineFailure()
    this.#options.stopAtExit?.()
  }

  #recordMachineFailure(): void {
    const { machines, terminationLog, log } = this.#options
    const { failure } = machines
    if (failure !== undefined && !this.#hasFailed) recordFailure(failure, terminationLog, log)
  }
}
