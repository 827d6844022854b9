// Tells systemd how far a process is that it started with Type=notify: READY=1 and STOPPING=1, as sd_notify(3) has them. The
// message goes to a Unix datagram socket, which Node.js does not have, so systemd's own program sends it. It knows every form of
// address, those of the abstract namespace included.

import { execFile } from 'node:child_process'
import type { Timers } from '../clock.ts'
import type { Logger } from '../telemetry/logger.ts'

const PROGRAM = 'systemd-notify'
const PROGRAM_TIMEOUT_MS = 10_000
/**
 * systemd ends a service that is not ready after 90 s. One that waits for a majority, or reads a large log, would be ended again
 * and again.
 */
const READY_AFTER_MS = 30_000

interface ServiceManagerOptions {
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly timers: Timers
  readonly log: Pick<Logger, 'info' | 'warn'>
}

export class ServiceManager {
  readonly #options: ServiceManagerOptions
  #isStopping = false

  /** Undefined when no service manager waits for a word. */
  static of(options: ServiceManagerOptions): ServiceManager | undefined {
    const address = options.environment['NOTIFY_SOCKET']
    return address === undefined || address === '' ? undefined : new ServiceManager(options)
  }

  private constructor(options: ServiceManagerOptions) {
    this.#options = options
  }

  /** Ready once `serving` resolves, or after some time: it has started, and what it waits for is for others to bring. */
  starting(serving: Promise<unknown>): void {
    const late = this.#options.timers.after(READY_AFTER_MS, () => this.#ready())
    const onServing = (): void => {
      late.cancel()
      this.#ready()
    }
    // A start that fails is the end of the process, which systemd sees by itself.
    serving.then(onServing, () => late.cancel())
  }

  stopping(): void {
    this.#isStopping = true
    this.#tell('STOPPING=1')
  }

  #ready(): void {
    if (!this.#isStopping) this.#tell('READY=1')
  }

  #tell(message: string): void {
    const { environment, log } = this.#options
    const options = { env: { ...environment }, timeout: PROGRAM_TIMEOUT_MS }
    execFile(PROGRAM, [message], options, (error, _stdout, stderr) => {
      if (error === null) log.info({ message }, 'told systemd')
      else log.warn({ message, program: PROGRAM, reason: reasonOf(error, stderr) }, NOT_TOLD)
    })
  }
}

const NOT_TOLD = 'systemd was not told: the unit needs Type=exec where this program does not work'

function reasonOf(error: Error & { code?: unknown }, stderr: string): unknown {
  return stderr.trim() || (error.code ?? error.message)
}
