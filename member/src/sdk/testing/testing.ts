// The entry point of `raftbase/testing`, which applications use in their own tests.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { types } from 'node:util'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { randomId } from '../../../../lib/prng.ts'
import { SYSTEM_PAUSES } from '../../client/running-time.ts'
import { type MemberLogger, mustLog } from '../embed/logger.ts'
import type { MemberSettings } from '../embed/settings.gen.ts'
import { checkOptions, type Validators } from '../options.ts'
import { type PortBlock, reservePorts } from './ports.ts'
import { mustHaveRealTimers, OffsetClock, realTimers } from './real-time.ts'
import { TestClock } from './test-clock.ts'
import { TestCluster } from './test-cluster.ts'
import { TestMembers } from './test-members.ts'
import { TimedWork } from './timed-work.ts'

export { type Applied, applyCommand, type ApplyOptions, type SetTimer } from './apply-command.ts'
export type { AdvanceOptions, TestClock } from './test-clock.ts'
export type { TestCluster } from './test-cluster.ts'

export interface TestClusterOptions {
  /** The number of members. The default is 1. */
  readonly members?: 1 | 3 | undefined
  /** The time at which the clock starts. The default is the real time. */
  readonly now?: Date | undefined
  /** Settings for every member. The cluster chooses names, directories and addresses itself. */
  readonly settings?: MemberSettings | undefined
  /** Receives the members' logs. */
  readonly logger?: MemberLogger | undefined
}

const CALL = 'startTestCluster'
const VALIDATORS: Validators<TestClusterOptions> = {
  members: { accepted: '1 or 3', isValid: (value) => value === 1 || value === 3 },
  now: {
    accepted: 'a Date after the start of 1970 and before the year 10000',
    isValid: (value) => types.isDate(value) && +value > 0 && value.getUTCFullYear() < 10_000,
  },
  settings: { accepted: 'an object with settings of startMember', isValid: isObject },
  logger: { accepted: 'a logger, such as pino', isValid: isObject },
}
/** This matches the settings for a member's identity, directory and addresses. */
const OWN_SETTING = /^(?:name|dataDir|apiAddr|initialCluster.*|.*Urls?)$/

/**
 * Starts a cluster of embedded members with a temporary directory and ports of its own, and
 * resolves once it is ready. `close` or `await using` removes it.
 * @example
 * import { startTestCluster } from 'raftbase/testing'
 *
 * await using testCluster = await startTestCluster({ members: 3 })
 * await testCluster.kv.put('greeting', 'hello')
 */
export async function startTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  checkOptions(CALL, options, VALIDATORS)
  refuseOwnSettings(options.settings ?? {})
  if (options.logger !== undefined) mustLog(options.logger)
  mustHaveRealTimers()
  const { members: count = 1, now, settings = {}, logger } = options
  const time = new OffsetClock()
  if (now !== undefined) time.move(now.getTime() - time.wallMs())
  const work = new TimedWork(time)
  const dependencies = {
    clock: time,
    timers: realTimers,
    pauses: SYSTEM_PAUSES,
    newId: randomId,
    timeObserver: work,
  }
  const directory = await mkdtemp(join(tmpdir(), 'raftbase-test-'))
  let block: PortBlock | undefined
  let members: TestMembers | undefined
  const remove = async (): Promise<void> => {
    await members?.close()
    await block?.release()
    await rm(directory, { recursive: true, force: true })
  }
  try {
    block = await reservePorts()
    const place = { directory, ports: block.ports, clockMemory: time.memory }
    members = new TestMembers({ count, settings, logger, dependencies, ...place })
    await members.start()
    const clock = new TestClock(time, work, members)
    return new TestCluster({ members, clock, work, dependencies, directory, remove })
  } catch (error) {
    await remove()
    throw error
  }
}

function refuseOwnSettings(settings: MemberSettings): void {
  for (const [field, value] of Object.entries(settings)) {
    if (value === undefined || !OWN_SETTING.test(field)) continue
    const message = `settings.${field} of ${CALL} cannot be set, because a test cluster chooses its own names, directories and addresses: remove it, or use startMember`
    throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { field } })
  }
}

function isObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null
}
