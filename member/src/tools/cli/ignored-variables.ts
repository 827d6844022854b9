// Finds the RAFTBASE_ variables that a command does not read. They cause a warning rather than an
// error, because the shell may have been set up for a member. No warning shows a value.

import { variable } from '../../../../lib/config/config.ts'
import { suggest } from '../../../../lib/config/suggest.ts'
import { unwrap } from '../../../../lib/config/typed-text.ts'
import { archiveVariables, chooseArchive } from '../../config/archive-variables.ts'
import { isForeignVariable } from '../../config/foreign-variables.ts'
import { ENVIRONMENT_PREFIX, MEMBER_SETTINGS, type Setting } from '../../config/settings.ts'
import type { Command } from './command.ts'

/** The member's image sets this for every command. */
const IMAGE_DATA_DIR = { field: 'RAFTBASE_DATA_DIR', value: '/data' }
/** A command that runs in an instance's container inherits these from the program. */
const OF_INSTANCE =
  /^RAFTBASE_(DISCOVER|SECRET|VOTERS|CREATE|VOTE|LISTEN_(HOST|METRICS_URLS)|DATA_DIR|STANDALONE)$/
/** A command that runs in the archiver's pod inherits these from the operator. */
const OF_ARCHIVER = /^RAFTBASE_(CONTINUABLE|PREDECESSOR)$/
/** A pod such as the archiver's has these for the commands that connect to its cluster. */
const OF_CONNECTION = /^RAFTBASE_(ENDPOINTS|CACERT|CERT|KEY|USER|PASSWORD_FILE)$/

/** True if the environment is that of a program which uses discovery. */
export function isInInstance(environment: Readonly<Record<string, string | undefined>>): boolean {
  return unwrap(environment['RAFTBASE_DISCOVER'] ?? '') !== ''
}

export function describeIgnoredVariables(
  command: Command,
  environment: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  const read = variablesReadBy(command)
  const ofArchive = archiveVariables(chooseArchive(environment['RAFTBASE_ARCHIVE'] ?? ''))
  // Any other command could act on another cluster than the one that these variables name.
  const needsNoConnection =
    /^(archive|backup|snapshot) /.test(command.name) &&
    'KUBERNETES_SERVICE_HOST' in environment &&
    'RAFTBASE_ENDPOINTS' in environment
  const ignored = Object.keys(environment).filter((field) => {
    const [capitals, value] = [field.toUpperCase(), unwrap(environment[field] ?? '')]
    if (!capitals.startsWith(ENVIRONMENT_PREFIX) || value === '' || read.includes(field))
      return false
    if (field === IMAGE_DATA_DIR.field && value === IMAGE_DATA_DIR.value) return false
    if (isInInstance(environment) && OF_INSTANCE.test(field)) return false
    if (needsNoConnection && OF_CONNECTION.test(field)) return false
    // A backup that seems to be encrypted and is not still needs its warning.
    if (ofArchive.includes(field) && field !== 'RAFTBASE_ENCRYPTION_KEY_FILE') return false
    return !OF_ARCHIVER.test(field) && !isForeignVariable(capitals)
  })
  if (ignored.length === 0) return []
  const described = ignored.toSorted().map((field) => `${field}${hintFor(field, command, read)}`)
  return [
    `${described.join(', ')}: ignored, because "raftbase ${command.name}" reads no such variable`,
  ]
}

function variablesReadBy({ settings, arguments: all }: Command): readonly string[] {
  return [
    ...settings.flatMap((setting) =>
      setting.isInEnvironment === true || setting.memberSetting !== undefined
        ? variablesOf(setting)
        : [],
    ),
    ...(settings.some(({ name }) => name === 'discover') ? ['RAFTBASE_SECRET'] : []),
    ...all.flatMap((argument) => argument.variable ?? []),
  ]
}

function hintFor(field: string, { settings }: Command, read: readonly string[]): string {
  const flag = settings.find((setting) => variablesOf(setting).includes(field))
  if (flag !== undefined) return ` (give -${flag.name} instead)`
  if (MEMBER_SETTINGS.some((setting) => variablesOf(setting).includes(field))) return ''
  const meant = suggest(nameOf(field), read.map(nameOf))
  return meant === undefined ? '' : ` (did you mean ${variable(ENVIRONMENT_PREFIX, meant)}?)`
}

function nameOf(field: string): string {
  return field.slice(ENVIRONMENT_PREFIX.length).toLowerCase()
}

function variablesOf({ name, aliases }: Setting): readonly string[] {
  return [name, ...aliases].map((spelling) => variable(ENVIRONMENT_PREFIX, spelling))
}
