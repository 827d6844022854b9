// Process-level duties of a member, whether it runs alone or inside a program in a pod: it logs and
// reloads its configuration, and records the reason for a failure.

import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { endAtOnce } from '../../../../lib/process/end-at-once.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { Logger, LogLevels } from '../../../../lib/telemetry/logger.ts'
import {
  terminationMessage,
  writeTerminationMessage,
} from '../../../../lib/process/termination-message.ts'
import type { MemberConfig } from '../../config/config.ts'
import { VERSION } from '../../version.ts'
import { LiveConfig, type LiveConfigOptions } from './live-config.ts'

/** Logs the configuration, and lets the log level follow its file. */
export function adoptConfig(
  options: Omit<LiveConfigOptions, 'clock' | 'timers'> & { readonly levels: LogLevels },
): LiveConfig {
  const { log, levels } = options
  const { config, warnings } = options.loaded
  for (const { field, meant } of warnings) {
    log.warn({ field, meant }, 'environment variable is not a setting')
  }
  logConfig(log, config)
  const live = new LiveConfig({ ...options, clock: systemClock, timers: systemTimers })
  live.onChange(({ logLevel }) => levels.set(logLevel))
  return live
}

/** Writes the termination message. If the disk hangs, it kills the process, which cannot exit. */
export function recordFailure(
  error: unknown,
  terminationLog: string | undefined,
  log: { error(fields: object, message: string): void },
): void {
  const failed = writeTerminationMessage(terminationMessage(error), terminationLog)
  if (failed !== undefined) log.error(failed, 'termination message not written')
  if (isHung(error)) endAtOnce()
}

/** True if the error is about an fsync that has exceeded its timeout and is still in progress. */
function isHung(error: unknown): boolean {
  return (
    error instanceof RaftbaseError &&
    error.code === 'DISK_FAILED' &&
    error.details['stalledMs'] !== undefined
  )
}

/** Logs the effective configuration on one line. */
function logConfig(log: Logger, config: MemberConfig): void {
  const summary = {
    ...config,
    listenClient: config.listenClient.map(({ url }) => url),
    listenClientHttp: config.listenClientHttp.map(({ url }) => url),
    listenPeer: config.listenPeer.map(({ url }) => url),
    initialCluster: config.initialCluster
      .map((member) => `${member.name}=${member.peerUrls.join(',')}`)
      .join(','),
  }
  log.info({ version: VERSION, node: process.versions.node, ...summary }, 'configuration')
}
