// `raftbase migrate`: its flags, its signals and its final message. Progress goes to standard
// error.

import { systemClock } from '../../../../../lib/clock.ts'
import { escapeControls } from '../../../../../lib/config/config.ts'
import { parseDuration, type Parsed } from '../../../../../lib/config/typed-text.ts'
import { printError } from '../../../../../lib/process/terminal.ts'
import { parseAdvertiseUrl } from '../../../config/address.ts'
import {
  type MigrationOptions,
  type Moved,
  migrate,
  type SideAddress,
  type Switched,
  TakenOver,
} from '../../migrate/migration.ts'
import { listOf } from '../../../config/setting-values.ts'
import { CommandError, type Printed } from '../client/command.ts'
import { readClientLogin } from '../client/login.ts'
import { readClientTls } from '../client/tls.ts'
import type { CommandFlags } from '../command-flags.ts'
import type { Command } from '../command.ts'
import { runLocalCommand } from '../local-command.ts'
import { counted, progressPrinter } from './progress.ts'

type Given = Omit<MigrationOptions, 'signal' | 'report'>

const TARGET_DEFAULT = 'http://127.0.0.1:2379'
const HOUR_MS = 3_600_000
const SIGNALS = ['SIGINT', 'SIGTERM'] as const

/** Returns the exit code. */
export function runMigrate(command: Command, argv: readonly string[]): Promise<number> {
  return runLocalCommand({ command, argv, read, run })
}

function read(flags: CommandFlags): Given {
  if (!flags.isGiven('from')) {
    const accepted = 'the client URLs of the cluster to copy, like https://10.0.0.1:2379'
    flags.refuse({ field: '-from', reason: 'is missing', accepted })
  }
  if (flags.isGiven('move') && flags.isGiven('quiet-period')) {
    const reason = 'has no effect with -move, which stops the writers itself: leave it out'
    flags.refuse({ field: '-quiet-period', reason })
  }
  return {
    from: readSide(flags, 'from'),
    to: readSide(flags, 'to'),
    switches: flags.isGiven('switch') || flags.isGiven('move'),
    moves: flags.isGiven('move'),
    overwrites: flags.isGiven('overwrite'),
    quietMs: flags.read('quiet-period', 2000, durationIn(0, HOUR_MS)),
    timeoutMs: flags.read('timeout', 60_000, durationIn(1000, 24 * HOUR_MS)),
  }
}

function durationIn(lowMs: number, highMs: number): (text: string) => Parsed<number> {
  return (text) => {
    const parsed = parseDuration(text)
    if (!parsed.ok || (parsed.value >= lowMs && parsed.value <= highMs)) return parsed
    return { ok: false, reason: 'is out of range' }
  }
}

function readSide(flags: CommandFlags, side: 'from' | 'to'): SideAddress {
  const tlsFlag = ['cacert', 'cert', 'key']
    .map((name) => `${side}-${name}`)
    .find((name) => flags.isGiven(name))
  const parseEndpoint = (text: string): Parsed<string> => {
    const scheme = text.includes('://') ? '' : tlsFlag === undefined ? 'http://' : 'https://'
    const parsed = parseAdvertiseUrl(scheme + text)
    if (!parsed.ok || tlsFlag === undefined || parsed.value.startsWith('https:')) return parsed
    return { ok: false, reason: `is not encrypted, although -${tlsFlag} is given: write https://` }
  }
  const fallback = tlsFlag === undefined ? TARGET_DEFAULT : TARGET_DEFAULT.replace('http', 'https')
  const { ca, cert, key } = readClientTls(flags, `${side}-`)
  const login = readClientLogin(flags, `${side}-`)
  return {
    endpoints: flags.read(side, [fallback], listOf(parseEndpoint)),
    credentials: {
      ...(ca === undefined ? {} : { ca: ca.toString() }),
      ...(cert === undefined || key === undefined
        ? {}
        : { cert: cert.toString(), key: key.toString() }),
    },
    account: login === undefined ? undefined : { name: login.user, password: login.password },
  }
}

async function run(given: Given): Promise<Printed> {
  const stop = new AbortController()
  const onSignal = (): void => stop.abort()
  for (const name of SIGNALS) process.once(name, onSignal)
  const report = progressPrinter(systemClock, (line) => printError(line))
  try {
    return describeSwitch(await migrate({ ...given, signal: stop.signal, report }))
  } catch (error) {
    const isStopped = stop.signal.aborted
    const stopped = 'stopped: run the same command to resume'
    if (isStopped && given.switches) throw new CommandError(stopped, 'SHUTTING_DOWN')
    if (given.switches || !(isStopped || error instanceof TakenOver)) throw error
    const text = error instanceof TakenOver ? error.message : stopped
    return { json: { switched: false }, text: `${text}\n` }
  } finally {
    for (const name of SIGNALS) process.off(name, onSignal)
  }
}

function describeSwitch(switched: Switched | Moved): Printed {
  const { keys, leases, sourceRevision, targetRevision } = switched
  return {
    json: { switched: true, ...switched },
    text: `switched: the target has ${counted(keys, 'key')} and ${counted(leases, 'lease')} at revision ${targetRevision}; the source ended at ${sourceRevision}
${'users' in switched ? describeMove(switched) : 'Give the clients the addresses of the target now. Users and roles are not copied.'}
`,
  }
}

function describeMove({ users, skippedUsers, pausedMs }: Moved): string {
  const skipped = escapeControls(skippedUsers.join(', '))
  return [
    pausedMs === undefined
      ? 'An earlier run has made the switch.'
      : `The move copied ${counted(users, 'user')}, and paused writes for ${(pausedMs / 1000).toFixed(1)} s.`,
    ...(skipped === ''
      ? []
      : [`These users are not copied, because the target manages them itself: ${skipped}.`]),
    'Give the clients the addresses of the target now. The source refuses writes, but still answers reads and keep-alives.',
  ].join('\n')
}
