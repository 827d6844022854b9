// Applies the RAFTBASE_ variables that the library reads, and warns of the others, which users copy
// from the manual of the command line. A managed member reads them all (managed/settings.ts).

import { resolve } from 'node:path'
import { variable } from '../../../../lib/config/config.ts'
import { suggest } from '../../../../lib/config/suggest.ts'
import { unwrap } from '../../../../lib/config/typed-text.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { hasMemberData } from '../../boot/etcd-data.ts'
import { isForeignVariable } from '../../config/foreign-variables.ts'
import { parseDataDir } from '../../config/setting-values.ts'
import { ENVIRONMENT_PREFIX } from '../../config/settings.ts'
import type { Warn } from '../warnings.ts'
import { camelCase } from './setting-names.ts'
import { EMBEDDED_SETTINGS, rowOf } from './setting-types.ts'
import type { MemberSettings } from './settings.gen.ts'

export const STANDALONE_VARIABLE = 'RAFTBASE_STANDALONE'
const DATA_DIR_VARIABLE = 'RAFTBASE_DATA_DIR'
const ALWAYS_READ = ['standalone', 'etcd-version', 'failpoints']
const OF_DISCOVERY = [
  'discover',
  'secret',
  'voters',
  'create',
  'vote',
  'base-port',
  'advertise-host',
]

/** Maps each spelling of a setting to the option that a program passes instead. */
const OPTIONS: ReadonlyMap<string, string> = new Map([
  ...EMBEDDED_SETTINGS.flatMap((name) =>
    [name, ...rowOf(name).aliases].map((spelled) => [spelled, camelCase(name)] as const),
  ),
  ...['endpoints', 'join', 'user', 'password'].map((name) => [name, name] as const),
])

/**
 * Returns the settings with the `dataDir` of RAFTBASE_DATA_DIR, and warns of the other variables,
 * except those whose full names are in `alsoRead`. Throws CONFIG_INVALID.
 */
export function withEnvironment(
  settings: MemberSettings,
  warn: Warn,
  alsoRead: readonly string[] = [],
): MemberSettings {
  const given = readVariable(DATA_DIR_VARIABLE)
  const applies = given !== '' && settings.dataDir === undefined
  warnOfVariables(settings, warn, applies ? [...alsoRead, DATA_DIR_VARIABLE] : alsoRead)
  return applies ? { ...settings, dataDir: chooseDataDir(given, settings, warn) } : settings
}

/** Warns of each variable that has no effect. No warning shows a value, which may be a secret. */
export function warnOfVariables(
  options: object,
  warn: Warn,
  alsoRead: readonly string[] = [],
): void {
  for (const field of Object.keys(process.env).toSorted()) {
    if (!field.startsWith(ENVIRONMENT_PREFIX) || alsoRead.includes(field)) continue
    const advice = readVariable(field) === '' ? undefined : adviceOn(field, { ...options })
    if (advice !== undefined) warn(field, `${field} has no effect, because ${advice}`)
  }
}

/** Returns an empty string for a variable that is not set. */
export function readVariable(field: string): string {
  return unwrap(process.env[field] ?? '')
}

function chooseDataDir(given: string, { name = 'n1' }: MemberSettings, warn: Warn): string {
  const field = DATA_DIR_VARIABLE
  const parsed = parseDataDir(given, process.cwd())
  // Version 0.4.0 ignored the variable, so its data is in the default directory.
  const fallback = resolve(`data/${name}`)
  if (resolve(given) !== fallback && hasMemberData(fallback)) {
    warn(
      field,
      `${field} has no effect, because this program already has data in ${fallback}. Stop the program and move that directory's contents to ${resolve(given)}, or delete them if you do not need them.`,
    )
    return fallback
  }
  if (parsed.ok) return parsed.value
  throw new RaftbaseError('CONFIG_INVALID', `${field} ${parsed.reason}`, { details: { field } })
}

function adviceOn(field: string, options: Readonly<Record<string, unknown>>): string | undefined {
  const name = field.slice(ENVIRONMENT_PREFIX.length).toLowerCase().replaceAll('_', '-')
  if (OF_DISCOVERY.includes(name)) {
    return 'this instance does not use discovery. Call openCluster() with RAFTBASE_DISCOVER and RAFTBASE_SECRET set (docs/deploying.md), or unset the variable.'
  }
  if (ALWAYS_READ.includes(name) || isForeignVariable(field)) return undefined
  const option = OPTIONS.get(name)
  if (option === undefined) {
    const meant = suggest(name, [...OF_DISCOVERY, 'standalone', 'data-dir'])
    const remedy = meant && `Did you mean ${variable(ENVIRONMENT_PREFIX, meant)}?`
    return `the library reads no such variable. ${remedy ?? 'Unset it for this program.'}`
  }
  const value = options[option]
  if (value === undefined) {
    return `this call does not read it. Pass the option ${option} instead, or unset the variable.`
  }
  // A program may read the variable itself, and pass it on as it is, parsed or as part of a path.
  const text = readVariable(field)
  if (typeof value !== 'string' || value.includes(text) || value.startsWith(resolve(text))) {
    return undefined
  }
  return `the option ${option} takes precedence. Remove one of the two.`
}
