// Translates the given flags into a member's settings. It applies etcd's defaults, and substitutes
// an equivalent value where etcd accepts one that the member does not. The member validates the
// result (config.ts).

import { parseBoolean, splitList } from '../../../../lib/config/typed-text.ts'
import { STREAMS_MAX } from '../../config/limits.ts'
import { CIPHER_SUITES } from '../../config/tls-settings.ts'
import { CORRUPTION_FLAGS, corruptionSettings } from './corruption-flags.ts'
import { DISCOVERY_FLAGS } from './flags.ts'
import { durationMs, type Findings, type Given, type GivenFlag } from './given.ts'
import { useNearestValues } from './nearest-value.ts'

/** The values by the names of etcd's flags, which the member accepts too. */
export type Settings = ReadonlyMap<string, string>

/**
 * etcd's defaults, where they differ from the member's. The data directory and the advertised peer
 * URL are derived from other flags.
 */
const DEFAULTS: Readonly<Record<string, string>> = {
  name: 'default',
  'listen-client-urls': 'http://localhost:2379',
  'advertise-client-urls': 'http://localhost:2379',
  'listen-peer-urls': 'http://localhost:2380',
  'initial-cluster-token': 'etcd-cluster',
  'max-concurrent-streams': String(STREAMS_MAX),
  cors: '*',
  'client-cert-auth': 'false',
  'compact-at-quota': 'false',
  'slow-leader-transfer': 'false',
  'sticky-alarms': 'true',
  'trust-data-dir': 'true',
}

/** The command handles these flags itself. */
const COMMAND_FLAGS = [
  'config-file',
  'force-new-cluster',
  'log-level',
  'log-format',
  'log-outputs',
  'enable-log-rotation',
  'log-rotation-config-json',
  ...DISCOVERY_FLAGS,
]
const ADVERTISED = ['advertise-client-urls', 'initial-advertise-peer-urls', 'initial-cluster']
/**
 * Matches suites without forward secrecy or with CBC, which are not supported, and those of TLS
 * 1.3, which are always enabled.
 */
const OTHER_SUITE = /^TLS_(RSA_WITH_\w+|ECDHE_\w+_(CBC|RC4)_\w+|AES_\w+|CHACHA20_\w+)$/

export function translate(given: Given, found: Findings): Settings {
  const settings = new Map([...Object.entries(DEFAULTS), ...corruptionSettings(given, found)])
  for (const one of given.values()) {
    const { flag, text, field } = one
    if (text === '' || COMMAND_FLAGS.includes(flag.name)) continue
    if (CORRUPTION_FLAGS.includes(flag.name)) continue
    if (flag.support === 'ignored') {
      found.notices.push({ message: 'flag is ignored', fields: { field, reason: flag.reason } })
    } else if (flag.support === 'refused') {
      if (!isOff(one)) found.problems.push(`${field} is not served by raftbase: ${flag.reason}`)
    } else {
      const value = valueOf(one, found)
      if (value !== undefined) settings.set(flag.name, value)
    }
  }
  useNearestValues(settings, given, found)
  useTls13Alone(settings)
  if (!settings.has('data-dir')) {
    const fields = { 'data-dir': `${settings.get('name')}.etcd` }
    settings.set('data-dir', fields['data-dir'])
    found.notices.push({ message: "'data-dir' was empty; using default", fields })
  }
  return settings
}

function isOff({ flag, text }: GivenFlag): boolean {
  const parsed = parseBoolean(text)
  return flag.type === 'boolean' && parsed.ok && !parsed.value
}

/** Returns undefined to use the default. */
function valueOf(given: GivenFlag, found: Findings): string | undefined {
  const { flag, text } = given
  const reachable = ADVERTISED.includes(flag.name) ? withLoopback(given, found) : text
  if (flag.type === 'urls') return [...new Set(splitList(reachable).map(withSlashes))].join(',')
  switch (flag.name) {
    case 'cipher-suites':
      return supportedSuites(given, found)
    case 'watch-progress-notify-interval':
    case 'warning-unary-request-duration':
      return (durationMs(text) ?? 0) > 0 ? text : undefined
    case 'auth-token-ttl':
    case 'max-request-bytes':
    case 'max-txn-ops':
    case 'self-signed-cert-validity':
    case 'max-concurrent-streams':
      return Number(text) === 0 ? undefined : text
    default:
      return reachable
  }
}

/** Single-container recipes advertise 0.0.0.0. A client that dials it reaches its own machine. */
function withLoopback({ text, field }: GivenFlag, found: Findings): string {
  const advertised = text.replaceAll('//0.0.0.0:', '//127.0.0.1:').replaceAll('//[::]:', '//[::1]:')
  if (advertised !== text) {
    const message = 'other machines cannot connect to a wildcard address'
    found.notices.push({ message, fields: { field, advertised } })
  }
  return advertised
}

/**
 * Drops unsupported suites, which allows nothing that the user did not. The member refuses a list
 * without any supported suite.
 */
function supportedSuites({ text, field }: GivenFlag, found: Findings): string {
  const names = splitList(text)
  const kept = names.filter((name) => !OTHER_SUITE.test(name))
  if (kept.length === names.length || !kept.some((name) => CIPHER_SUITES.has(name))) return text
  const suites = names.filter((name) => !kept.includes(name)).join(',')
  const message = 'cipher suites are not offered with TLS 1.2'
  found.notices.push({ message, fields: { field, suites } })
  return kept.join(',')
}

/** A list that has only suites of TLS 1.3 allows no connection with TLS 1.2. */
function useTls13Alone(settings: Map<string, string>): void {
  const names = splitList(settings.get('cipher-suites') ?? '')
  if (names.length === 0 || !names.every((name) => /^TLS_(AES|CHACHA20)_/.test(name))) return
  settings.delete('cipher-suites')
  settings.set('tls-min-version', 'TLS1.3')
}

/** etcd also takes a socket as `unix:PATH`. */
function withSlashes(url: string): string {
  return url.replace(/^(unixs?):(?!\/\/)/, '$1://')
}
