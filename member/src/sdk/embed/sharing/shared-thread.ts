// Stands in for a member's thread, so that all who open one data directory share one member. It is
// a guest while another runs the member, and starts the thread when nobody does. The program's
// EmbeddedMember sees one thread throughout (docs/runtimes.md#workers-on-one-machine).

import cluster from 'node:cluster'
import { EventEmitter } from 'node:events'
import type { Worker } from 'node:worker_threads'
import { systemClock, systemTimers, type TimerHandle } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { PREDECESSOR_WAIT_MS, startMemberThread, type ThreadOptions } from '../member-thread.ts'
import { Outbox } from '../outbox.ts'
import { unpack } from '../port-codec.ts'
import type { FromMember, ToMember } from '../port-messages.ts'
import { serializeError } from '../serialized-error.ts'
import { pauseBeforeExit } from './exit-pause.ts'
import { GuestCalls, TICK_MS } from './guest-calls.ts'
import type { HostNotice } from './host.ts'
import { dialHost, HANDOVER_MS, Link } from './link.ts'

/** A host gets at least this long from taking its lock until it accepts guests. */
const HOST_WAIT_MS = 3000
const RETRY_MS_MIN = 20
const RETRY_MS_MAX = 1000
const NOT_SHARED =
  'the data directory is in use by a member that this program cannot share, because it has another name or peerUrl, runs in another container, or does not answer: use the same settings, stop that member, or choose another dataDir'

export class SharedThread extends EventEmitter {
  readonly #options: ThreadOptions
  readonly #calls = new GuestCalls((id, status) => {
    this.#deliver({ type: 'end', id, status, message: undefined })
  })
  readonly #ticker = systemTimers.every(TICK_MS, () => this.#calls.tick())
  #leave: (() => void) | undefined
  #thread: Worker | undefined
  /** A host stays one until it stops, and its messages pass through unread. */
  #isHost = false
  #hasStarted = false
  #isStopping = false
  /** Until then, the thread waits for ports and files that its predecessor still holds. */
  #waitUntilMs = systemClock.monotonicMs() + (cluster.isWorker ? PREDECESSOR_WAIT_MS : 0)

  constructor(options: ThreadOptions) {
    super()
    this.#options = options
    void this.#run()
  }

  postMessage(batch: readonly unknown[]): void {
    if (this.#isHost) return this.#thread!.postMessage(batch, [])
    for (const message of unpack<ToMember>(batch)) {
      if ('id' in message) this.#calls.send(message)
      else if (message.type === 'stop') {
        this.#isStopping = true
        this.#thread?.postMessage([message], [])
        this.#leave?.()
      }
    }
  }

  async #run(): Promise<void> {
    const exitCode = await this.#follow().catch((error: unknown) => {
      this.#deliver({ type: 'refused', error: serializeError(error) })
    })
    this.#ticker.cancel()
    if (exitCode === undefined) this.#deliver({ type: 'stopped' })
    this.emit('exit', exitCode ?? 0)
  }

  /** Returns the exit code of the thread, if the member ended in this process. */
  async #follow(): Promise<number | undefined> {
    let lockedSinceMs: number | undefined
    while (!this.#isStopping) {
      const found: unknown = await dialHost(this.#options.config).catch((error: unknown) => error)
      if (found instanceof Link) {
        await this.#visit(found)
        lockedSinceMs = undefined
        continue
      }
      const exitCode = await this.#maybeHost()
      if (exitCode !== undefined || this.#isStopping) return exitCode
      const nowMs = systemClock.monotonicMs()
      lockedSinceMs ??= nowMs
      if (nowMs > Math.max(lockedSinceMs + HOST_WAIT_MS, this.#waitUntilMs)) {
        const details = { directory: this.#options.config.dataDir }
        throw new RaftbaseError('DATA_DIR_LOCKED', NOT_SHARED, { details, cause: found })
      }
      const pauseMs = Math.min(RETRY_MS_MIN + nowMs - lockedSinceMs, RETRY_MS_MAX)
      await new Promise<void>((resolve) => systemTimers.after(pauseMs, resolve))
    }
    return undefined
  }

  /** Uses the host's member until one of the two stops. */
  async #visit(link: Link): Promise<void> {
    const close = (): void => void link.socket.destroy()
    let leaving: TimerHandle | undefined
    const leave = (): void => {
      this.#calls.hold()
      leaving ??= systemTimers.after(HANDOVER_MS, close)
      if (this.#calls.isIdle) close()
    }
    this.#leave = leave
    if (this.#isStopping) leave()
    try {
      await link.receive((batch) => {
        for (const message of unpack<FromMember>(batch)) {
          if (message.type === 'end') this.#calls.forget(message.id)
          if (message.type === 'started') this.#started(link)
          else if (message.type === 'stopped') leave()
          else this.#deliver(message)
        }
        if (leaving !== undefined) leave()
      })
    } finally {
      close()
      leaving?.cancel()
      this.#leave = undefined
    }
    if (!this.#isStopping) this.#calls.disconnected()
    if (this.#hasStarted) this.#waitUntilMs = systemClock.monotonicMs() + PREDECESSOR_WAIT_MS
  }

  /** Runs the member and returns the thread's exit code, unless another host or a stop comes first. */
  async #maybeHost(): Promise<number | undefined> {
    if (this.#isStopping) return undefined
    const predecessorWaitMs = this.#waitUntilMs - systemClock.monotonicMs()
    const thread = startMemberThread({ ...this.#options, isShared: true, predecessorWaitMs })
    this.#thread = thread
    const notices = new Set<HostNotice>()
    thread.on('error', (error) => this.emit('error', error))
    thread.on('message', (batch: HostNotice | readonly unknown[]) => {
      if (batch === 'otherProcess' && !notices.has(batch)) pauseBeforeExit(thread)
      if (typeof batch === 'string') notices.add(batch)
      else if (this.#isHost) this.emit('message', batch)
      else if (Array.isArray(batch)) this.#receiveWhileStarting(thread, batch)
    })
    const exitCode = await new Promise<number>((resolve) => thread.once('exit', resolve))
    return !this.#isHost && (notices.has('otherHost') || this.#isStopping) ? undefined : exitCode
  }

  #receiveWhileStarting(thread: Worker, batch: readonly unknown[]): void {
    for (const message of unpack<FromMember>(batch)) {
      if (message.type === 'started') {
        this.#isHost = true
        this.#ticker.cancel()
        this.#started(thread)
      } else if (message.type !== 'refused' || !this.#isStopping) this.#deliver(message)
    }
  }

  #started(member: Link | Worker): void {
    this.#calls.release(new Outbox(member))
    if (!this.#hasStarted) this.#deliver({ type: 'started' })
    this.#hasStarted = true
  }

  /** An error in one of the program's listeners must reach the program, and not end the link. */
  #deliver(message: FromMember): void {
    try {
      this.emit('message', [message])
    } catch (error) {
      systemTimers.endOfTurn(() => {
        throw error
      })
    }
  }
}
