// Runs a process. Its parts start in order and stop in reverse order. The first signal stops them,
// and a second one exits immediately. An uncaught error is logged and ends the process. entry.ts
// handles signals until this module takes over.

import { DOCS_URL } from '../addresses.ts'
import { systemClock, type Timers } from '../clock.ts'
import { LOG_EVENTS } from '../telemetry/log-events.ts'
import { exitAtOnce, readyToExit } from './end-at-once.ts'
import { hasCode, RaftbaseError } from '../errors.ts'
import { EXIT_CLEAN, EXIT_FAILED } from './exit-codes.ts'
import { endsWithTerminal } from './hang-up.ts'
import type { Logger } from '../telemetry/logger.ts'
import { ServiceManager } from './service-manager.ts'

/**
 * Repeats within this time count as one signal. Under npx, Ctrl-C arrives from both the terminal
 * and npm.
 */
const SIGNAL_REPEAT_MS = 500

const SIGNAL_NUMBERS = { SIGHUP: 1, SIGINT: 2, SIGTERM: 15 } as const
type StopSignal = keyof typeof SIGNAL_NUMBERS

/** Holds the parts of a process in the order in which they started. */
export class Lifecycle {
  readonly #log: Logger
  readonly #closers: { readonly name: string; readonly close: () => Promise<void> }[] = []
  #stopping: Promise<void> | undefined

  constructor(options: { readonly log: Logger }) {
    this.#log = options.log
  }

  /**
   * Opens a part and returns it. If `open` rejects, the caller must {@link stop} the earlier parts.
   */
  async start<T>(part: {
    readonly name: string
    readonly open: () => Promise<T>
    readonly close: (opened: T) => Promise<void>
  }): Promise<T> {
    this.#refuseWhenStopping(part.name)
    const opened = await part.open()
    if (this.#stopping !== undefined) {
      await part.close(opened)
      this.#refuseWhenStopping(part.name)
    }
    this.#closers.push({ name: part.name, close: () => part.close(opened) })
    return opened
  }

  /**
   * Closes every part once, in reverse order. It continues after a failure, and then throws the
   * first error.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #stop(): Promise<void> {
    const failures: unknown[] = []
    for (const { name, close } of this.#closers.toReversed()) {
      try {
        await close()
      } catch (err) {
        this.#log.error({ err, part: name }, 'part failed to stop')
        failures.push(err)
      }
    }
    if (failures.length > 0) throw failures[0]
  }

  #refuseWhenStopping(part: string): void {
    if (this.#stopping === undefined) return
    throw new RaftbaseError('SHUTTING_DOWN', 'stopping before it had started', {
      details: { part },
    })
  }
}

/** The service that runs in the process. */
export interface Running {
  stop(): Promise<void>
  /** Resolves if the service must end by itself. It never rejects. */
  readonly failed: Promise<Error>
  /** Resolves once the service is ready, if that is later than its start. It never rejects. */
  readonly serving?: Promise<void>
}

export interface RunOptions {
  readonly log: Logger
  readonly timers: Timers
  /**
   * `signal` aborts when a stop is requested. An unfinished start may then reject with
   * SHUTTING_DOWN.
   */
  readonly start: (signal: AbortSignal) => Promise<Running>
  /** If stopping takes longer, the process exits anyway, with EXIT_FAILED. */
  readonly stopTimeoutMs: number
  /** Resolves with a reason if something other than a signal requests a stop. */
  readonly stopRequested?: Promise<string> | undefined
  /** True if this failure is an intended end, which stops gracefully with EXIT_CLEAN. */
  readonly isIntendedEnd?: (error: Error) => boolean
  /** Receives the error that ends the process, unless it stops on request. Must not throw. */
  readonly onFailure?: (error: unknown) => void
}

/**
 * Runs until a signal, a stop request or a failure, and returns the code for `process.exit`. A
 * failure skips the graceful stop, which might wait for the very part that failed.
 */
export async function runProcess(options: RunOptions): Promise<number> {
  const { log, isIntendedEnd } = options
  exitOnUncaught(options)
  keepDebuggerClosed(log)
  outliveTerminal(log)
  const stopRequests = [
    stopSignal((exitCode) => {
      log.warn('second signal received, exiting immediately')
      void readyToExit(options.timers).then(() => process.exit(exitCode))
    }),
  ]
  if (options.stopRequested !== undefined) stopRequests.push(options.stopRequested)
  const stopWanted = Promise.race(stopRequests)
  const stopping = new AbortController()
  const starting = options.start(stopping.signal)
  const manager = ServiceManager.of({ environment: process.env, timers: options.timers, log })
  manager?.starting(starting.then((running) => running.serving))
  let ending: string | Error
  try {
    const failed = starting.then((running) => running.failed)
    ending = await Promise.race([stopWanted, failed])
  } catch (error) {
    return failInTime(options, error, LOG_EVENTS.startFailed)
  }
  if (ending instanceof Error) {
    if (isIntendedEnd?.(ending) !== true) return failInTime(options, ending, 'failed')
    options.onFailure?.(ending)
    log.info({ err: ending }, 'stopping')
  } else {
    log.info({ reason: ending }, 'stopping')
  }
  manager?.stopping()
  stopping.abort()
  return stopInTime(options, starting)
}

/** Stops the service. A start that is still in progress, and does not abort, is awaited first. */
async function stopInTime(options: RunOptions, starting: Promise<Running>): Promise<number> {
  const { log, timers, stopTimeoutMs } = options
  const timedOut = Promise.withResolvers<number>()
  const timer = timers.after(stopTimeoutMs, () => {
    log.error({ stopTimeoutMs }, 'stop took too long')
    const details = { stopTimeoutMs }
    options.onFailure?.(new RaftbaseError('TIMEOUT', 'stop took too long', { details }))
    timedOut.resolve(EXIT_FAILED)
  })
  const stopped = starting
    .then((running) => running.stop())
    .then(
      () => {
        log.info('stopped')
        return EXIT_CLEAN
      },
      (error: unknown) => {
        if (!hasCode(error, 'SHUTTING_DOWN')) return fail(options, error, 'stop failed')
        log.info('stopped')
        return EXIT_CLEAN
      },
    )
  const code = await Promise.race([stopped, timedOut.promise])
  timer.cancel()
  // A hung disk makes the stop time out, and would block the exit as well.
  if (code !== EXIT_CLEAN) await readyToExit(timers)
  return code
}

/** Reports a failure and prepares the exit, which a hung disk would otherwise block forever. */
async function failInTime(
  options: RunOptions,
  err: unknown,
  message: typeof LOG_EVENTS.startFailed | 'failed',
): Promise<number> {
  const code = fail(options, err, message)
  await readyToExit(options.timers)
  return code
}

function fail(
  { log, onFailure }: RunOptions,
  err: unknown,
  message: typeof LOG_EVENTS.startFailed | 'stop failed' | 'failed',
): number {
  // The manual's section for this error has the remedy.
  const see =
    err instanceof RaftbaseError ? `${DOCS_URL}/errors.md#${err.code.toLowerCase()}` : undefined
  log.fatal({ err, see }, message)
  onFailure?.(err)
  return EXIT_FAILED
}

/**
 * Resolves with the name of the first stop signal. A second one calls `onSecond`, unless it is an
 * immediate repeat. SIGHUP counts only if the process ends with its terminal.
 */
export function stopSignal(onSecond: (exitCode: number) => void): Promise<string> {
  const first = Promise.withResolvers<string>()
  let firstMs: number | undefined
  const signals = Object.keys(SIGNAL_NUMBERS) as StopSignal[]
  for (const signal of signals.filter((name) => name !== 'SIGHUP' || endsWithTerminal())) {
    process.on(signal, () => {
      const nowMs = systemClock.monotonicMs()
      if (firstMs === undefined) {
        firstMs = nowMs
        first.resolve(signal)
      } else if (nowMs - firstMs >= SIGNAL_REPEAT_MS) {
        onSecond(128 + SIGNAL_NUMBERS[signal])
      }
    })
  }
  return first.promise
}

/** An uncaught error is a bug. The process logs it and exits, and its supervisor restarts it. */
function exitOnUncaught({ log, onFailure }: RunOptions): void {
  process.on('uncaughtException', (err, origin) => {
    log.fatal({ err, origin }, 'uncaught error')
    onFailure?.(err)
    // No code may run after a bug, not even while a write finishes.
    exitAtOnce(EXIT_FAILED)
  })
}

/** Without a listener, SIGUSR1 opens Node.js' inspector, which exposes all memory (X14). */
function keepDebuggerClosed(log: Logger): void {
  process.on('SIGUSR1', () => {
    log.warn('SIGUSR1 ignored: the debugger opens only with --inspect at the start')
  })
}

/**
 * Ignores SIGHUP without a terminal. Users also send it to reload the configuration, which happens
 * automatically here.
 */
function outliveTerminal(log: Logger): void {
  if (endsWithTerminal()) return
  process.on('SIGHUP', () => {
    log.info('SIGHUP ignored: files that can change are read again when they do')
  })
}
