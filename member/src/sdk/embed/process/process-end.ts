// The only module of the library that listens for signals, uncaught errors and the exit, or ends the
// program's process. Each open cluster gets time to stop its thread. The process then ends as it
// would have without raftbase: with the same error, exit code or signal.

import { constants } from 'node:os'
import { inspect } from 'node:util'
import { runInNewContext } from 'node:vm'
import { isMainThread } from 'node:worker_threads'
import { systemClock } from '../../../../../lib/clock.ts'
import { hasCode } from '../../../../../lib/errors.ts'
import { EXIT_CLEAN, EXIT_FAILED } from '../../../../../lib/process/exit-codes.ts'
import { collectBeforeExit, isCollectionQuick } from '../../../../../lib/process/exit-collection.ts'
import { printError } from '../../../../../lib/process/terminal.ts'
import { isTransient } from '../../../client/failures.ts'
import { hideListener } from './hidden-listener.ts'

const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const
type StopSignal = (typeof STOP_SIGNALS)[number]
type Listener = Parameters<NodeJS.EventEmitter['off']>[1]

/** All copies of this module share one `ProcessEnd`, so its public methods must stay compatible. */
const SHARED = Symbol.for('raftbase.processEnd')
/** npm repeats a Ctrl-C at once. Only a later one is a person's second. */
const REPEATED_SIGNAL_MS = 1000
/** Only Node.js can print an error with its source line, so a crash waits this long for that. */
const CRASH_REPORT_MS = 200
const EXIT_POLL_MS = 10
const CAUSES_MAX = 8

/** What an open cluster does when the process ends. Each hook bounds its own wait. */
export interface EndHooks {
  /** Runs before the program's own handlers. */
  signalled?(event: { readonly signal: StopSignal; readonly isHandled: boolean }): void
  /** A signal that the program does not handle takes effect after this. It never rejects. */
  stop?(): Promise<void>
  /** Acts as `exiting`, but ends before any member stops. It also runs before a fatal signal. */
  releasing?(): (() => boolean) | undefined
  /** Only threads still run now. The exit waits until the returned function returns true. */
  exiting?(): () => boolean
  /** True if the program has closed the cluster, which nevertheless keeps the process alive. */
  isLingering?(): boolean
}

/** Returns a function that removes the hooks. In a worker thread they never run. */
export function beforeProcessEnd(hooks: EndHooks): () => void {
  return isMainThread ? processEnd().add(hooks) : () => undefined
}

/** Exits with `process.exitCode`, even if a signal is about to end the process. */
export function exitProcess(): never {
  if (isCollectionQuick()) collectBeforeExit()
  return processEnd().exit(process.exitCode ?? EXIT_CLEAN)
}

/** Returns a function that tells whether a thread has set this shared cell, or the time is up. */
export function untilSet(cell: Int32Array, timeoutMs: number): () => boolean {
  const timeoutAtMs = systemClock.monotonicMs() + timeoutMs
  return () => Atomics.load(cell, 0) !== 0 || systemClock.monotonicMs() >= timeoutAtMs
}

export function sharedCell(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
}

function processEnd(): ProcessEnd {
  if (!(SHARED in process)) Object.defineProperty(process, SHARED, { value: new ProcessEnd() })
  return Reflect.get(process, SHARED) as ProcessEnd
}

class ProcessEnd {
  readonly #hooks = new Set<EndHooks>()
  #signalledAtMs: number | undefined
  /** The program has not handled this signal, so it ends the process after the hooks. */
  #fatalSignal: StopSignal | undefined
  /** True after a second Ctrl-C. Nothing is waited for any more. */
  #isInterrupted = false
  /** The uncaught error that Node.js will print after the listeners of `exit`. */
  #crash: { readonly error: unknown } | undefined
  #restoreKill: (() => void) | undefined
  #showListener: (() => void) | undefined

  add(hooks: EndHooks): () => void {
    this.#hooks.add(hooks)
    this.#updateListeners()
    return () => {
      this.#hooks.delete(hooks)
      this.#updateListeners()
    }
  }

  exit(exitCode: number | string): never {
    this.#fatalSignal = undefined
    process.exit(exitCode)
  }

  #updateListeners(): void {
    const wantsSignals = [...this.#hooks].some((hooks) => hooks.signalled !== undefined)
    const wantsExit = this.#hooks.size > 0 || this.#fatalSignal !== undefined
    for (const signal of STOP_SIGNALS) setListener(signal, this.#onSignal, wantsSignals)
    setListener('uncaughtExceptionMonitor', this.#onUncaught, wantsExit)
    setListener('newListener', this.#onNewListener, wantsExit)
    setListener('exit', this.#onExit, wantsExit)
    this.#moveExitLast()
    if (wantsSignals) return
    this.#restoreKill?.()
    this.#restoreKill = undefined
    this.#showListener?.()
    this.#showListener = undefined
    this.#signalledAtMs = undefined
    this.#isInterrupted = false
  }

  readonly #onNewListener = (event: unknown, listener: unknown): void => {
    if (event === 'exit' && listener !== this.#onExit) queueMicrotask(() => this.#moveExitLast())
  }

  /** The program's own listeners, which may flush its log, do not wait for a handover. */
  #moveExitLast(): void {
    if (process.listenerCount('exit', this.#onExit) === 0) return
    process.off('exit', this.#onExit).on('exit', this.#onExit)
  }

  #isHandled(signal: StopSignal): boolean {
    const others = process.listeners(signal).filter((one) => one !== this.#onSignal)
    return others.length > passiveListenerCount()
  }

  readonly #onSignal = (signal: StopSignal): void => {
    // A program that calls `process.emit('SIGINT')` passes no name, and only means its handlers.
    const isHandled = !STOP_SIGNALS.includes(signal) || this.#isHandled(signal)
    const nowMs = systemClock.monotonicMs()
    this.#signalledAtMs ??= nowMs
    if (signal === 'SIGINT' && nowMs - this.#signalledAtMs > REPEATED_SIGNAL_MS) {
      this.#isInterrupted = true
      if (!isHandled || [...this.#hooks].some((hooks) => hooks.isLingering?.())) this.#endBy(signal)
    }
    this.#restoreKill ??= interceptOwnSignals(this.#onRaised)
    // signal-exit has to see this listener, or it would cut a handler from `once` short.
    if (isHandled && passiveListenerCount() === 0)
      this.#showListener ??= hideListener(this.#onSignal)
    for (const hooks of this.#hooks) hooks.signalled?.({ signal, isHandled })
    if (!isHandled) void this.#stopAndEnd(signal)
  }

  readonly #onRaised = (signal: StopSignal): boolean => {
    this.#signalledAtMs = systemClock.monotonicMs()
    if (this.#isHandled(signal)) return false
    if (this.#isInterrupted) this.#endBy(signal)
    void this.#stopAndEnd(signal)
    return true
  }

  async #stopAndEnd(signal: StopSignal): Promise<void> {
    if (this.#fatalSignal !== undefined) return
    this.#fatalSignal = signal
    process.prependListener('uncaughtException', this.#onErrorDuringStop)
    await Promise.all([...this.#hooks].map(async (hooks) => hooks.stop?.()))
    this.#endBy(signal)
  }

  /** The stop rejects the program's locks and calls, which it has no reason to expect. */
  readonly #onErrorDuringStop = (error: unknown): void => {
    if (followsFromStop(error) || process.listenerCount('uncaughtException') > 1) return
    printCrash(error)
    this.exit(EXIT_FAILED)
  }

  #endBy(signal: StopSignal): never {
    const isHandled = this.#isHandled(signal)
    this.#fatalSignal = undefined
    if (!this.#isInterrupted) this.#release()
    this.#hooks.clear()
    this.#updateListeners()
    // Passive listeners are alone now, and run their callbacks.
    if (!isHandled) process.emit(signal, signal)
    process.removeAllListeners(signal).kill(process.pid, signal)
    // The kernel ignores that signal in process 1 of a container.
    process.exit(128 + constants.signals[signal])
  }

  readonly #onUncaught = (error: unknown): void => {
    if (process.listenerCount('uncaughtException') > 0) return
    if (process.hasUncaughtExceptionCaptureCallback()) return
    this.#crash = { error }
    this.#moveExitLast()
  }

  readonly #onExit = (): void => {
    if (this.#isInterrupted) return
    this.#release()
    const waits = [...this.#hooks].flatMap((hooks) => hooks.exiting?.() ?? [])
    const isDone = (): boolean => waits.filter((hasEnded) => !hasEnded()).length === 0
    const crash = this.#crash
    if (crash !== undefined) {
      if (block(isDone, systemClock.monotonicMs() + CRASH_REPORT_MS)) return
      printCrash(crash.error)
    }
    this.#blockUnlessInterrupted(isDone)
    // This keeps Node.js from printing the error again. It has already set the exit code.
    if (crash !== undefined) process.exit()
    if (this.#fatalSignal !== undefined) this.#endBy(this.#fatalSignal)
  }

  #release(): void {
    const waits = [...this.#hooks].flatMap((hooks) => hooks.releasing?.() ?? [])
    for (const hasEnded of waits) block(hasEnded, Infinity)
  }

  /** No listener runs in a blocked thread, but `breakOnSigint` works there, even in process 1. */
  #blockUnlessInterrupted(isDone: () => boolean): void {
    if (block(isDone, (this.#signalledAtMs ?? Infinity) + REPEATED_SIGNAL_MS)) return
    try {
      runInNewContext('wait()', { wait: () => block(isDone, Infinity) }, { breakOnSigint: true })
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_INTERRUPTED') throw error
      this.#endBy('SIGINT')
    }
  }
}

/** The listener comes first, so that it still counts a handler that was added with `once`. */
function setListener(event: string, listener: Listener, isOn: boolean): void {
  const emitter: NodeJS.EventEmitter = process
  if (!isOn) emitter.off(event, listener)
  else if (!emitter.rawListeners(event).includes(listener)) emitter.prependListener(event, listener)
}

/** Blocks this thread, and returns false if the time is up first. */
function block(isDone: () => boolean, timeoutAtMs: number): boolean {
  const neverSet = sharedCell()
  while (!isDone()) {
    if (systemClock.monotonicMs() >= timeoutAtMs) return false
    Atomics.wait(neverSet, 0, 0, EXIT_POLL_MS)
  }
  return true
}

/**
 * Frameworks such as NestJS raise their signal again after their cleanup. A listener cannot tell that
 * from a second Ctrl-C, so this wraps `process.kill` until the returned function is called. A signal
 * for which `takes` returns true is not sent.
 */
function interceptOwnSignals(takes: (signal: StopSignal) => boolean): () => void {
  const original = Reflect.get(process, 'kill')
  let isActive = true
  const kill: typeof original = (pid, given = 'SIGTERM') => {
    const signal = STOP_SIGNALS.find((name) => given === name || given === constants.signals[name])
    if (isActive && pid === process.pid && signal !== undefined && takes(signal)) return true
    return original.call(process, pid, given)
  }
  process.kill = kill
  return () => {
    isActive = false
    if (process.kill === kill) process.kill = original
  }
}

/**
 * Many libraries load the package signal-exit, whose listeners do nothing while a signal has any
 * other. Its versions 3 and 4 publish their numbers, so that they are not taken for handlers.
 */
function passiveListenerCount(): number {
  const emitters = [
    Reflect.get(process, '__signal_exit_emitter__'),
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
  ] as readonly ({ readonly count?: number } | undefined)[]
  return emitters.reduce((sum, emitter) => sum + (emitter?.count ?? 0), 0)
}

/** An AbortError, for example, has the lost lock as its cause. */
function followsFromStop(error: unknown): boolean {
  for (let one = error, i = 0; one instanceof Error && i < CAUSES_MAX; one = one.cause, i++) {
    if (hasCode(one, 'LOCK_LOST') || isTransient(one)) return true
  }
  return false
}

function printCrash(error: unknown): void {
  const text = inspect(error, { customInspect: false, depth: 5 })
  printError(`${text}\n\nNode.js ${process.version}\n`)
}

/** A stopped process counts as alive, and so does another one that has got the same ID. */
export function hasProcessEnded(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH'
  }
}
