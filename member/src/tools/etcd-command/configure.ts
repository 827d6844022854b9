// Turns etcd's flags into a member's configuration: it gathers them from their sources, inspects
// the data directory, and has the member validate the settings. It writes nothing. Each problem is
// reported under the name that the user wrote.

import { resolve } from 'node:path'
import { type ConfigProblem, describeProblem } from '../../../../lib/config/config.ts'
import { readTextFile, UnreadableFile } from '../../../../lib/config/text-file.ts'
import { parseBoolean, unwrap, whyNoPath } from '../../../../lib/config/typed-text.ts'
import { loadMemberConfig, type MemberConfig } from '../../config/config.ts'
import { hasMemberData } from '../../server/boot/etcd-data.ts'
import { CONFIG_BYTES_MAX } from '../../config/limits.ts'
import { bootstrap, listedMembers, withRestoredDirectory } from './bootstrap.ts'
import { type Environment, withEnvironment, withOwnVariables } from './command-line.ts'
import { asDiscoveredInitialMember, discover } from './discovery.ts'
import { type Dns, retry, systemDns } from './dns.ts'
import { flagOfSetting } from './flags.ts'
import type { Findings, Given } from './given.ts'
import { withEtcdNames } from './log.ts'
import { translate } from './translation.ts'

export interface ProcessContext {
  readonly environment: Environment
  readonly workingDirectory: string
  /** The default is the system's resolver. */
  readonly dns?: Dns
}

export interface Gathered {
  readonly given: Given
  /** The path of the configuration file as it was typed, if there is one. */
  readonly file: string | undefined
}

export interface Configured {
  /** This is undefined if there are problems. */
  readonly config: MemberConfig | undefined
  /** True if the data directory has a member's data. */
  readonly isInitialized: boolean
}

/** With a configuration file, other flags and ETCD_ variables are ignored. */
export async function gather(
  flags: Given,
  place: ProcessContext,
  found: Findings,
): Promise<Gathered> {
  const { environment, workingDirectory } = place
  const path = flags.get('config-file')?.text || unwrap(environment['ETCD_CONFIG_FILE'] ?? '')
  if (path === '') {
    const given = withEnvironment(flags, environment, found)
    const has = (name: string): boolean => (given.get(name)?.text ?? '') !== ''
    if (has('listen-client-urls') && !has('advertise-client-urls')) {
      found.problems.push(
        '--advertise-client-urls is required when --listen-client-urls is set explicitly',
      )
    }
    return { given: withOwnVariables(given, environment), file: undefined }
  }
  let text: string
  try {
    text = readTextFile(resolve(workingDirectory, path), CONFIG_BYTES_MAX)
  } catch (error) {
    if (!(error instanceof UnreadableFile)) throw error
    found.problems.push(`--config-file ${path} ${whyNoPath(path) ?? error.message}`)
    return { given: new Map(), file: path }
  }
  const { readConfigFile } = await import('./config-file.ts')
  const given = readConfigFile({ path, text }, found)
  return { given: withOwnVariables(given, environment), file: path }
}

export async function configure(
  given: Given,
  { workingDirectory, dns = systemDns }: ProcessContext,
  found: Findings,
): Promise<Configured> {
  const translated = withRestoredDirectory(translate(given, found), {
    given,
    workingDirectory,
    found,
  })
  if (found.problems.length > 0) return { config: undefined, isInitialized: false }
  const dataDir = resolve(workingDirectory, translated.get('data-dir')!)
  const isInitialized = hasMemberData(dataDir)
  const discovered = await discover(translated, { given, dataDir, isInitialized, dns, found })
  const settings = await bootstrap(discovered ?? translated, {
    isInitialized,
    resolve: (host) => addressesOf(host, dns),
    found,
  })
  if (found.problems.length > 0) return { config: undefined, isInitialized }
  const loaded = loadMemberConfig({
    argv: [...settings].map(([name, text]) => `-${name}=${text}`),
    environment: {},
    readFile: (path) => readTextFile(path, CONFIG_BYTES_MAX),
    workingDirectory,
    isEtcd: true,
  })
  if (loaded.kind === 'refused') {
    found.problems.push(...loaded.problems.map((problem) => describe(problem, given)))
  }
  if (loaded.kind !== 'config') return { config: undefined, isInitialized }
  const config = discovered === undefined ? loaded.config : asDiscoveredInitialMember(loaded.config)
  const force = parseBoolean(given.get('force-new-cluster')?.text ?? '')
  const own = {
    forcesNewCluster: force.ok && force.value,
    listedMembers: listedMembers(translated),
  }
  return { config: { ...config, ...own }, isInitialized }
}

function describe(problem: ConfigProblem, given: Given): string {
  const name = flagOfSetting(problem.field.slice(1))
  const { reason, accepted } = problem
  return describeProblem({
    ...problem,
    field: given.get(name)?.field ?? `--${name}`,
    reason: withEtcdNames(reason),
    accepted: accepted === undefined ? undefined : withEtcdNames(accepted),
  })
}

/**
 * Returns none if the name does not resolve in time. The caller then reports that two URLs differ.
 */
export async function addressesOf(host: string, dns = systemDns): Promise<readonly string[]> {
  const answer = await retry(() => dns.addresses(host), dns.retryForMs)
  return answer.ok ? answer.value : []
}
