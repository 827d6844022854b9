// Starts, stops and restarts the embedded members of a test cluster.

import { join } from 'node:path'
import { MessageChannel, type MessagePort } from 'node:worker_threads'
import { pause } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { quorumOf } from '../../../../lib/health.ts'
import { type ClientDependencies, closedError } from '../../client/rpc-client.ts'
import type { MemberConfig } from '../../config/config.ts'
import type { MemberLogger } from '../embed/logger.ts'
import { EmbeddedMember } from '../embed/member.ts'
import { configOf } from '../embed/member-settings.ts'
import { startMemberThread } from '../embed/member-thread.ts'
import type { MemberSettings } from '../embed/settings.gen.ts'
import { checkArgument } from '../options.ts'
import { requestExpiry } from './expiry-port.ts'
import { HOST } from './ports.ts'

const READY_MS = 60_000
const POLL_MS = 5

interface MembersOptions {
  readonly count: number
  readonly directory: string
  readonly ports: readonly number[]
  readonly settings: MemberSettings
  readonly logger: MemberLogger | undefined
  readonly clockMemory: SharedArrayBuffer
  readonly dependencies: ClientDependencies
}

interface Running {
  readonly member: EmbeddedMember
  readonly expiryPort: MessagePort
  readonly exited: Promise<unknown>
}

export class TestMembers {
  readonly configs: readonly MemberConfig[]
  readonly #options: MembersOptions
  readonly #running = new Map<string, Running>()
  /** Starts and stops run one after another, so that none is in progress at the end. */
  #lastChange: Promise<unknown> = Promise.resolve()
  readonly #discarded = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  #isClosed = false

  /** Throws CONFIG_INVALID. */
  constructor(options: MembersOptions) {
    this.#options = options
    this.configs = configsOf(options)
  }

  start(): Promise<void> {
    return this.#change(async () => {
      await Promise.all(this.configs.map((config) => this.#launch(config).started))
      await this.#waitUntilReady()
    })
  }

  member(name: string): EmbeddedMember {
    this.#configOf('member', name)
    if (this.#isClosed) throw closedError(undefined, 'the test cluster')
    const running = this.#running.get(name)
    if (running !== undefined) return running.member
    const message = `the member ${name} is stopped: call restart('${name}') first`
    throw new RaftbaseError('NOT_READY', message, { details: { reason: 'stopping' } })
  }

  stop(name: string): Promise<void> {
    this.#configOf('stop', name)
    return this.#change(() => this.#stop(name))
  }

  restart(name: string): Promise<EmbeddedMember> {
    const config = this.#configOf('restart', name)
    return this.#change(async () => {
      await this.#stop(name)
      const member = this.#launch(config)
      await member.started
      if (this.hasMajority()) await this.#waitUntilReady()
      return member
    })
  }

  /** Throws SHUTTING_DOWN after `close`. */
  hasMajority(): boolean {
    if (this.#isClosed) throw closedError(undefined, 'the test cluster')
    return this.#running.size >= quorumOf(this.configs.length)
  }

  /** It needs a majority. */
  expireDueKeys(timeoutMs: number): Promise<void> {
    return this.#change(async () => {
      const [first] = this.#running.values()
      if (first !== undefined) await requestExpiry(first.expiryPort, timeoutMs)
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    Atomics.store(this.#discarded, 0, 1)
    await this.#lastChange
    await Promise.all([...this.#running.keys()].map((name) => this.#stop(name)))
  }

  #change<T>(change: () => Promise<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(closedError(undefined, 'the test cluster'))
    const changed = this.#lastChange.then(change)
    // The caller receives the error.
    this.#lastChange = changed.catch(() => undefined)
    return changed
  }

  #launch(config: MemberConfig): EmbeddedMember {
    const { logger, clockMemory, dependencies } = this.#options
    const { name } = config
    const { port1, port2 } = new MessageChannel()
    const logLevel = logger === undefined ? 'silent' : config.logLevel
    const test = { clockMemory, expiryPort: port2, discarded: this.#discarded }
    const worker = startMemberThread({ config, logLevel, test })
    const exited = new Promise((resolve) => worker.once('exit', resolve))
    const noLogin = { account: undefined, joinAccount: undefined, credentials: () => ({}) }
    const member = new EmbeddedMember(worker, { name, logger, dependencies, ...noLogin })
    this.#running.set(name, { member, expiryPort: port1, exited })
    // A member also ends if it fails, or if the test closes it directly.
    const onEnd = (): void => {
      port1.close()
      this.#running.delete(name)
    }
    member.closed.then(onEnd, onEnd)
    return member
  }

  async #stop(name: string): Promise<void> {
    const running = this.#running.get(name)
    await running?.member.close()
    await running?.exited
  }

  /** Deadlines and timers need the newest feature level, to which a new cluster raises itself. */
  async #waitUntilReady(): Promise<void> {
    const { clock, timers } = this.#options.dependencies
    const timeoutAtMs = clock.monotonicMs() + READY_MS
    // A member that fails meanwhile leaves the map, and its error must still be reported.
    const started = [...this.#running.values()]
    for (const { member } of started) {
      while (!isReady(member)) {
        if (this.#isClosed) throw closedError(undefined, 'the test cluster')
        if (!this.#running.has(member.name)) return member.closed
        if (clock.monotonicMs() >= timeoutAtMs) {
          const message = `the member ${member.name} was not ready after ${READY_MS} ms: pass a logger to see why`
          throw new RaftbaseError('TIMEOUT', message)
        }
        await pause(timers, POLL_MS)
      }
    }
  }

  #configOf(call: string, name: string): MemberConfig {
    const config = this.configs.find((one) => one.name === name)
    checkArgument(call, 'name', name, {
      accepted: `the name of a member: ${this.configs.map((one) => one.name).join(', ')}`,
      isValid: () => config !== undefined,
    })
    return config!
  }
}

function isReady({ state }: EmbeddedMember): boolean {
  return state.isReady && state.status.featureLevel === state.status.knownFeatureLevel
}

function configsOf({ count, directory, ports, settings }: MembersOptions): MemberConfig[] {
  const members = Array.from({ length: count }, (_, i) => {
    const [client, peer, api] = ports.slice(3 * i)
    const name = `n${i + 1}`
    return {
      name,
      dataDir: join(directory, name),
      clientUrl: `http://${HOST}:${client}`,
      peerUrl: `http://${HOST}:${peer}`,
      apiAddr: `${HOST}:${api}`,
    }
  })
  const initialCluster = Object.fromEntries(members.map(({ name, peerUrl }) => [name, peerUrl]))
  return members.map((own) => configOf({ ...settings, ...own, initialCluster }))
}
