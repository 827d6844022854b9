// Starts an embedded member from its options, by joining a cluster, or from the environment.

import { RaftbaseError } from '../../../../lib/errors.ts'
import { createLogger } from '../../../../lib/telemetry/logger.ts'
import type { JoinOptions } from '../connect.ts'
import { type InstanceOptions, readInstanceOption } from '../instances/instance-options.ts'
import { accountOf, type LoginOptions } from '../login-options.ts'
import { CALL_KINDS, checkArgument } from '../options.ts'
import type { MemberConfig } from '../../config/config.ts'
import { credentialsOf, Join, readJoin } from './join.ts'
import { type MemberLogger, mustLog } from './logger.ts'
import { isClientInstance, isManaged } from './managed/settings.ts'
import { startManagedMember } from './managed/start.ts'
import { EmbeddedMember, type Host } from './member.ts'
import { configOf } from './member-settings.ts'
import { startMemberThread } from './member-thread.ts'
import type { MemberSettings } from './settings.gen.ts'
import { SharedThread } from './sharing/shared-thread.ts'
import { warnOfUnusedSettings } from './unused-settings.ts'

export interface MemberOptions extends MemberSettings, LoginOptions {
  /**
   * Joins the running cluster that has these client URLs, first as a learner and then as a voter.
   * It replaces `initialCluster`, and can stay in the options for later starts.
   */
  readonly join?: string | readonly string[] | JoinOptions | undefined
  /**
   * Without one, the member logs to standard error if `logLevel` is set, in a pod of a RaftCluster
   * and under `raftbase dev`. Otherwise it logs nothing.
   */
  readonly logger?: MemberLogger | undefined
  /** Registers this program, so that `instances()` lists it. By default it does not register. */
  readonly instance?: boolean | InstanceOptions | undefined
  /** Cancels the startup. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Starts a member and resolves once it is listening. Requests then wait for a majority. Rejects
 * with the startup error, such as CONFIG_INVALID or ADDRESS_IN_USE. With `join`, it resolves once
 * the member is a voter. In a pod of a RaftCluster and under `raftbase dev`, the settings come from
 * the environment, and it resolves once the member is ready.
 */
export async function startMember(options: MemberOptions = {}): Promise<EmbeddedMember> {
  mustBeObject(options)
  const { instance: givenInstance, ...others } = options
  const instance = readInstanceOption('startMember', givenInstance)
  const member = await start(others)
  if (instance !== undefined) member.registration.start(instance)
  return member
}

/** @internal With `isShared`, all who open the data directory use one member. */
export async function start(
  options: Omit<MemberOptions, 'instance'>,
  { isShared = false } = {},
): Promise<EmbeddedMember> {
  const { logger, signal, user, password, join: givenJoin, ...settings } = options
  const account = accountOf('startMember', { user, password })
  if (signal !== undefined) checkArgument('startMember', 'signal', signal, CALL_KINDS.signal)
  signal?.throwIfAborted()
  if (logger !== undefined) mustLog(logger)
  if (isClientInstance()) {
    const message =
      'this instance is a client and has no member: call openCluster() instead of startMember(), because it works in both kinds of instance'
    throw new RaftbaseError('CONFIG_INVALID', message)
  }
  if (isManaged()) {
    return startManagedMember(settings, {
      logger,
      account,
      signal,
      hasJoin: givenJoin !== undefined,
    })
  }
  const join = givenJoin === undefined ? undefined : readJoin(givenJoin, settings)
  const joinAccount = accountOf('join', join ?? {}) ?? account
  const config = configOf(settings)
  // A program that sets a log level wants a log.
  const log = logger ?? (settings.logLevel && createLogger({ level: config.logLevel }))
  warnOfUnusedSettings(settings, config, log)
  const host = {
    isShared,
    logger: log,
    account,
    joinAccount,
    credentials: () => credentialsOf(config, join?.tls),
  }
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
  host: Host & { readonly isShared: boolean },
  signal: AbortSignal | undefined,
): Promise<EmbeddedMember> {
  signal?.throwIfAborted()
  const { logger } = host
  const logLevel = logger === undefined ? 'silent' : config.logLevel
  const worker = host.isShared
    ? new SharedThread({ config, logLevel })
    : startMemberThread({ config, logLevel })
  const member = new EmbeddedMember(worker, { name: config.name, ...host })
  await member.waitForStart(member.started, signal)
  return member
}

function mustBeObject(options: unknown): void {
  checkArgument('startMember', 'options', options, {
    accepted: "an object with settings: { name: 'n1', dataDir: './data/n1' }",
    isValid: (value) => typeof value === 'object' && value !== null,
  })
}
