// etcd accepts almost any number, and ignores options that it does not know. This file replaces
// such a value by the nearest one that a member accepts, with a warning. It never lets in a client
// or peer that the given value would keep out.

import { hash } from 'node:crypto'
import { splitList } from '../../../../lib/config/typed-text.ts'
import { JWT_OPTIONS } from '../../config/auth-config.ts'
import {
  BCRYPT_COST_MAX,
  BCRYPT_COST_MIN,
  TOKEN_TTL_SECONDS_MAX,
} from '../../config/auth-settings.ts'
import {
  CLUSTER_MEMBERS_MAX,
  COMPACTION_RETENTION_MS_MAX,
  COMPACTION_RETENTION_MS_MIN,
  COMPACTION_RETENTION_REVISIONS_MAX,
  ELECTION_HEARTBEATS_MIN,
  HEARTBEAT_MS_MIN,
  PING_MS_MAX,
  PING_MS_MIN,
  REQUEST_BYTES_MAX,
  REQUEST_BYTES_MIN,
  SLOW_REQUEST_MS_MAX,
  TXN_OPS_MAX,
  WATCH_PROGRESS_MS_MAX,
  WATCH_PROGRESS_MS_MIN,
} from '../../config/limits.ts'
import { parseHosts, parseOrigins, parseToken } from '../../config/setting-values.ts'
import { SELF_SIGNED_YEARS_MAX } from '../../config/tls-settings.ts'
import { durationMs, type Findings, type Given } from './given.ts'

type Range = readonly [low: number, high: number]

/** Positive values are moved into these ranges. Durations are in milliseconds. */
const RANGES: Readonly<Record<string, Range>> = {
  'heartbeat-interval': [HEARTBEAT_MS_MIN, Infinity],
  'quota-backend-bytes': [1, Number.MAX_SAFE_INTEGER],
  'max-request-bytes': [REQUEST_BYTES_MIN, REQUEST_BYTES_MAX],
  'max-txn-ops': [1, TXN_OPS_MAX],
  'max-learners': [1, CLUSTER_MEMBERS_MAX],
  'auth-token-ttl': [1, TOKEN_TTL_SECONDS_MAX],
  'self-signed-cert-validity': [1, SELF_SIGNED_YEARS_MAX],
  'watch-progress-notify-interval': [WATCH_PROGRESS_MS_MIN, WATCH_PROGRESS_MS_MAX],
  'warning-unary-request-duration': [1, SLOW_REQUEST_MS_MAX],
  'grpc-keepalive-interval': [PING_MS_MIN, PING_MS_MAX],
  'grpc-keepalive-timeout': [PING_MS_MIN, PING_MS_MAX],
  'grpc-keepalive-min-time': [PING_MS_MIN, PING_MS_MAX],
}

const HOUR_MS = 3_600_000

/** Changes `settings` in place. A setting that is deleted takes the member's default. */
export function useNearestValues(
  settings: Map<string, string>,
  given: Given,
  found: Findings,
): void {
  for (const [name, { flag, field, text }] of given) {
    if (settings.get(name) !== text) continue
    const used =
      flag.type === 'duration' ? nearestDuration(text, RANGES[name]) : nearest(name, text, given)
    if (used === text) continue
    if (used === '') settings.delete(name)
    else settings.set(name, used)
    const fields = { field, used: used || (name === 'cors' ? 'no origin' : 'the default') }
    found.notices.push({ message: 'value is replaced by the nearest that is served', fields })
  }
}

/** Returns the text itself if it needs no change, or if etcd refuses it too. */
function nearest(name: string, text: string, given: Given): string {
  const number = Number(text.replaceAll('_', ''))
  switch (name) {
    case 'bcrypt-cost':
      return number >= BCRYPT_COST_MIN && number <= BCRYPT_COST_MAX ? text : ''
    case 'election-timeout': {
      const fits = number >= ELECTION_HEARTBEATS_MIN * Number(given.get('heartbeat-interval')?.text)
      const shortest = ELECTION_HEARTBEATS_MIN * HEARTBEAT_MS_MIN
      return fits && number < shortest ? String(shortest) : text
    }
    case 'auto-compaction-retention':
      return nearestRetention(text, given)
    case 'auth-token': {
      const [kind] = splitList(text)
      return keeping(
        text,
        (item) => !item.includes('=') || item === kind || (kind !== 'simple' && isJwtOption(item)),
      )
    }
    case 'initial-cluster-token':
      // A token only distinguishes clusters, which its hash does as well.
      return parseToken(text).ok ? text : hash('sha256', text)
    case 'cors':
      return keeping(text, (item) => parseOrigins(item).ok)
    case 'host-whitelist':
      // An empty list would allow every host.
      return keeping(text, (item) => parseHosts(item).ok) || text
    default: {
      const used = clamp(number, RANGES[name])
      return Object.is(used, number) ? text : String(used)
    }
  }
}

function nearestDuration(text: string, range: Range | undefined): string {
  const ms = durationMs(text)
  if (ms === undefined) return text
  const used = Math.max(0, clamp(ms, range))
  return used === ms && /^\d/.test(text) ? text : `${used}ms`
}

function nearestRetention(text: string, given: Given): string {
  const isNumber = /^\d+$/.test(text)
  if (given.get('auto-compaction-mode')?.text.toLowerCase() === 'revision') {
    // etcd counts the nanoseconds of a duration as revisions.
    const count = isNumber ? Number(text) : Math.round((durationMs(text) ?? Number.NaN) * 1e6)
    if (Number.isNaN(count)) return text
    return String(Math.max(0, Math.min(count, COMPACTION_RETENTION_REVISIONS_MAX)))
  }
  if (isNumber) return String(Math.min(Number(text), COMPACTION_RETENTION_MS_MAX / HOUR_MS))
  return nearestDuration(text, [COMPACTION_RETENTION_MS_MIN, COMPACTION_RETENTION_MS_MAX])
}

/** A ttl of 0 means the default. */
function isJwtOption(item: string): boolean {
  const [name = '', value = ''] = item.split('=').map((part) => part.trim())
  return JWT_OPTIONS.includes(name) && value !== '' && !(name === 'ttl' && durationMs(value) === 0)
}

function keeping(list: string, isKept: (item: string) => boolean): string {
  const items = splitList(list)
  return items.every(isKept) ? list : items.filter(isKept).join(',')
}

function clamp(value: number, range: Range | undefined): number {
  return range !== undefined && value > 0 ? Math.max(range[0], Math.min(range[1], value)) : value
}
