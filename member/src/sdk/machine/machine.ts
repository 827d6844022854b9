// A replicated state machine that the application defines. Every program applies its commands once
// and in the same order. This class is the public API, and connects the parts in machine/: the
// proposer writes entries, the follower reads them, the replica applies them, and checkpoints bound
// the log.

import { setMaxListeners } from 'node:events'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { type RpcClient, closedError } from '../../client/rpc-client.ts'
import type { CallOptions } from '../../client/channel.ts'
import { isTransient } from '../../client/failures.ts'
import type { Keys } from '../keys.ts'
import { Checkpoints } from './checkpoints.ts'
import { Follower } from './follower.ts'
import { detach, lookAt } from './isolation.ts'
import { type Head, type Item, Layout, type LogEntry, type OldHead } from './layout.ts'
import { Alarm, Pacer } from './pacing.ts'
import { Proposer } from './proposer.ts'
import { commandLine, type Outcome, Replica } from './replica.ts'
import { type Roster, Seniority } from './seniority.ts'
import { Storage } from './storage.ts'
import { type AppliedCommand, type SubscribeOptions, Subscription } from './subscriptions.ts'
import { checkDefinition, type MachineDefinition } from './definition.ts'
import {
  CALL_VALIDATORS,
  checkArgument,
  checkOptions,
  FLAG,
  FUNCTION,
  type Validators,
} from '../options.ts'
import { followsFromClose } from '../own-close.ts'
import { named } from '../tracing/call-errors.ts'
import { runCall } from '../tracing/calls.ts'

/** A program that could not fire a timer retries after this time. */
const TICK_RETRY_MS = 1000
const UPGRADE_MS = 60_000

export interface MachineReadOptions extends CallOptions {
  /** Uses the local copy, which needs no majority but may be stale. */
  readonly isLocal?: boolean | undefined
}

/** @internal */
export const MACHINE_READ_VALIDATORS: Validators<MachineReadOptions> = {
  isLocal: FLAG,
  ...CALL_VALIDATORS,
}

/** @internal The options that the member or test that opens a machine passes to it. */
export interface MachineHost {
  /** Tests and simulations request a checkpoint after this many entries. */
  readonly snapshotEvery?: number | undefined
  readonly onSnapshotFailure?: (error: unknown) => void
  /** A timer's command has no `propose` that could reject with its error. It must not throw. */
  readonly onTimerFailure?: (error: unknown, timer: string) => void
  /** If it is given, the program that has had the machine open longest writes the snapshots. */
  readonly roster?: Roster
  /** It is called when `version` or `isVerified` may have changed. */
  readonly onChange?: () => void
  /** If it is given, `activate` calls it and leaves the rules as they are. */
  readonly deferActivation?: (() => void) | undefined
}

/**
 * A replicated state machine, as `cluster.machine` opens it. If it stops, such as with
 * MACHINE_DIVERGED or MACHINE_DAMAGED, `closed` and every call reject with the reason.
 */
export class Machine<State, Command, Result> {
  /** The name in the machine's definition. */
  readonly name: string
  readonly #host: MachineHost
  readonly #seniority: Seniority | undefined
  readonly #knownVersion: number
  readonly #rpc: RpcClient
  readonly #storage: Storage
  readonly #replica: Replica<State, Command, Result>
  readonly #pacer: Pacer
  readonly #follower: Follower
  readonly #checkpoints: Checkpoints
  readonly #proposer: Proposer
  readonly #subscriptions = new Set<Subscription<AppliedCommand<Command, Result>>>()
  readonly #aborter = new AbortController()
  readonly #ended = Promise.withResolvers<void>()
  readonly #timerAlarm: Alarm
  readonly #quietAlarm: Alarm
  /** The machine's time minus the monotonic clock. Time goes on if a wall clock has run ahead. */
  #timeOffsetMs = -Infinity
  #mayTick = false

  /** @internal Resolves once everything that had been committed before has been applied. */
  static async open<State, Command, Result>(
    rpc: RpcClient,
    keys: Keys,
    definition: MachineDefinition<State, Command, Result>,
    host: MachineHost = {},
    options: MachineReadOptions = {},
  ): Promise<Machine<State, Command, Result>> {
    checkDefinition(definition)
    checkOptions('machine', options, MACHINE_READ_VALIDATORS)
    const { signal, ...load } = options
    signal?.throwIfAborted()
    const machine = new Machine(rpc, keys, definition, host)
    const onAbort = (): void => machine.#end({ error: signal?.reason })
    signal?.addEventListener('abort', onAbort)
    try {
      await machine.#follower.start(load)
    } finally {
      signal?.removeEventListener('abort', onAbort)
    }
    machine.#aborter.signal.throwIfAborted()
    // The program gets its turn to subscribe before an overdue timer fires.
    machine.#mayTick = true
    machine.#scheduleTick()
    rpc.timeObserver?.addMachine({
      runTimers: (untilMs, call) => machine.#runTimers(untilMs, call),
      close: () => machine.close(),
      ended: machine.#aborter.signal,
    })
    void machine.#seniority?.run(machine.#proposer)
    return machine
  }

  private constructor(
    rpc: RpcClient,
    keys: Keys,
    definition: MachineDefinition<State, Command, Result>,
    host: MachineHost,
  ) {
    const { snapshotEvery: entriesMax, onSnapshotFailure: onFailure, roster } = host
    const changed = (): void => host.onChange?.()
    const { signal } = this.#aborter
    // Every request in flight listens to this signal, and the proposer bounds their number.
    setMaxListeners(0, signal)
    const storage = new Storage(rpc, new Layout(definition.name), signal)
    const parts = { rpc, keys, storage, signal, fail: (error: unknown) => this.#end({ error }) }
    const [replica, pacer] = [new Replica(definition), new Pacer(rpc, signal)]
    const follower = new Follower(parts, {
      restore: (head, pieces) => this.#restore(head, pieces),
      apply: (entry, isLive) => this.#apply(entry, isLive),
      pieceWritten: (piece) => this.#checkpoints.pieceWritten(piece),
      headWritten: (head) => this.#checkpoints.compare(head).then(changed),
    })
    const checkpoints = new Checkpoints({
      ...parts,
      follower,
      replica,
      pacer,
      entriesMax,
      onFailure,
    })
    const seniority = roster && new Seniority({ ...parts, roster, follower, checkpoints, changed })
    this.name = definition.name
    this.#host = host
    this.#seniority = seniority
    this.#knownVersion = definition.version
    this.#rpc = rpc
    this.#storage = storage
    this.#replica = replica
    this.#pacer = pacer
    this.#follower = follower
    this.#checkpoints = checkpoints
    this.#proposer = new Proposer({
      ...parts,
      follower,
      checkpoints,
      seniority,
      now: () => this.#now(),
    })
    this.#timerAlarm = new Alarm(rpc, () => void this.#tick())
    // If it fails, the next command sets the alarm again.
    this.#quietAlarm = new Alarm(
      rpc,
      () => void this.#proposer.checkpoint().catch((error: unknown) => checkpoints.failed(error)),
    )
    // The rejection may go unhandled, because `propose` and `read` report the error too.
    this.closed.catch(() => undefined)
  }

  /** Resolves after `close`, and rejects if the machine stops with an error. */
  get closed(): Promise<void> {
    return this.#ended.promise
  }

  /** The active version of the rules. */
  get version(): number {
    return this.#replica.version
  }

  /**
   * The storage format. Format 1 has no time, random numbers or timers. An empty machine has none.
   */
  get format(): 1 | 2 | undefined {
    return this.#follower.storedLog.format
  }

  /** The error from storing or cleaning up after a snapshot. The next snapshot clears it. */
  get snapshotError(): unknown {
    return this.#checkpoints.failure
  }

  /** @internal */
  get isVerified(): boolean {
    return this.#seniority?.isVerified ?? true
  }

  /**
   * Every program applies the command once. Resolves with a copy of what `apply` returns here. The
   * command must be JSON. Rejects with the error of `apply`, with OVERLOADED if 10,000 commands are
   * pending, with NO_SPACE in a full store, and with OUTCOME_UNKNOWN after a timeout or if this
   * program had to catch up from a snapshot.
   * @example
   * const left = await stock.propose({ count: 2 })
   */
  propose(command: Command, options: CallOptions = {}): Promise<Result> {
    return runCall(this.#rpc, { name: 'machine.propose', target: this.name, options }, async () => {
      checkOptions('propose', options, CALL_VALIDATORS)
      const proposed = this.#proposer.propose(commandLine(command), options)
      return (await this.#rpc.unfinished.track(proposed)) as Result
    })
  }

  /**
   * Calls `look` with a read-only view of the state, which includes every acknowledged command
   * unless `isLocal` is set. Resolves with a copy of its result.
   * @example
   * const left = await stock.read((state) => state.left)
   */
  read<T>(look: (state: State) => T, options: MachineReadOptions = {}): Promise<T> {
    return runCall(this.#rpc, { name: 'machine.read', target: this.name, options }, async () => {
      checkArgument('read', 'look', look, FUNCTION)
      checkOptions('read', options, MACHINE_READ_VALIDATORS)
      this.#aborter.signal.throwIfAborted()
      options.signal?.throwIfAborted()
      if (options.isLocal !== true) await this.#follower.catchUp(options)
      return lookAt(this.#replica.state, look)
    })
  }

  /**
   * Yields the commands that this program applies from this call on, in order, until `close`.
   * Rather than skip one, it throws OVERLOADED when 100,000 commands or 64 MiB are unread, and
   * REVISION_COMPACTED when the program had to catch up from a snapshot.
   * @example
   * for await (const { command, result } of stock.subscribe({ signal })) console.log(command, result)
   */
  subscribe(
    options: SubscribeOptions = {},
  ): AsyncIterableIterator<AppliedCommand<Command, Result>> {
    checkOptions('subscribe', options, { signal: CALL_VALIDATORS.signal })
    const call = { name: 'machine.subscribe', target: this.name, options }
    if (this.#aborter.signal.aborted) throw named(this.#aborter.signal.reason, call)
    const { signal } = options
    const onAbort = (): void => subscription.cancel({ error: signal?.reason })
    const subscription = new Subscription<AppliedCommand<Command, Result>>(call, () => {
      this.#subscriptions.delete(subscription)
      signal?.removeEventListener('abort', onAbort)
    })
    this.#subscriptions.add(subscription)
    signal?.addEventListener('abort', onAbort)
    if (signal?.aborted === true) onAbort()
    return subscription
  }

  /**
   * Activates the newest rules that this program knows. In a pod of a RaftCluster it does nothing,
   * because the operator activates them after the rollout. A program that lacks the version stops
   * its machine with LEVEL_UNSUPPORTED.
   * @example
   * // Deploy the new version to every program first.
   * await stock.activate()
   */
  activate(options: CallOptions = {}): Promise<void> {
    return runCall(
      this.#rpc,
      { name: 'machine.activate', target: this.name, options },
      async () => {
        checkOptions('activate', options, CALL_VALIDATORS)
        const { deferActivation } = this.#host
        if (deferActivation === undefined) await this.activateVersion(this.#knownVersion, options)
        else if (this.#knownVersion > this.version) deferActivation()
      },
    )
  }

  /** @internal */
  async activateVersion(version: number, options: CallOptions): Promise<void> {
    if (version > this.#knownVersion) {
      const message = `this program knows the rules only up to version ${this.#knownVersion}: upgrade every program first`
      throw new RaftbaseError('LEVEL_UNSUPPORTED', message, { details: { field: 'version' } })
    }
    if (version > this.version) await this.#proposer.propose(JSON.stringify({ version }), options)
  }

  /**
   * Converts the machine to format 2 permanently. Programs that know only format 1 stop with
   * LEVEL_UNSUPPORTED. It is idempotent, so every program may call it at startup.
   * @example
   * if (stock.format === 1) await stock.upgrade()
   */
  upgrade(options: CallOptions = {}): Promise<void> {
    return runCall(this.#rpc, { name: 'machine.upgrade', target: this.name, options }, () =>
      this.#upgrade(options),
    )
  }

  async #upgrade(options: CallOptions): Promise<void> {
    checkOptions('upgrade', options, CALL_VALIDATORS)
    this.#aborter.signal.throwIfAborted()
    const { clock } = this.#rpc.running
    const timeoutAtMs = clock.monotonicMs() + (options.timeoutMs ?? UPGRADE_MS)
    if (this.format !== 2) await this.#checkpoints.withFreeSpace(() => this.#beginFormat2(options))
    await this.#follower.catchUp(options).catch((cause: unknown) => {
      // The machine may have format 2 by now.
      if (!isTransient(cause) || this.#aborter.signal.aborted) throw cause
      throw new RaftbaseError('OUTCOME_UNKNOWN', (cause as Error).message, { cause })
    })
    while (this.#follower.storedLog.needsOldKeys) {
      const { waiters } = this.#follower
      let hasSettled = false
      const checkpoint = this.#proposer.checkpoint()
      const settled = (): void => {
        hasSettled = true
        waiters.changed()
      }
      checkpoint.then(settled, settled)
      const leftMs = timeoutAtMs - clock.monotonicMs()
      if (leftMs <= 0 || !(await waiters.until(() => hasSettled, leftMs, options.signal))) {
        const message = 'no snapshot of format 2 was stored in time'
        throw this.#rpc.timeoutError(message, 'OUTCOME_UNKNOWN')
      }
      await checkpoint
    }
  }

  /**
   * Stops the machine in this program. Its state stays in the cluster.
   * @example
   * stock.close()
   */
  close(): void {
    this.#end(undefined)
  }

  [Symbol.dispose](): void {
    this.close()
  }

  async #beginFormat2(options: CallOptions): Promise<void> {
    try {
      await this.#storage.beginFormat2('always', options)
    } catch (error) {
      // Covered commands were kept only for 0.2.0 programs, and the caller says that none is left.
      const { coveredRevision } = this.#follower.storedLog
      if (hasCode(error, 'NO_SPACE')) await this.#storage.dropEntries('oldEntry', coveredRevision)
      throw error
    }
  }

  async #restore(head: Head | OldHead, pieces: readonly Uint8Array[]): Promise<void> {
    if ('index' in head) await this.#pacer.run(this.#replica.restore(head, pieces))
    else this.#replica.restoreOld(head, pieces)
    this.#checkpoints.restored()
    this.#host.onChange?.()
    this.#scheduleTick()
    const message =
      'this program fell behind and resumed from a snapshot: subscribe again, then read the state'
    for (const subscription of this.#subscriptions) {
      subscription.end({ error: new RaftbaseError('REVISION_COMPACTED', message) })
    }
  }

  async #apply(entry: LogEntry, isLive: boolean): Promise<void> {
    const [replica, checkpoints] = [this.#replica, this.#checkpoints]
    const batch = this.#proposer.claim(entry.key)
    const { commandCount, version } = replica
    let position = 0
    const report = (outcome: Outcome): void => {
      const proposal = outcome.timer === undefined ? batch?.[position++] : undefined
      if (outcome.hasThrown) proposal?.reject(detach(outcome.value))
      else proposal?.resolve(detach(outcome.value))
      if (outcome.hasThrown && outcome.timer !== undefined) {
        this.#host.onTimerFailure?.(detach(outcome.value), outcome.timer)
      }
      this.#publish(outcome)
    }
    await this.#pacer.run(replica.apply(entry, report))
    if (replica.version !== version) this.#host.onChange?.()
    const isOwn = batch !== undefined
    await checkpoints.applied(entry, { isOwn, isLive })
    this.#aborter.signal.throwIfAborted()
    this.#scheduleTick()
    const hasCommands = replica.commandCount > commandCount
    if (this.#seniority !== undefined) {
      this.#seniority.applied(entry, { index: replica.index, isOwn, hasCommands })
    } else if (checkpoints.lastIndex === replica.index) this.#quietAlarm.clear()
    else if (isOwn && hasCommands && this.#quietAlarm.atMs === Infinity) {
      this.#quietAlarm.set(this.#rpc.clock.monotonicMs() + checkpoints.quietMs)
    }
  }

  #publish({ line, timer, hasThrown, value }: Outcome): void {
    if (line === undefined) return
    const { now, version, commandCount: number } = this.#replica
    for (const subscription of this.#subscriptions) {
      // The command that `apply` was given may have become part of the state.
      const command = (JSON.parse(line) as Item).command as Command
      const result = hasThrown ? undefined : (detach(value) as Result)
      const error = hasThrown ? detach(value) : undefined
      subscription.push({ command, result, error, now, number, version, timer }, line.length)
    }
  }

  #now(): number {
    const { clock } = this.#rpc
    return Math.floor(Math.max(clock.wallMs(), clock.monotonicMs() + this.#timeOffsetMs))
  }

  #scheduleTick(): void {
    const { now, nextTimerMs } = this.#replica
    const monotonicMs = this.#rpc.clock.monotonicMs()
    this.#timeOffsetMs = Math.max(this.#timeOffsetMs, now - monotonicMs)
    if (!this.#mayTick || this.#aborter.signal.aborted) return
    const delayMs = this.#seniority?.timerDelayMs ?? 0
    this.#timerAlarm.set(monotonicMs + nextTimerMs + delayMs - this.#now())
  }

  /** Any entry fires the timers that are due by its time, so an empty one is enough. */
  async #tick(): Promise<void> {
    this.#mayTick = false
    try {
      if (this.#replica.nextTimerMs <= this.#now()) await this.#proposer.propose('', {})
    } catch {
      // The timer stays in the state until an entry of this program or of another gets through.
      await this.#rpc.pause(TICK_RETRY_MS, this.#aborter.signal)
    }
    this.#mayTick = true
    this.#scheduleTick()
  }

  /** A test clock calls this after it has moved. Returns the time of the next timer. */
  async #runTimers(untilMs: number, options: CallOptions): Promise<number> {
    try {
      await this.#follower.catchUp(options)
      while (this.#replica.nextTimerMs <= untilMs) await this.#proposer.propose('', options)
    } catch (error) {
      // A machine that has ended reports its error through `closed`.
      if (this.#aborter.signal.aborted || this.#rpc.isClosed) return Infinity
      throw error
    }
    this.#scheduleTick()
    return this.#replica.nextTimerMs
  }

  #end(failure: { readonly error: unknown } | undefined): void {
    if (this.#aborter.signal.aborted) return
    this.#aborter.abort(failure?.error ?? closedError(undefined, 'the machine'))
    this.#timerAlarm.clear()
    this.#quietAlarm.clear()
    const ending = followsFromClose(this.#rpc, failure?.error) ? undefined : failure
    for (const subscription of this.#subscriptions) subscription.end(ending)
    if (failure === undefined) this.#ended.resolve()
    else this.#ended.reject(failure.error)
  }
}
