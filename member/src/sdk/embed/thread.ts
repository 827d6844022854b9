// The entry point of an embedded member's thread. The member's timers, disk I/O and connections
// keep running even while the program blocks its own event loop.

import { parentPort, workerData } from 'node:worker_threads'
import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { raiseAddressTimeout } from '../../../../lib/net/far-hosts.ts'
import { createLogger, LogLevels } from '../../../../lib/telemetry/logger.ts'
import type { LogLevel } from '../../../../lib/telemetry/log-level.ts'
import { type Account, withLogin } from '../../client/login.ts'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../client/rpc-client.ts'
import type { Warn } from '../../client/warning-codes.ts'
import type { ArchiveChoice } from '../../config/archive-variables.ts'
import type { LoneArchive } from '../../server/archive/embedded/lone-archive.ts'
import type { MemberConfig } from '../../config/config.ts'
import { isBlank } from '../../server/boot/etcd-data.ts'
import { collectThreadUnderPressure } from '../../server/boot/garbage-collection.ts'
import { type RunningMember, startMember } from '../../server/boot/server.ts'
import type { Keeping } from '../discovery/options.ts'
import { serveExpiry, type TestThreadData } from '../testing/expiry-port.ts'
import { OffsetClock } from '../testing/real-time.ts'
import { withoutRepeats } from '../warnings.ts'
import { type ManagedThreadData, openThreadParts } from './managed/thread-parts.ts'
import { Outbox } from './outbox.ts'
import { PortCalls } from './port-calls.ts'
import { PortChannel } from './port-channel.ts'
import { unpack } from './port-codec.ts'
import type { FromMember, ToMember } from './port-messages.ts'
import { startAfterPredecessor } from './predecessor.ts'
import { revokeAll } from './process/revocation.ts'
import { serializeError } from './serialized-error.ts'
import type { ArchiveCells, ArchiveNotice, FinishRequest } from './sharing/archive-exit.ts'
import { type HostRequest, SharingHost } from './sharing/host.ts'
import { startDuties, type UnmanagedThreadData } from './unmanaged/duties.ts'
import { warnOfLine } from './unmanaged/log-warnings.ts'
import { announceThreadStarted } from './thread-started.ts'

/** The data with which the program starts the thread. */
export interface ThreadData {
  readonly config: MemberConfig
  readonly logLevel: LogLevel | 'silent'
  /** The start waits this long for ports or a data directory that another process holds. */
  readonly predecessorWaitMs: number
  /** True if others who open the data directory may use this member. */
  readonly isShared?: boolean
  readonly archive?: ArchiveChoice | undefined
  readonly archiveCells?: ArchiveCells | undefined
  readonly keeping?: Keeping | undefined
  readonly managed?: ManagedThreadData
  readonly unmanaged?: UnmanagedThreadData
  readonly test?: TestThreadData
}

const port = parentPort!
const { config, logLevel, predecessorWaitMs, isShared, managed, unmanaged, test } =
  workerData as ThreadData
const { archive, archiveCells, keeping } = workerData as ThreadData
const mayCreate = keeping?.create !== 'never'
const outbox = new Outbox<FromMember>(port)
const stopping = new AbortController()
const levels = new LogLevels()
const warn: Warn = (key, message) => outbox.send({ type: 'warning', key, message })
const warnWithoutRepeats = withoutRepeats(warn)
const onlyWarns = unmanaged !== undefined && logLevel === 'silent'
const destination = {
  write: (line: string) =>
    onlyWarns ? warnOfLine(line, warnWithoutRepeats) : outbox.send({ type: 'log', line }),
}
const log = createLogger({
  level: onlyWarns ? 'warn' : logLevel,
  levels,
  ...(managed?.hasLogger === false ? {} : { destination }),
})
const parts = managed && openThreadParts(managed, { log, levels }, (one) => outbox.send(one))
const host = isShared === true ? new SharingHost(port, log) : undefined

interface Opened {
  archive?: LoneArchive
  /** The previous host may have left the archive to this one, so an exit waits for the takeover. */
  takeover?: PromiseWithResolvers<void>
}

async function run(opened: Opened): Promise<void> {
  raiseAddressTimeout()
  if (parts === undefined) collectThreadUnderPressure()
  const earlyMessages: ToMember[] = []
  let serve = (message: ToMember): void => {
    if (message.type === 'stop') stopping.abort()
    else earlyMessages.push(message)
  }
  port.on('message', (batch: unknown[] | HostRequest | FinishRequest) => {
    if (Array.isArray(batch)) for (const message of unpack<ToMember>(batch)) serve(message)
    else if (batch === 'finishArchive') void finishArchive(opened)
    else void host?.request(batch)
  })
  const attempt = host
    ? await host.elected(config, stopping.signal)
    : { predecessorWaitMs, isTakeover: false }
  if (attempt === undefined) return
  if (archive !== undefined) {
    if (attempt.isTakeover) opened.takeover = Promise.withResolvers()
    opened.archive = await openLoneArchive(archive, attempt.isTakeover)
    await opened.archive.prepare()
  } else if (!mayCreate) refuseBlank(config.dataDir)
  const waitMs = attempt.predecessorWaitMs
  const deps = { log, signal: stopping.signal, live: parts?.live, application: parts?.application }
  const waiting = { ...deps, waitMs, clock: systemClock, timers: systemTimers }
  const testClock = test && new OffsetClock(test.clockMemory)
  const skipsTransfer = (): boolean => test !== undefined && Atomics.load(test.discarded, 0) === 1
  const start = (): Promise<RunningMember> =>
    startMember(config, {
      ...deps,
      testClock,
      skipsTransfer,
      isTakeover: attempt.isTakeover,
      archive: archive && (() => opened.archive?.health),
    })
  const member = await startAfterPredecessor(start, waiting)
  if (test !== undefined) serveExpiry(test.expiryPort, member.node)
  if (member.node.member && opened.archive) await opened.archive.attach(member.node.member)
  const stop = Promise.withResolvers<void>()
  if (stopping.signal.aborted) stop.resolve()
  serve = servingCalls(member, stop.resolve)
  for (const message of earlyMessages) serve(message)
  publishState(member)
  announceThreadStarted()
  outbox.send({ type: 'started' })
  host?.serve(member.accept)
  opened.takeover?.resolve()
  const endDuties = unmanaged && startDuties(member.node, unmanaged, { config, log, warn })
  const failure = await Promise.race([stop.promise, member.failed])
  endDuties?.()
  if (failure !== undefined) outbox.send({ type: 'failed', error: serializeError(failure) })
  else await host?.drain()
  if (failure === undefined) await opened.archive?.finish()
  await member.stop()
  await host?.close()
  outbox.send({ type: 'stopped' })
}

async function openLoneArchive(choice: ArchiveChoice, isTakeover: boolean): Promise<LoneArchive> {
  const { LoneArchive: Lone } = await import('../../server/archive/embedded/lone-archive.ts')
  return Lone.open(choice, {
    config,
    log,
    warn,
    signal: stopping.signal,
    isTakeover,
    mayCreate,
    disk: keeping?.disk,
    hasSuccessor: () => host?.hasSuccessor === true,
    isSignalled: () => Atomics.load(archiveCells!.signalled, 0) === 1,
    onStaying: (isStaying) => Atomics.store(archiveCells!.staying, 0, Number(isStaying)),
  })
}

/** Without an archive, no data can arrive, so a wait would be of no use. */
function refuseBlank(directory: string): void {
  if (!isBlank(directory)) return
  const message = `${directory} has no data, and RAFTBASE_CREATE=never or the option create forbids an empty store: mount its volume, or correct RAFTBASE_DATA_DIR. To begin with an empty store, start once without that setting`
  throw new RaftbaseError('DATA_DIR_UNUSABLE', message, { details: { directory } })
}

async function finishArchive(opened: Opened): Promise<void> {
  await opened.takeover?.promise
  // A guest in this process may be blocked by the exit, so nothing waits for the guests.
  void host?.drain()
  if ((await opened.archive?.finish()) !== false) Atomics.store(archiveCells!.finished, 0, 1)
}

function servingCalls(member: RunningMember, stop: () => void): (message: ToMember) => void {
  const calls = new PortCalls({ accept: member.accept, outbox, log, isTrusted: managed?.isTrusted })
  return (message) => {
    switch (message.type) {
      case 'call':
      case 'request':
      case 'read':
      case 'cancel':
        calls.receive(message)
        break
      case 'revoke':
        void revokeAll(message, [clientInThread(member, message.account)])
        break
      case 'report':
      case 'activated':
        parts?.application.receive(message)
        break
      default:
        stop()
    }
  }
}

/** Returns a client with the program's rights, which works while the program is blocked. */
function clientInThread({ accept }: RunningMember, account: Account | undefined): RpcClient {
  const replies = new Outbox<FromMember>({
    postMessage: (batch: readonly unknown[]) => {
      for (const message of unpack<FromMember>(batch)) if ('id' in message) channel.receive(message)
    },
  })
  const calls = new PortCalls({ accept, outbox: replies, log, isTrusted: managed?.isTrusted })
  const channel = new PortChannel({
    postMessage: (batch: readonly unknown[]) => {
      for (const message of unpack<ToMember>(batch)) calls.receive(message)
    },
  })
  return new RpcClient(withLogin(channel, account, SYSTEM_DEPENDENCIES), SYSTEM_DEPENDENCIES)
}

/** Sends the member's state to the program at once, and then once for all changes of one turn. */
function publishState({ node }: RunningMember): void {
  let isScheduled = false
  const publish = (): void => {
    isScheduled = false
    const state = { status: node.status(), members: node.nodes(), isReady: node.isReady() }
    outbox.send({ type: 'state', state })
    host?.publish(state)
  }
  node.onChange(() => {
    if (!isScheduled) queueMicrotask(publish)
    isScheduled = true
  })
  publish()
}

/** Resolves when the member has stopped and the program has been notified. */
async function runThread(): Promise<void> {
  const opened: Opened = {}
  try {
    await run(opened)
  } catch (error) {
    await host?.close()
    outbox.send({ type: 'refused', error: serializeError(error) })
  }
  opened.archive?.close()
  // The program may exit before it learns that this thread has ended.
  if (archiveCells !== undefined) Atomics.store(archiveCells.finished, 0, 1)
  outbox.flush()
  parts?.end()
  if (opened.archive !== undefined) port.postMessage('archiveClosed' satisfies ArchiveNotice, [])
  // This lets the thread end. Deno's port has no `close`.
  port.unref()
}

// A rejection reaches the program as the worker's error event.
void runThread()
