// The type that a program passes for each command-line setting, under its camel-case name. `make
// generate` writes settings.gen.ts from this table.

import { LOG_LEVELS } from '../../../../lib/telemetry/log-level.ts'
import { MEMBER_SETTINGS, type MemberSettingName } from '../../config/settings.ts'
import { TLS_VERSIONS } from '../../config/tls-settings.ts'
import { withoutFlags } from './setting-names.ts'

/** These settings apply only to a standalone process or to the operator. */
export type NotEmbedded = 'config' | 'log-format' | 'termination-log' | 'membership-file'
export type EmbeddedSetting = Exclude<MemberSettingName, NotEmbedded>

export type SettingType =
  | 'text'
  | 'texts'
  | 'flag'
  /** A number, or text with a unit. */
  | 'amount'
  /** A port, or text of the form HOST:PORT. */
  | 'address'
  | 'members'
  /** One of these words. */
  | readonly string[]

export const SETTING_TYPES: Readonly<Record<EmbeddedSetting, SettingType>> = {
  name: 'text',
  'data-dir': 'text',
  'client-url': 'texts',
  'peer-url': 'texts',
  'advertise-client-url': 'texts',
  'advertise-peer-url': 'texts',
  'api-addr': 'address',
  'listen-metrics-urls': 'texts',
  'advertise-api-url': 'texts',
  cors: 'texts',
  'host-whitelist': 'texts',
  'initial-cluster': 'members',
  'initial-cluster-state': ['new', 'existing'],
  'initial-cluster-token': 'text',
  'trust-data-dir': 'flag',
  'max-learners': 'amount',
  'strict-reconfig-check': 'flag',
  'heartbeat-interval': 'amount',
  'election-timeout': 'amount',
  'snapshot-log-bytes': 'amount',
  'archive-hold-bytes': 'amount',
  'quota-backend-bytes': 'amount',
  'client-memory-bytes': 'amount',
  'auto-compaction-mode': ['periodic', 'revision'],
  'auto-compaction-retention': 'amount',
  'max-request-bytes': 'amount',
  'watch-progress-notify-interval': 'text',
  'max-txn-ops': 'amount',
  'max-txn-keys': 'amount',
  'max-concurrent-streams': 'amount',
  'max-client-connections': 'amount',
  'grpc-keepalive-interval': 'text',
  'grpc-keepalive-timeout': 'text',
  'warning-unary-request-duration': 'text',
  'grpc-keepalive-min-time': 'text',
  'listen-client-http-urls': 'texts',
  'sticky-alarms': 'flag',
  'corrupt-check-time': 'text',
  'initial-corrupt-check': 'flag',
  'enable-grpc-gateway': 'flag',
  'client-http2': ['node', 'own'],
  'log-level': LOG_LEVELS,
  'cert-file': 'text',
  'key-file': 'text',
  'trusted-ca-file': 'text',
  'auth-token': 'text',
  'auth-token-ttl': 'amount',
  'bcrypt-cost': 'amount',
  'client-cert-auth': 'flag',
  'client-cert-allowed-cn': 'texts',
  'client-cert-allowed-hostname': 'texts',
  'client-crl-file': 'text',
  'auto-tls': 'flag',
  'peer-cert-file': 'text',
  'peer-key-file': 'text',
  'peer-client-cert-file': 'text',
  'peer-client-key-file': 'text',
  'peer-trusted-ca-file': 'text',
  'peer-client-cert-auth': 'flag',
  'peer-cert-allowed-cn': 'texts',
  'peer-cert-allowed-hostname': 'texts',
  'peer-crl-file': 'text',
  'peer-skip-client-san-verification': 'flag',
  'peer-auto-tls': 'flag',
  'self-signed-cert-validity': 'amount',
  'tls-min-version': TLS_VERSIONS,
  'tls-max-version': TLS_VERSIONS,
  'cipher-suites': 'texts',
}

const SEVERAL = /[,;] several separated by commas/
const MEMBERS = "the peer URLs of each member under its name: { n1: 'http://HOST:PORT' }"

/** Describes the values that an option accepts, with arrays in place of comma-separated lists. */
export function acceptedOf(name: EmbeddedSetting): string {
  const type = SETTING_TYPES[name]
  const { accepted } = MEMBER_SETTINGS.find((setting) => setting.name === name)!
  if (type === 'members') return MEMBERS
  return withoutFlags(accepted.replace(SEVERAL, type === 'texts' ? ', or a list of them' : ''))
}

export function isOfType(name: EmbeddedSetting, value: unknown): boolean {
  const type = SETTING_TYPES[name]
  const isText = typeof value === 'string'
  switch (type) {
    case 'text':
      return isText
    case 'texts':
      return isText || isList(value)
    case 'flag':
      return typeof value === 'boolean'
    case 'amount':
    case 'address':
      return isText || typeof value === 'number'
    case 'members':
      return isText || isMembers(value)
    default:
      return isText && type.includes(value)
  }
}

function isList(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => typeof item === 'string')
}

function isMembers(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  return Object.values(value).every((urls) => typeof urls === 'string' || isList(urls))
}
