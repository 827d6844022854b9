// Runs `raftbase etcdutl`. Its standard output and exit codes follow etcdutl. A restore is
// `raftbase snapshot restore` with the defaults of `raftbase etcd`.

import { resolve } from 'node:path'
import { escapeControls, quoteGiven, variable } from '../../../../../lib/config/config.ts'
import { EXIT_CLEAN } from '../../../../../lib/process/exit-codes.ts'
import { printError, printOut } from '../../../../../lib/process/terminal.ts'
import { statusOf } from '../../../server/backup/etcd/status.ts'
import { withLocalSnapshot } from '../../../server/backup/local-snapshot.ts'
import { ETCD_VERSION } from '../../../config/etcd-version.ts'
import { ENVIRONMENT_PREFIX } from '../../../config/settings.ts'
import { bootstrap } from '../../etcd-command/bootstrap.ts'
import { addressesOf } from '../../etcd-command/configure.ts'
import { VERSION } from '../../../version.ts'
import { printOutcome, printWarning } from '../client/command.ts'
import { readCommandFlags } from '../command-flags.ts'
import type { Command } from '../command.ts'
import { commandHelp } from '../help.ts'
import { readRestoreRequest, restoreFile } from '../snapshot/restore.ts'
import { RESTORE_SETTINGS } from '../snapshot/commands.ts'
import {
  EXIT_BAD_ARGUMENTS,
  EXIT_BAD_FORMAT,
  type Flags,
  parseInvocation,
  UsageError,
} from './command-line.ts'
import { FORMATS } from './formats.ts'

const PEER_URL = 'http://localhost:2380'
const ADVERTISED = 'initial-advertise-peer-urls'
const IDENTITY_FLAGS = [
  'name',
  'data-dir',
  'initial-cluster',
  'initial-cluster-token',
  ADVERTISED,
] as const

/** Returns the exit code. */
export async function runEtcdutl(command: Command, argv: readonly string[]): Promise<number> {
  try {
    const invocation = parseInvocation(argv)
    if (!('file' in invocation)) {
      printOut(invocation.action === 'help' ? commandHelp(command) : versionText())
      return EXIT_CLEAN
    }
    const { action, file, flags } = invocation
    for (const flag of ['wal-dir', 'initial-memory-map-size', 'timeout'] as const) {
      if (flags.has(flag)) printWarning(`--${flag} has no effect`)
    }
    return await (action === 'status' ? status : restore)(command, file, flags)
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    printError(`Error: ${escapeControls(error.message)}\n`)
    return error.exitCode
  }
}

function versionText(): string {
  const api = ETCD_VERSION.split('.', 2).join('.')
  return `etcdutl version: ${ETCD_VERSION}\nAPI version: ${api}\nraftbase Version: ${VERSION}\n`
}

function status(command: Command, file: string, flags: Flags): Promise<number> {
  const format = flags.get('write-out') ?? 'simple'
  const render = FORMATS.get(format)
  if (render === undefined) {
    const known = [...FORMATS.keys()].join(', ')
    throw new UsageError(
      `unsupported output format ${quoteGiven(format)}: --write-out takes ${known}`,
      EXIT_BAD_FORMAT,
    )
  }
  return printOutcome({ command, output: 'table' }, async () => {
    const options = { hashCheck: 'ifPresent', warn: printWarning } as const
    const json = await withLocalSnapshot(resolve(file), options, statusOf)
    return { json, text: `${render(json)}\n` }
  })
}

async function restore(command: Command, file: string, flags: Flags): Promise<number> {
  if ((Number(flags.get('bump-revision') ?? 0) !== 0) !== flags.has('mark-compacted')) {
    throw new UsageError(
      '--bump-revision and --mark-compacted must be given together',
      EXIT_BAD_ARGUMENTS,
    )
  }
  const settings = await withDefaults(flags)
  const argv = RESTORE_SETTINGS.filter(({ name }) => settings.has(name)).map(
    ({ name }) => `--${name}=${settings.get(name)}`,
  )
  // `raftbase etcd` does not read these settings from a member's variables or -config file either.
  const flagsOnly = RESTORE_SETTINGS.map((setting) => ({ ...setting, memberSetting: undefined }))
  const native = { ...command, arguments: [{ name: 'FILE' }], settings: flagsOnly }
  warnOfVariables(flags)
  const found = readCommandFlags(native, [...argv, '--', file])
  if ('exitCode' in found) return found.exitCode
  const request = readRestoreRequest(found.flags)
  if (found.flags.problems.length > 0) throw new UsageError(found.flags.problems.join('; '))
  return printOutcome({ command, output: 'table' }, async () => {
    const { revision, source } = await restoreFile({ ...request, nests: true })
    const { directory } = request
    printError(
      `restored snapshot: ${source.keyCount} keys at revision ${revision} in ${directory}, for "raftbase etcd"\n`,
    )
    return { json: {}, text: '' }
  })
}

/** Like etcdutl, the command reads only flags, but the member that starts afterwards reads more. */
function warnOfVariables(flags: Flags): void {
  for (const name of IDENTITY_FLAGS.filter((one) => !flags.has(one))) {
    const prefixes = name === 'data-dir' ? ['ETCD_'] : ['ETCD_', ENVIRONMENT_PREFIX]
    const field = prefixes.map((prefix) => variable(prefix, name)).find((one) => process.env[one])
    if (field !== undefined)
      printWarning(`${field}: ignored, as etcdutl ignores it: give --${name}`)
  }
}

async function withDefaults(flags: Flags): Promise<ReadonlyMap<string, string>> {
  const name = flags.get('name') ?? 'default'
  const settings = new Map<string, string>([
    ['name', name],
    ['data-dir', process.env['RAFTBASE_DATA_DIR'] || `${name}.etcd`],
    ['initial-cluster-token', 'etcd-cluster'],
    ['listen-peer-urls', PEER_URL],
    ['bump-revision', '0'],
    ...flags,
  ])
  // The advertised URL may name its host differently than --initial-cluster does. A real mismatch
  // is reported when the flags are read.
  const found = { notices: [], problems: [] }
  const resolved = await bootstrap(settings, { isInitialized: false, resolve: addressesOf, found })
  return settings.set(ADVERTISED, resolved.get(ADVERTISED)!)
}
