// The type that a program passes for each command-line setting, under its camel-case name. `make
// generate` writes settings.gen.ts from these types.

import type { SettingRow, SettingType } from '../../config/setting-row.ts'
import { MEMBER_SETTINGS } from '../../config/settings.ts'
import { withoutFlags } from './setting-names.ts'

type EmbeddedRow = Exclude<(typeof MEMBER_SETTINGS)[number], { readonly embedded: 'none' }>
export type EmbeddedSetting = EmbeddedRow['name']

/**
 * The reference lists the options in the order of the table, except that these follow another
 * option. The order also decides which name is suggested for an ambiguous one.
 */
const LISTED_AFTER: Partial<Record<EmbeddedSetting, readonly EmbeddedSetting[]>> = {
  'grpc-keepalive-timeout': ['warning-unary-request-duration'],
  'listen-client-http-urls': ['sticky-alarms', 'corrupt-check-time', 'initial-corrupt-check'],
  'trusted-ca-file': ['auth-token', 'auth-token-ttl', 'bcrypt-cost'],
}

const ROWS = MEMBER_SETTINGS.filter((row): row is EmbeddedRow => row.embedded !== 'none')
const MOVED = new Set(Object.values(LISTED_AFTER).flat())

export const EMBEDDED_SETTINGS: readonly EmbeddedSetting[] = ROWS.flatMap(({ name }) =>
  MOVED.has(name) ? [] : [name, ...(LISTED_AFTER[name] ?? [])],
)

export function rowOf(name: EmbeddedSetting): EmbeddedRow {
  return ROWS.find((row) => row.name === name)!
}

const SEVERAL = /[,;] several separated by commas/
const MEMBERS = "the peer URLs of each member under its name: { n1: 'http://HOST:PORT' }"

/** Describes the values that an option accepts, with arrays in place of comma-separated lists. */
export function acceptedOf(name: EmbeddedSetting): string {
  const { accepted, embedded: type } = rowOf(name)
  if (type === 'members') return MEMBERS
  return withoutFlags(accepted.replace(SEVERAL, type === 'texts' ? ', or a list of them' : ''))
}

/** A duration needs a unit and is therefore text, but the 0 that turns it off may be a number. */
export function acceptsZero(name: EmbeddedSetting): boolean {
  const row: SettingRow = rowOf(name)
  return row.isOffAtZero === true
}

export function isOfType(name: EmbeddedSetting, value: unknown): boolean {
  const type: SettingType = rowOf(name).embedded
  const isText = typeof value === 'string'
  switch (type) {
    case 'text':
      return isText || (value === 0 && acceptsZero(name))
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
