// A member inside a program. It lives in a thread of its own, handles no signals, ends no process and is silent unless it is
// given a logger.

import { EventEmitter } from 'node:events'
import type { Worker } from 'node:worker_threads'
import { RaftbaseError } from '../../../lib/errors.ts'
import { Caller, SYSTEM_WORLD } from '../client/caller.ts'
import { Cluster } from '../client/cluster.ts'
import { type Account, accountOf, type LoginOptions, withLogin } from '../client/login.ts'
import type { Machine } from '../client/machine.ts'
import { checkDefinition, type MachineDefinition } from '../client/machine-definition.ts'
import { CALL_KINDS, checkArgument } from '../client/options.ts'
import { configOf } from './member-settings.ts'
import { followThread, startMemberThread } from './member-thread.ts'
import { MissingMachines } from './missing-machines.ts'
import { PortChannel } from './port-channel.ts'
import type { FromMember, MemberState } from './port-messages.ts'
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

/** What is worse than an error has no method of its own. */
const LOG_METHODS = ['debug', 'info', 'warn', 'error'] as const

const MACHINE_MISSING =
  'the cluster has a machine that this program has not opened: its commands are kept here, and not applied'

/**
 * Resolves once the member has its data directory and listens: requests then wait for the others of its cluster. Rejects with
 * CONFIG_INVALID, ADDRESS_IN_USE and whatever else keeps a member from starting.
 */
export async function startMember(options: MemberOptions = {}): Promise<EmbeddedMember> {
  mustBeObject(options)
  const { logger, signal, user, password, ...settings } = options
  const account = accountOf('startMember', { user, password })
  if (signal !== undefined) checkArgument('startMember', 'signal', signal, CALL_KINDS.signal)
  signal?.throwIfAborted()
  if (logger !== undefined) mustLog(logger)
  const config = configOf(settings)
  const logLevel = logger === undefined ? 'silent' : config.logLevel
  const worker = startMemberThread({ config, logLevel })
  const member = new EmbeddedMember(worker, { name: config.name, logger, account })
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
  readonly #logger: MemberLogger | undefined
  readonly #missingMachines: MissingMachines
  readonly #starting = Promise.withResolvers<void>()
  readonly #closing = Promise.withResolvers<void>()
  #state: MemberState | undefined
  /** What of it `change` has told. */
  #told = ''
  #failure: Error | undefined
  /** Lines that the logger has thrown at. */
  #droppedCount = 0

  /** @internal */
  constructor(
    worker: Worker,
    options: {
      readonly name: string
      readonly logger: MemberLogger | undefined
      readonly account: Account | undefined
    },
  ) {
    const channel = new PortChannel(worker)
    const asUser = withLogin(channel, options.account, SYSTEM_WORLD)
    const caller = new Caller(asUser, SYSTEM_WORLD)
    super(caller, options.name)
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

  /** Hands leadership over, ends what runs and closes the disk. Resolves once that is done, also when it has failed before. */
  async close(): Promise<void> {
    this.#missingMachines.stop()
    this.#channel.stop()
    await this.closed.catch(() => undefined)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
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
