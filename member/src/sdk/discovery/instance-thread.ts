// The program's side of the thread with the agent. It restarts a thread that fails, and ties the
// handover of the seat to the end of the process, however the program brings that about.

import { isMainThread, type Worker } from 'node:worker_threads'
import { systemClock, systemTimers, type TimerHandle } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { EXIT_FAILED } from '../../../../lib/process/exit-codes.ts'
import { collectBeforeExit } from '../../../../lib/process/exit-collection.ts'
import { HANDOVER_MS_MAX } from '../../server/discovery/decide.ts'
import type { Phase } from '../../server/discovery/report.ts'
import { startThread } from '../../server/start-thread.ts'
import { passiveListenerCount } from '../embed/managed/supervisor.ts'
import { deserializeError } from '../embed/serialized-error.ts'
import type { FromInstance, InstanceData } from './thread.ts'

const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const
/** This marks the signal listeners of every copy of this module, which are not the program's. */
const OWN_LISTENER = Symbol.for('raftbase.stopListener')
/** A member with a hung disk never stops. */
const CLOSE_MS_MAX = HANDOVER_MS_MAX + 4000
const RESTART_MS = 2000
/** A second Ctrl-C ends the process without a handover. npm repeats the first one at once. */
const REPEATED_SIGNAL_MS = 1000

interface ThreadListener {
  message(message: Exclude<FromInstance, { type: 'ended' }>): void
  failed(error: Error): void
  /** The process has had a signal to stop. Unless the program handles it, the process should exit. */
  signalled(signal: { readonly isHandled: boolean }): void
}

export class InstanceThread {
  readonly #data: InstanceData
  readonly #listener: ThreadListener
  readonly #ended = Promise.withResolvers<void>()
  #worker: Worker | undefined
  #restart: TimerHandle | undefined
  #phase: Phase = 'running'
  #signalledAtMs: number | undefined

  /** Throws CONFIG_INVALID if the thread's file is missing. */
  constructor(data: Omit<InstanceData, 'ended'>, listener: ThreadListener) {
    const ended = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
    this.#data = { ...data, ended }
    this.#listener = listener
    this.#start()
    if (!isMainThread) return
    Object.assign(this.#onSignal, { [OWN_LISTENER]: true })
    // This listener comes first, so that it still counts a handler that was added with `once`.
    for (const signal of STOP_SIGNALS) process.prependListener(signal, this.#onSignal)
    process.on('exit', this.#onExit)
    collectBeforeExit()
  }

  beginStop(): void {
    if (this.#phase === 'running') this.#enter('stopping')
  }

  /** Resolves after the handover, within a bound. Never rejects. */
  async close(): Promise<void> {
    this.#enter('closed')
    this.#restart?.cancel()
    const limit = systemTimers.after(CLOSE_MS_MAX, this.#ended.resolve)
    if (this.#worker !== undefined) await this.#ended.promise
    limit.cancel()
    void this.#worker?.terminate()
    for (const signal of STOP_SIGNALS) process.off(signal, this.#onSignal)
    process.off('exit', this.#onExit)
  }

  #enter(phase: Phase): void {
    this.#phase = phase
    this.#worker?.postMessage(phase, [])
  }

  #start(): void {
    Atomics.store(this.#data.ended, 0, 0)
    const worker = startThread('raftbase-instance', { workerData: this.#data, name: 'raftbase' })
    this.#worker = worker
    if (this.#phase !== 'running') this.#enter(this.#phase)
    worker.on('message', (message: FromInstance) => {
      if (message.type !== 'ended') return this.#listener.message(message)
      if (message.error !== undefined) this.#listener.failed(deserializeError(message.error))
      // A DNS lookup or a TLS handshake could keep the thread alive for seconds.
      void worker.terminate()
    })
    worker.on('error', (cause: unknown) => {
      this.#listener.failed(new RaftbaseError('INTERNAL', String(cause), { cause }))
    })
    worker.on('exit', () => this.#onThreadExit())
  }

  #onThreadExit(): void {
    this.#worker = undefined
    if (this.#phase === 'closed') return this.#ended.resolve()
    this.#restart = systemTimers.after(RESTART_MS, () => {
      try {
        this.#start()
      } catch (error) {
        this.#listener.failed(error as Error)
        this.#onThreadExit()
      }
    })
  }

  readonly #onSignal = (signal: NodeJS.Signals): void => {
    this.beginStop()
    const others = process.listeners(signal).filter((listener) => !(OWN_LISTENER in listener))
    const isHandled = others.length > passiveListenerCount()
    const nowMs = systemClock.monotonicMs()
    this.#signalledAtMs ??= nowMs
    if (signal === 'SIGINT' && !isHandled && nowMs - this.#signalledAtMs > REPEATED_SIGNAL_MS) {
      process.off('exit', this.#onExit)
      process.exit(EXIT_FAILED)
    }
    this.#listener.signalled({ isHandled })
  }

  /** The thread still runs here, so a program that calls `process.exit` or crashes hands over too. */
  readonly #onExit = (): void => {
    if (this.#worker === undefined) return
    this.#enter('closed')
    Atomics.wait(this.#data.ended, 0, 0, CLOSE_MS_MAX)
  }
}
