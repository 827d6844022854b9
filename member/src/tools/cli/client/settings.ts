// Defines and reads the flags of every command that contacts a running cluster.

import { statSync } from 'node:fs'
import { parseDuration, type Parsed } from '../../../../../lib/config/typed-text.ts'
import { parseAdvertiseUrl } from '../../../config/address.ts'
import { listOf, oneOf, parsePath } from '../../../config/setting-values.ts'
import type { ClusterAccess } from '../../../client/rest-client/cluster-client.ts'
import { LOGIN_SETTINGS, readClientLogin } from './login.ts'
import { TLS_CLIENT_SETTINGS } from './tls.ts'
import type { CommandFlags } from '../command-flags.ts'
import type { CommandSetting } from '../command.ts'
import { DISCOVERY_SETTINGS, readNames, readTlsOrSecret } from '../discovery/flags.ts'
import { findInstances, mustHaveEndpoints } from '../discovery/instances.ts'

const ENDPOINTS_DEFAULT = 'http://127.0.0.1:8080'
const TIMEOUT_DEFAULT = '10s'
const TIMEOUT_MS_MIN = 100
const TIMEOUT_MS_MAX = 600_000
const OUTPUTS = ['table', 'json'] as const

export const OUTPUT_SETTING: CommandSetting = {
  name: 'output',
  aliases: ['o'],
  help: 'output format',
  fallback: 'table',
  accepted: OUTPUTS.join(' or '),
  words: OUTPUTS,
}

export const TIMEOUT_SETTING: CommandSetting = {
  name: 'timeout',
  aliases: [],
  help: 'how long to keep trying before the command fails',
  fallback: TIMEOUT_DEFAULT,
  accepted: 'a duration like 500ms, 10s or 5m, from 100ms to 10m',
}

export const CLIENT_SETTINGS: readonly CommandSetting[] = [
  {
    name: 'endpoints',
    aliases: ['endpoint'],
    help: 'REST API URLs of members (their -api-addr), tried in order; any member can locate the leader',
    fallback: `the voters that -discover finds, or else ${ENDPOINTS_DEFAULT}`,
    accepted: 'http://HOST:PORT or https://HOST:PORT, several separated by commas',
    isInEnvironment: true,
  },
  ...DISCOVERY_SETTINGS,
  TIMEOUT_SETTING,
  ...TLS_CLIENT_SETTINGS,
  ...LOGIN_SETTINGS,
  OUTPUT_SETTING,
]

export interface ClientFlags extends ClusterAccess {
  readonly output: (typeof OUTPUTS)[number]
  /** The entries of -discover, if the command uses discovery. */
  readonly names: readonly string[] | undefined
}

export function readClientFlags(flags: CommandFlags): ClientFlags {
  const names = readNames(flags)
  const endpoints = names
    ? []
    : flags.read('endpoints', [ENDPOINTS_DEFAULT], listOf(parseEndpoint(flags)))
  const tlsFields = flags.fieldsOf(['cacert', 'cert', 'key'])
  if (!names && tlsFields.length > 0 && endpoints.every((url) => url.startsWith('http:'))) {
    flags.warn(
      `${tlsFields.join(', ')}: not used for ${endpoints.join(',')}: write https:// for TLS`,
    )
  }
  const access = {
    names,
    endpoints,
    timeoutMs: flags.read('timeout', 10_000, parseTimeout),
    output: readOutput(flags),
    tls: readTlsOrSecret(flags),
    login: readClientLogin(flags),
    rereadCredentials: () => rereadCredentials(flags.withoutProblems()),
  }
  if (names === undefined) return access
  const locate = async (): Promise<readonly string[]> =>
    mustHaveEndpoints(await findInstances(names, (access.rereadCredentials() ?? access).tls))
  return { ...access, locate }
}

function rereadCredentials(flags: CommandFlags): Pick<ClusterAccess, 'tls' | 'login'> | undefined {
  const paths = ['cacert', 'cert', 'key', 'password-file'].map((name) =>
    flags.read<string | undefined>(name, undefined, (text) => parsePath(text, process.cwd())),
  )
  // A pipe or a terminal can be read only once. A second read could block for ever.
  if (paths.some((path) => path !== undefined && !isRegularFile(path))) return undefined
  const credentials = { tls: readTlsOrSecret(flags), login: readClientLogin(flags) }
  return flags.problems.length === 0 ? credentials : undefined
}

function isRegularFile(path: string): boolean {
  try {
    return statSync(path).isFile()
  } catch {
    // The file may be missing for a moment while it is replaced.
    return false
  }
}

export function readOutput(flags: CommandFlags): ClientFlags['output'] {
  return flags.read('output', 'table', oneOf(OUTPUTS))
}

function parseTimeout(text: string): Parsed<number> {
  const parsed = parseDuration(text)
  if (!parsed.ok) return parsed
  const isInRange = parsed.value >= TIMEOUT_MS_MIN && parsed.value <= TIMEOUT_MS_MAX
  return isInRange ? parsed : { ok: false, reason: 'is out of range' }
}

/**
 * Accepts an endpoint without a scheme, as etcdctl does. It then uses https if a TLS flag is given.
 */
export function parseEndpoint(
  flags: CommandFlags,
  reason = 'is not a valid REST API address',
): (text: string) => Parsed<string> {
  const isSecure = ['cacert', 'cert', 'key'].some((name) => flags.isGiven(name))
  return (text) => {
    const parsed = parseAdvertiseUrl(text)
    if (parsed.ok || text.includes('://')) return parsed
    const completed = parseAdvertiseUrl(`${isSecure ? 'https' : 'http'}://${text}`)
    if (completed.ok) return completed
    return { ok: false, reason }
  }
}
