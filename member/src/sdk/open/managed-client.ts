// Opens a managed client: an instance without a member, which the operator or `raftbase dev`
// configures. It reports its machines and handles signals as the program of a managed member does.

import type { Server } from 'node:http'
import { systemTimers } from '../../../../lib/clock.ts'
import type { ClientSettings, ClientStatus } from '../../../../lib/contracts/client-pod.ts'
import { defined } from '../../../../lib/defined.ts'
import { createLogger } from '../../../../lib/telemetry/logger.ts'
import { recordFailure } from '../../server/boot/process-duties.ts'
import type { Account } from '../../client/login.ts'
import { HttpDrain } from '../../net/listener/http-drain.ts'
import { VERSION } from '../../version.ts'
import { guarded, type MemberLogger } from '../embed/logger.ts'
import { MachineRegistry } from '../embed/managed/machine-registry.ts'
import { ProgramLink } from '../embed/managed/program-link.ts'
import { runReadinessCheck } from '../embed/managed/readiness-check.ts'
import { mustBeOnlyInstance, Supervisor } from '../embed/managed/supervisor.ts'
import { checkedFlagsOf } from '../embed/member-settings.ts'
import type { MemberOptions } from '../embed/start-member.ts'
import { accountOf } from '../login-options.ts'
import { readClientSettings, readReadinessCheck } from './client-settings.ts'
import { OpenedClient } from './client.ts'
import { ClusterLink } from './cluster-link.ts'
import { serveProbes } from './probe-server.ts'

interface Parts {
  readonly link: ClusterLink
  readonly machines: MachineRegistry
  readonly stop: () => void
}

/** Resolves once the cluster has answered, however long that takes. */
export async function openManagedClient(options: MemberOptions): Promise<OpenedClient> {
  const { logger, signal, user, password, join: _join, ...memberSettings } = options
  const account = accountOf('openCluster', { user, password })
  // These apply only in a voter, but a mistake in them has to show in every instance.
  checkedFlagsOf(memberSettings)
  mustBeOnlyInstance()
  const log = guarded(logger ?? createLogger({ level: memberSettings.logLevel ?? 'info' }))
  const settings = readClientSettings()
  const { name, terminationLog, hasOperator = false } = settings
  const { link, machines, stop } = await openParts(settings, account, log).catch(
    (error: unknown) => {
      recordFailure(error, terminationLog, log)
      throw error
    },
  )
  const managed = { machines, hasOperator }
  const client = new OpenedClient(link.rpc, link, { name, logger: log, managed, stop })
  const drain = hasOperator ? new HttpDrain(systemTimers) : undefined
  const supervisor = new Supervisor({ instance: client, drain, machines, terminationLog, log })
  const onAbort = (): void => void client.close()
  signal?.addEventListener('abort', onAbort)
  try {
    if (signal?.aborted === true) await client.close()
    await link.reach()
  } catch (error) {
    await client.closed
    signal?.throwIfAborted()
    throw error
  } finally {
    signal?.removeEventListener('abort', onAbort)
  }
  client.followState({ isReady: true })
  supervisor.started()
  log.info({ name, endpoints: settings.endpoints }, 'connected as a client')
  // The first report lists the machines that the program opens right after this call.
  systemTimers.endOfTurn(() => machines.report())
  return client
}

async function openParts(
  settings: ClientSettings,
  account: Account | undefined,
  log: MemberLogger,
): Promise<Parts> {
  const check = readReadinessCheck()
  const link = await ClusterLink.open(settings, account, log)
  const machines = new MachineRegistry((message) => application.receive(message), log)
  const application = new ProgramLink({
    send: (activation) => void machines.activate(activation),
    check: check && (() => runReadinessCheck({ ...check, host: '127.0.0.1' }, systemTimers)),
    timers: systemTimers,
  })
  const status = (): ClientStatus => ({
    name: settings.name,
    version: VERSION,
    application: { ...application.report(), ...defined({ notReady: link.problem }) },
    ...link.status,
    uptimeSeconds: process.uptime(),
  })
  let server: Server | undefined
  const stop = (): void => {
    link.stop()
    application.stop()
    server?.close().closeAllConnections()
  }
  try {
    server = await serveProbes({ settings, status, application, log })
  } catch (error) {
    stop()
    throw error
  }
  return { link, machines, stop }
}
