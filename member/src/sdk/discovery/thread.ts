// The entry point of the thread in which an instance's agent and its member run. They go on while
// the program blocks its event loop, and even while the process waits to exit.

import type { Server } from 'node:https'
import { parentPort, workerData } from 'node:worker_threads'
import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { randomId, systemPrng } from '../../../../lib/prng.ts'
import type { LogLevel } from '../../../../lib/telemetry/log-level.ts'
import { createLogger } from '../../../../lib/telemetry/logger.ts'
import { findStore, refuseEtcdData } from '../../boot/etcd-data.ts'
import { ignoreInGit } from '../../boot/ignore-data.ts'
import { startMember } from '../../boot/server.ts'
import type { MemberConfig } from '../../config/config.ts'
import { addressOf, PORT_OFFSETS } from '../../discovery/addresses.ts'
import { Agent, type AgentOptions } from '../../discovery/agent.ts'
import { InstanceDirectory } from '../../discovery/directory.ts'
import { HttpsDiscovery, serveDiscovery } from '../../discovery/network.ts'
import type { Phase } from '../../discovery/report.ts'
import { Locator, type Route } from '../../discovery/route.ts'
import { claimDirectory, keepsDisk } from '../../discovery/volume.ts'
import { Survivor } from '../../node/start/survivor.ts'
import { DiskFileSystem } from '../../wal/disk.ts'
import type { SerializedError } from '../embed/port-messages.ts'
import { serializeError } from '../embed/serialized-error.ts'
import { seatConfig } from './member-config.ts'
import { type Discovery, invalid, type Seating } from './options.ts'

export interface InstanceData extends Discovery, Seating {
  readonly config: MemberConfig
  readonly program: string
  readonly logLevel: LogLevel | 'silent'
  /** The thread sets this shared cell to 1 when it has ended. */
  readonly ended: Int32Array
}

export type FromInstance =
  | { readonly type: 'route'; readonly route: Route; readonly isMember: boolean }
  | { readonly type: 'warning'; readonly message: string }
  | { readonly type: 'log'; readonly line: string }
  | { readonly type: 'ended'; readonly error?: SerializedError }

const STANDBY_RETRY_MS = 200
/** Another worker of this program answers on its port within this time. */
const STRANGER_MS = 10_000

const data = workerData as InstanceData
const send = (message: FromInstance): void => parentPort!.postMessage(message, [])
const destination = { write: (line: string) => send({ type: 'log', line }) }
const log = createLogger({ level: data.logLevel, destination })
const { host, basePort, tls } = data
const network = new HttpsDiscovery(tls, { host, basePort })
const localAddress = addressOf(host ?? '127.0.0.1', basePort)
const ports = `the ports ${basePort} to ${basePort + PORT_OFFSETS.api}`

class InstanceHost {
  #phase: Phase = 'running'
  #agent: Agent | undefined
  #lastRoute = ''
  #create = data.create
  readonly #closed = Promise.withResolvers<void>()
  readonly #common = {
    names: data.names,
    network,
    clock: systemClock,
    timers: systemTimers,
    warn: (_kind: string, message: string) => send({ type: 'warning', message }),
    onRoute: (route: Route) => this.#sendRoute(route),
  }

  enter(phase: Phase): void {
    if (this.#phase !== 'closed') this.#phase = phase
    this.#agent?.beginStop()
    if (phase === 'closed') this.#closed.resolve()
  }

  /** The port is released last, so that the worker which takes it finds the directory free. */
  async run(): Promise<void> {
    const server = (await this.#maybeListen()) ?? (await this.#standBy())
    if (server === undefined) return
    server.on('error', (err) => log.warn({ err }, 'discovery connection not accepted'))
    try {
      await this.#runAgent()
    } finally {
      server.close().closeAllConnections()
    }
  }

  /** Resolves with undefined if the port is taken. */
  async #maybeListen(): Promise<Server | undefined> {
    try {
      return await serveDiscovery(data, () => this.#agent)
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException
      if (code === 'EADDRINUSE') return undefined
      const field = code === 'EACCES' ? 'RAFTBASE_BASE_PORT' : 'RAFTBASE_LISTEN_HOST'
      throw invalid(field, `does not let this instance open ${ports} (${message}): correct it`)
    }
  }

  /** Workers of one machine are one instance. Those without the port are clients until it is free. */
  async #standBy(): Promise<Server | undefined> {
    const locator = new Locator(this.#common)
    const check = systemTimers.after(STRANGER_MS, () => void this.#warnOfStranger())
    try {
      while (this.#phase !== 'closed') {
        await new Promise<void>((resolve) => void systemTimers.after(STANDBY_RETRY_MS, resolve))
        const server = this.#phase === 'running' ? await this.#maybeListen() : undefined
        if (server !== undefined) return server
      }
      return undefined
    } finally {
      if (locator.cluster !== undefined) this.#create = 'never'
      check.cancel()
      locator.stop()
    }
  }

  async #warnOfStranger(): Promise<void> {
    const answer = await network.ask(localAddress, undefined)
    if (!('kind' in answer) || ['NOT_READY', 'ECONNREFUSED'].includes(answer.detail)) return
    const message = `another program uses ${ports}, so this instance cannot vote: stop it, or give all instances another RAFTBASE_BASE_PORT`
    send({ type: 'warning', message })
  }

  async #runAgent(): Promise<void> {
    const { config, program, voterCount } = data
    const fs = new DiskFileSystem()
    refuseOtherLayouts(config.dataDir)
    // If the directory cannot be written, the next call says why.
    await ignoreInGit(config.dataDir).catch((err) => log.warn({ err }, '.gitignore not written'))
    const { path, lock, isShared, hasCluster } = await claimDirectory(fs, config.dataDir)
    try {
      if (isShared) {
        const message = `several instances keep their data in ${config.dataDir}, so one failed disk loses all of it: run them on separate machines, or take regular snapshots`
        send({ type: 'warning', message })
      }
      const survivor = new Survivor({ ...this.#common, fs, log, prng: systemPrng() })
      const directory = new InstanceDirectory({ fs, path, survivor, newId: randomId })
      await directory.load()
      this.#agent = new Agent({
        ...this.#common,
        directory,
        facts: { program, voterCount, keepsDisk: keepsDisk(path) },
        create: hasCluster && directory.record === undefined ? 'never' : this.#create,
        hasLongGrace: process.env['KUBERNETES_SERVICE_HOST'] !== undefined,
        localAddress,
        log,
        newId: randomId,
        startMember: memberStarter(path),
      })
      if (this.#phase !== 'running') this.#agent.beginStop()
      await this.#closed.promise
      await this.#agent.close()
    } finally {
      await lock.release()
    }
  }

  #sendRoute(route: Route): void {
    const isMember = this.#agent?.report.member !== undefined
    const summary = JSON.stringify([route, isMember])
    if (summary !== this.#lastRoute) send({ type: 'route', route, isMember })
    this.#lastRoute = summary
  }
}

function memberStarter(dataDir: string): AgentOptions['startMember'] {
  return async (assignment, listedAs) => {
    const { name } = assignment.identity
    const config = seatConfig(data.config, { name, dataDir, tls, host, basePort, listedAs })
    const running = await startMember(config, { log, assignment }).catch((cause: unknown) => {
      if (!(cause instanceof RaftbaseError) || cause.code !== 'ADDRESS_IN_USE') throw cause
      const message = `another program uses port ${String(cause.details['port'])}: stop it, or give all instances another RAFTBASE_BASE_PORT`
      throw new RaftbaseError(cause.code, message, { cause })
    })
    const { member } = running.node
    if (member !== undefined) return { ...running, member }
    await running.stop()
    throw await running.failed
  }
}

function refuseOtherLayouts(directory: string): void {
  refuseEtcdData(directory)
  if (findStore(`${directory}/member/raftbase`) === undefined) return
  const message = `${directory} was written by "raftbase etcd", and discovery cannot use its layout: restore a snapshot of it into an empty directory`
  throw new RaftbaseError('DATA_DIR_UNUSABLE', message, { details: { directory } })
}

async function runThread(): Promise<void> {
  const thread = new InstanceHost()
  parentPort!.on('message', (phase: Phase) => thread.enter(phase))
  try {
    await thread.run()
    send({ type: 'ended' })
  } catch (error) {
    send({ type: 'ended', error: serializeError(error) })
  }
  network.close()
  Atomics.store(data.ended, 0, 1)
  Atomics.notify(data.ended, 0)
}

void runThread()
