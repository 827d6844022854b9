// The entry point of the thread in which an instance's agent and its member run. They go on while
// the program blocks its event loop, and even while the process waits to exit.

import type { Server } from 'node:https'
import { parentPort, workerData } from 'node:worker_threads'
import { pause, systemClock, systemTimers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { randomId, systemPrng } from '../../../../lib/prng.ts'
import type { LogLevel } from '../../../../lib/telemetry/log-level.ts'
import { createLogger } from '../../../../lib/telemetry/logger.ts'
import { findStore, refuseEtcdData } from '../../server/boot/etcd-data.ts'
import { ignoreInGit } from '../../server/boot/ignore-data.ts'
import { startMember } from '../../server/boot/server.ts'
import type { MemberConfig } from '../../config/config.ts'
import { addressOf, PORT_OFFSETS } from '../../server/discovery/addresses.ts'
import { Agent, type AgentOptions } from '../../server/discovery/agent.ts'
import { InstanceDirectory } from '../../server/discovery/directory.ts'
import { HttpsDiscovery, serveDiscovery } from '../../server/discovery/network.ts'
import { ProblemLog } from '../../server/discovery/problems.ts'
import type { Phase } from '../../server/discovery/report.ts'
import { Locator, type Route } from '../../server/discovery/route.ts'
import {
  belongsToCluster,
  type Claim,
  claimDirectory,
  claimUnusedData,
  keepsDisk,
} from '../../server/discovery/volume.ts'
import { Survivor } from '../../store/node/start/survivor.ts'
import { DiskFileSystem } from '../../store/wal/disk.ts'
import type { SerializedError } from '../embed/port-messages.ts'
import { startAfterPredecessor } from '../embed/predecessor.ts'
import { serializeError } from '../embed/serialized-error.ts'
import { seatConfig } from './member-config.ts'
import { type Discovery, invalid, type Seating } from './options.ts'

export interface InstanceData extends Discovery, Seating {
  readonly config: MemberConfig
  readonly program: string
  readonly logLevel: LogLevel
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
const PREDECESSOR_MS = 30_000
const VOLUME_CHECK_MS = 1000
/** An election ends sooner. */
const OUTAGE_MS = 5000
const LINGERING_MS = 120_000

const data = workerData as InstanceData
const send = (message: FromInstance): void => parentPort!.postMessage(message, [])
const destination = { write: (line: string) => send({ type: 'log', line }) }
const log = createLogger({ level: data.logLevel, destination })
const { host, basePort, tls } = data
const { dataDir } = data.config
const fs = new DiskFileSystem()
const network = new HttpsDiscovery(tls, { host, basePort })
const localAddress = addressOf(host ?? '127.0.0.1', basePort)
const ports = `the ports ${basePort} to ${basePort + PORT_OFFSETS.api}`

class InstanceHost {
  #phase: Phase = 'running'
  #agent: Agent | undefined
  #lastRoute = ''
  #create = data.create
  #isServed = false
  /** The directories in which this instance has been during the current outage. */
  readonly #tried = new Set<string>()
  readonly #closing = new AbortController()
  readonly #common = {
    names: data.names,
    network,
    clock: systemClock,
    timers: systemTimers,
    warn: (_kind: string, message: string) => send({ type: 'warning', message }),
    onRoute: (route: Route) => this.#sendRoute(route),
  }
  readonly #problems = new ProblemLog(this.#common)

  enter(phase: Phase): void {
    if (this.#phase === 'running') {
      const message =
        'this program still runs long after a signal to stop, and takes no seat any more: call close() or process.exit() in its signal handler'
      systemTimers.after(LINGERING_MS, () => this.#problems.report('lingering', message))
    }
    if (this.#phase !== 'closed') this.#phase = phase
    this.#agent?.beginStop()
    if (phase === 'closed') this.#closing.abort()
  }

  /** The port is released last, so that the worker which takes it finds the directory free. */
  async run(): Promise<void> {
    const server = (await this.#maybeListen()) ?? (await this.#standBy())
    if (server === undefined) return
    server.on('error', (err) => log.warn({ err }, 'discovery connection not accepted'))
    try {
      await this.#runAgents()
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
      while (await this.#pause(STANDBY_RETRY_MS)) {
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

  async #runAgents(): Promise<void> {
    refuseOtherLayouts(dataDir)
    // If the directory cannot be written, the next call says why.
    await ignoreInGit(dataDir).catch((err) => log.warn({ err }, '.gitignore not written'))
    let claim: Claim | undefined = await claimDirectory(fs, dataDir)
    if (claim.isShared) {
      const message = `several instances keep their data in ${dataDir}, so one failed disk loses all of it: run them on separate machines, or take regular snapshots`
      this.#problems.report('sharedDisk', message)
    }
    while (claim !== undefined) {
      const { path, lock } = claim
      try {
        this.#agent = await this.#startAgent(path)
        if (this.#phase !== 'running') this.#agent.beginStop()
        claim = await this.#nextDirectory(this.#agent, path)
      } finally {
        await this.#agent?.close()
        await lock.release()
      }
    }
  }

  async #startAgent(path: string): Promise<Agent> {
    const { program, voterCount } = data
    const survivor = new Survivor({ ...this.#common, fs, log, prng: systemPrng() })
    const directory = new InstanceDirectory({
      ...this.#common,
      fs,
      path,
      survivor,
      newId: randomId,
    })
    // A process without discovery may hold the directory until the deploy has stopped it.
    const waiting = { ...this.#common, waitMs: PREDECESSOR_MS, signal: this.#closing.signal, log }
    await startAfterPredecessor(() => directory.load(), waiting)
    return new Agent({
      ...this.#common,
      directory,
      facts: { program, voterCount, keepsDisk: keepsDisk(path) },
      create: directory.record === undefined && belongsToCluster(dataDir) ? 'never' : this.#create,
      hasLongGrace: process.env['KUBERNETES_SERVICE_HOST'] !== undefined,
      localAddress,
      log,
      newId: randomId,
      startMember: memberStarter(path),
    })
  }

  /**
   * During an outage, the data of a missing voter may lie unused on a shared volume. An instance that
   * does not vote then moves there. Resolves with undefined when the program has closed.
   */
  async #nextDirectory(agent: Agent, current: string): Promise<Claim | undefined> {
    for (let outageMs = 0; await this.#pause(VOLUME_CHECK_MS); ) {
      outageMs = this.#isServed ? 0 : outageMs + VOLUME_CHECK_MS
      if (this.#isServed) this.#tried.clear()
      if (outageMs < OUTAGE_MS || this.#phase !== 'running') continue
      const claim = await claimUnusedData(fs, dataDir, this.#tried.add(current))
      if (claim === undefined) continue
      const { memberId, member } = agent.report
      if (memberId === undefined || member?.role === 'learner') return claim
      await claim.lock.release()
      const message = `no instance uses the member's data in ${claim.path}: start more instances on this volume, before you consider a recovery`
      if (outageMs >= 2 * OUTAGE_MS) this.#problems.report('unusedData', message)
    }
    return undefined
  }

  /** Resolves with false, and at once, when the program has closed. */
  async #pause(delayMs: number): Promise<boolean> {
    const { signal } = this.#closing
    await pause(systemTimers, delayMs, signal)
    return !signal.aborted
  }

  #sendRoute(route: Route): void {
    this.#isServed = route.isServed
    const isMember = this.#agent?.report.member !== undefined
    const summary = JSON.stringify([route, isMember])
    if (summary !== this.#lastRoute) send({ type: 'route', route, isMember })
    this.#lastRoute = summary
  }
}

function memberStarter(path: string): AgentOptions['startMember'] {
  return async (assignment, listedAs) => {
    const { name } = assignment.identity
    const config = seatConfig(data.config, { name, dataDir: path, tls, host, basePort, listedAs })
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
