// A member inside a program. It lives in a thread of its own, handles no signals, ends no process and is silent unless it is
// given a logger.

import { EventEmitter } from 'node:events'
import type { Worker } from 'node:worker_threads'
import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import { Caller, SYSTEM_WORLD } from '../client/caller.ts'
import type { CallOptions } from '../client/channel.ts'
import { Cluster } from '../client/cluster.ts'
import type { JoinOptions } from '../client/connect.ts'
import type { Credentials } from '../client/credentials.ts'
import { type Account, accountOf, type LoginOptions, withLogin } from '../client/login.ts'
import type { Machine } from '../client/machine.ts'
import { checkDefinition, type MachineDefinition } from '../client/machine-definition.ts'
import { Deadline, idToRemove, listMembers, moveLeader, removeById } from '../client/membership.ts'
import { CALL_KINDS, checkArgument, checkOptions } from '../client/options.ts'
import type { MemberConfig } from '../config/config.ts'
import { credentialsOf, Join, readJoin } from './join.ts'
import { configOf } from './member-settings.ts'
import { followThread, startMemberThread } from './member-thread.ts'
import { MissingMachines } from './missing-machines.ts'
import { PortChannel } from './port-channel.ts'
import type { FromMember, MemberState } from './port-messages.ts'
import { type SavedSnapshot, saveSnapshot, type SnapshotOptions } from './save-snapshot.ts'
import type { MemberSettings } from './settings.gen.ts'
import { toldError } from './told-error.ts'

/** The shape of pino's loggers, and of most others. */
export interface MemberLogger {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}

export interface MemberOptions extends MemberSettings, LoginOptions {
  /**
   * Joins the running cluster that has these client URLs, first as a learner and then as a voter.
   * It replaces `initialCluster`, and can stay in the options for later starts.
   */
  readonly join?: string | readonly string[] | JoinOptions | undefined
  /** Without one, nothing is logged. */
  readonly logger?: MemberLogger | undefined
  /** Gives up a start that is under way. */
  readonly signal?: AbortSignal | undefined
}

/** What `member.events` emits, with its arguments. */
export interface MemberEvents {
  /** Role, leader, members or readiness may have changed. */
  change: [MemberState]
  /** The disk or an invariant has failed; the member takes part no more, and `closed` rejects with the same error. */
  failed: [Error]
  /** The cluster has commands for a machine of this name, which this program has not opened. Once for each. */
  machineMissing: [string]
}

/** What a member needs of its program besides the settings. */
interface Host {
  readonly logger: MemberLogger | undefined
  readonly account: Account | undefined
  /** The member joins and leaves its cluster as this user. */
  readonly joinAccount: Account | undefined
  readonly credentials: () => Credentials
}

/** A leaving member waits this long for a new leader, and again for its own end. */
const LEAVE_STEP_MS = 2000

/** What is worse than an error has no method of its own. */
const LOG_METHODS = ['debug', 'info', 'warn', 'error'] as const

const MACHINE_MISSING =
  'the cluster has a machine that this program has not opened: its commands are kept here, and not applied'

/**
 * Resolves once the member has its data directory and listens: requests then wait for the others of its cluster. Rejects with
 * CONFIG_INVALID, ADDRESS_IN_USE and whatever else keeps a member from starting.
 * With `join`, it resolves once the member is a voter.
 */
export async function startMember(options: MemberOptions = {}): Promise<EmbeddedMember> {
  mustBeObject(options)
  const { logger, signal, user, password, join: givenJoin, ...settings } = options
  const account = accountOf('startMember', { user, password })
  if (signal !== undefined) checkArgument('startMember', 'signal', signal, CALL_KINDS.signal)
  signal?.throwIfAborted()
  if (logger !== undefined) mustLog(logger)
  const join = givenJoin === undefined ? undefined : readJoin(givenJoin, settings)
  const joinAccount = accountOf('join', join ?? {}) ?? account
  const config = configOf(settings)
  const host = { logger, account, joinAccount, credentials: () => credentialsOf(config, join?.tls) }
  if (join === undefined) return launch(config, host, signal)
  return new Join({
    options: join,
    config,
    access: { credentials: host.credentials(), account: joinAccount },
    signal,
    start: (more) => launch(configOf({ ...settings, ...more }), host, signal),
  }).run()
}

async function launch(
  config: MemberConfig,
  host: Host,
  signal: AbortSignal | undefined,
): Promise<EmbeddedMember> {
  signal?.throwIfAborted()
  const { logger } = host
  const logLevel = logger === undefined ? 'silent' : config.logLevel
  const worker = startMemberThread({ config, logLevel })
  const member = new EmbeddedMember(worker, { name: config.name, ...host })
  const onAbort = (): void => void member.close()
  signal?.addEventListener('abort', onAbort, { once: true })
  try {
    await member.started
  } catch (error) {
    signal?.throwIfAborted()
    throw error
  } finally {
    signal?.removeEventListener('abort', onAbort)
  }
  return member
}

function mustBeObject(options: unknown): void {
  checkArgument('startMember', 'options', options, {
    accepted: "an object with settings: { name: 'n1', dataDir: './data/n1' }",
    isIt: (value) => typeof value === 'object' && value !== null,
  })
}

function mustLog(logger: MemberLogger): void {
  const missing = LOG_METHODS.filter((name) => typeof logger[name] !== 'function')
  if (missing.length === 0) return
  throw new RaftbaseError('INVALID_ARGUMENT', `logger has no ${missing.join(', ')}`, {
    details: { field: 'logger' },
  })
}

export class EmbeddedMember extends Cluster {
  readonly name: string
  readonly events = new EventEmitter<MemberEvents>()
  /** Resolves when the member has stopped because it was told to; rejects when it has failed. */
  readonly closed: Promise<void>
  /** @internal */
  readonly started: Promise<void>
  readonly #channel: PortChannel
  readonly #caller: Caller
  readonly #host: Host
  readonly #logger: MemberLogger | undefined
  readonly #missingMachines: MissingMachines
  readonly #starting = Promise.withResolvers<void>()
  readonly #closing = Promise.withResolvers<void>()
  #leaving: Promise<void> | undefined
  #hasLeft = false
  #state: MemberState | undefined
  /** What of it `change` has told. */
  #told = ''
  #failure: Error | undefined
  /** Lines that the logger has thrown at. */
  #droppedCount = 0

  /** @internal */
  constructor(worker: Worker, options: Host & { readonly name: string }) {
    const channel = new PortChannel(worker)
    const asUser = withLogin(channel, options.account, SYSTEM_WORLD)
    const caller = new Caller(asUser, SYSTEM_WORLD)
    super(caller, options.name, () => ({
      credentials: options.credentials(),
      account: options.account,
    }))
    this.#caller = caller
    this.#host = options
    this.name = options.name
    this.#channel = channel
    this.#logger = options.logger
    this.#missingMachines = new MissingMachines(caller, {
      isInterested: () =>
        this.#logger !== undefined || this.events.listenerCount('machineMissing') > 0,
      missing: (machine) => {
        this.#tell('warn', { machine }, MACHINE_MISSING)
        this.events.emit('machineMissing', machine)
      },
      lookFailed: (err) => this.#tell('debug', { err }, 'machines could not be listed'),
    })
    this.started = this.#starting.promise
    this.closed = this.#closing.promise
    // A program that does not ask is not ended by it; `failed` and every request tell as well.
    for (const promise of [this.started, this.closed]) promise.catch(() => undefined)
    followThread(worker, {
      message: (message) => this.#receive(message),
      failed: (error) => this.#fail(error),
      exited: () => this.#over(),
    })
  }

  /** As the member last told it; undefined before it has started. */
  get state(): MemberState | undefined {
    return this.#state
  }

  /** @internal */
  override async machine<State, Command, Result>(
    definition: MachineDefinition<State, Command, Result>,
  ): Promise<Machine<State, Command, Result>> {
    checkDefinition(definition)
    this.#missingMachines.opened(definition.name)
    return super.machine(definition)
  }

  /** Writes the whole store to a file, which gets its name only once it is verified and durable. */
  saveSnapshot(path: string, options: SnapshotOptions = {}): Promise<SavedSnapshot> {
    const warn = (fields: object, message: string): void => this.#tell('warn', fields, message)
    return saveSnapshot({ caller: this.#caller, warn }, path, options)
  }

  /**
   * Releases this program's locks, removes the member from its cluster for good, and closes it.
   * If the cluster refuses, the member keeps running.
   */
  async leave(options: CallOptions = {}): Promise<void> {
    checkOptions('leave', options, CALL_KINDS)
    this.#leaving ??= this.#leave(options).catch((error: unknown) => {
      this.#leaving = undefined
      this.tenures.resume()
      throw error
    })
    await this.#leaving
  }

  /** @internal */
  protected override remove(id: string, deadline: Deadline): Promise<void> {
    const isOwn = id === this.#state?.status.memberId
    return isOwn ? this.leave(deadline.call) : super.remove(id, deadline)
  }

  /**
   * Releases this program's locks and leaderships, transfers Raft leadership, and stops the member,
   * which stays part of its cluster. It never rejects, even after a failure.
   */
  async close(): Promise<void> {
    this.#missingMachines.stop()
    await this.tenures.close()
    this.#channel.stop()
    await this.closed.catch(() => undefined)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #leave(options: CallOptions): Promise<void> {
    const { joinAccount: account, credentials } = this.#host
    const caller = new Caller(withLogin(this.#channel, account, SYSTEM_WORLD), SYSTEM_WORLD)
    const deadline = new Deadline(caller, options)
    try {
      const members = await listMembers(caller, deadline.call)
      const id = idToRemove(members, this.#state?.status.memberId ?? this.name)
      // Once it is removed, the member cannot pass the revocations on.
      await this.tenures.suspend()
      if (this.#state?.status.role === 'leader') {
        const move = { to: undefined, access: () => ({ account, credentials: credentials() }) }
        const timeoutMs = Math.min(LEAVE_STEP_MS, deadline.leftMs / 2)
        // The transfer only spares the others an election.
        await moveLeader(caller, move, new Deadline(caller, { ...options, timeoutMs })).catch(
          (err: unknown) => this.#tell('warn', { err }, 'leadership not handed over'),
        )
      }
      await removeById(caller, id, deadline)
    } catch (error) {
      if (!this.#hasLeft) throw error
    }
    // The member marks its data directory as removed, and then stops by itself.
    await caller.pause(LEAVE_STEP_MS, this.tenures.closed)
    await this.close()
  }

  #receive(message: FromMember): void {
    switch (message.type) {
      case 'message':
      case 'end':
        this.#channel.receive(message)
        break
      case 'log':
        this.#log(message.line)
        break
      case 'state':
        this.#takeState(message.state)
        break
      case 'started':
        this.#starting.resolve()
        void this.#missingMachines.run()
        break
      case 'refused':
      case 'failed':
        this.#fail(toldError(message.error))
        break
      default:
        this.#over()
    }
  }

  #takeState(state: MemberState): void {
    this.#state = state
    const { status, members, isReady } = state
    const { state: phase, role, term, leader } = status
    const told = JSON.stringify([phase, role, term, leader, members, isReady])
    if (told === this.#told) return
    this.#told = told
    this.events.emit('change', state)
  }

  #log(line: string): void {
    const { level, msg, ...fields } = JSON.parse(line) as Record<string, unknown>
    const method = LOG_METHODS.find((name) => name === level) ?? 'error'
    this.#tell(method, fields, String(msg))
  }

  #tell(method: keyof MemberLogger, fields: object, message: string): void {
    try {
      this.#logger?.[method](fields, message)
      if (this.#droppedCount === 0) return
      const droppedCount = this.#droppedCount
      this.#droppedCount = 0
      this.#logger?.warn({ droppedCount }, 'log lines were dropped: the logger threw an error')
    } catch {
      // Thrown on, it would end the program, and the member with it: where a log cannot be written, that is said later.
      this.#droppedCount++
    }
  }

  #fail(error: Error): void {
    if (this.#leaving !== undefined && hasCode(error, 'MEMBER_REMOVED')) {
      this.#hasLeft = true
      void this.close()
      return
    }
    if (this.#failure !== undefined) return
    this.#failure = error
    this.#missingMachines.stop()
    this.#channel.close(error)
    this.#starting.reject(error)
    this.events.emit('failed', error)
  }

  #over(): void {
    this.#missingMachines.stop()
    this.#channel.close()
    this.#starting.reject(new RaftbaseError('SHUTTING_DOWN', 'stopped before it had started'))
    if (this.#failure === undefined) this.#closing.resolve()
    else this.#closing.reject(this.#failure)
  }
}
