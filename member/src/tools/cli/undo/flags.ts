// Reads the flags of `raftbase undo`, and writes them out again as the commands that resume an undo
// or take it back. Those commands never contain a password.

import { isNow, parsePointInTime, POINT_FORMS } from '../../../../../lib/point-in-time.ts'
import { parseBoolean, unwrap } from '../../../../../lib/config/typed-text.ts'
import { invariant } from '../../../../../lib/assert.ts'
import { listOf } from '../../../config/setting-values.ts'
import type { GivenPoint, UndoOptions } from '../../undo/undo.ts'
import { KEY_FILE_SETTING, STORAGE_SETTINGS } from '../backup/commands.ts'
import { type ClientFlags, parseEndpoint, readClientFlags } from '../client/settings.ts'
import type { CommandFlags } from '../command-flags.ts'
import type { Command } from '../command.ts'
import { shellWord } from '../output/shell-word.ts'

const DRY_RUN_VARIABLE = 'RAFTBASE_DRY_RUN'

export interface UndoFlags
  extends Pick<UndoOptions, 'access' | 'prefix' | 'to' | 'from' | 'timeline'> {
  readonly output: ClientFlags['output']
}

/** The result is valid only if `flags` has no problem afterwards. */
export function readUndoFlags(flags: CommandFlags): UndoFlags {
  const { output, ...client } = readClientFlags(flags)
  const clientUrls = flags.read<readonly string[] | undefined>(
    'client-urls',
    undefined,
    listOf(parseEndpoint(flags, 'is not a client URL')),
  )
  const prefix = readPrefix(flags)
  if (!flags.isGiven('to'))
    flags.refuse({ field: '-to', reason: 'is missing', accepted: POINT_FORMS })
  if (flags.isGiven('timeline') && !flags.isGiven('archive')) {
    flags.refuse({ field: '-timeline', reason: 'needs -archive as well' })
  }
  if (!flags.isGiven('archive')) {
    const names = [KEY_FILE_SETTING, ...STORAGE_SETTINGS].map(({ name }) => name)
    flags.warnIfGiven(names, '-archive is not given')
  }
  // A warning would come too late for a user who expects that nothing is written.
  const dryRun = unwrap(process.env[DRY_RUN_VARIABLE] ?? '')
  const parsedDryRun = parseBoolean(dryRun || 'false')
  if ((!parsedDryRun.ok || parsedDryRun.value) && !flags.isGiven('dry-run')) {
    flags.refuse({ field: DRY_RUN_VARIABLE, reason: 'is not read: give -dry-run, or unset it' })
  }
  return {
    access: { ...client, clientUrls },
    output,
    prefix,
    to: readPoint(flags, 'to')!,
    from: isNow(flags.given('from')?.text ?? '') ? undefined : readPoint(flags, 'from'),
    timeline: flags.read<string | undefined>('timeline', undefined, (value) => ({
      ok: true,
      value,
    })),
  }
}

/** The prefix counts as it was typed, because trimming it would cover more keys. */
function readPrefix(flags: CommandFlags): string {
  const given = flags.given('prefix')
  const prefix = given?.typed ?? given?.text
  if (flags.isGiven('all-keys')) {
    if (prefix !== undefined)
      flags.refuse({ field: '-all-keys', reason: 'contradicts -prefix: leave one of them out' })
  } else if (prefix === undefined || prefix === '') {
    // The refusal does not suggest -all-keys, which would turn a typing error into a rollback.
    const reason = `is ${prefix === undefined ? 'missing' : 'empty, like an unset variable'}: name the prefix of the keys to revert`
    flags.refuse({ field: '-prefix', reason })
  }
  return prefix ?? ''
}

function readPoint(flags: CommandFlags, name: string): GivenPoint | undefined {
  return flags.read<GivenPoint | undefined>(name, undefined, (text) => {
    const checked = parsePointInTime(text, 0)
    if (!checked.ok) return checked
    const value: GivenPoint = (clusterTimeMs) => {
      const parsed = parsePointInTime(text, clusterTimeMs)
      invariant(parsed.ok, 'the form of a point does not depend on the time')
      return parsed.value
    }
    return { ok: true, value }
  })
}

/** Repeats the command line for a shell. A flag that is replaced by undefined is left out. */
export function commandLine(
  { command, flags }: { readonly command: Command; readonly flags: CommandFlags },
  replaced: Readonly<Record<string, string | number | undefined>>,
): string {
  const words = command.settings.flatMap(({ name, isSwitch }) => {
    if (name === 'password' || name === 'dry-run') return []
    if (Object.hasOwn(replaced, name)) return flagWords(name, replaced[name]?.toString())
    if (isSwitch === true) return flags.isGiven(name) ? [`--${name}`] : []
    const given = flags.given(name)
    if (given?.source !== 'flag') return []
    return flagWords(name, name === 'user' ? given.text.split(':')[0] : (given.typed ?? given.text))
  })
  return ['raftbase', command.name, ...words].join(' ')
}

function flagWords(name: string, value: string | undefined): readonly string[] {
  if (value === undefined) return []
  return [`--${name}${value.startsWith('-') ? '=' : ' '}${shellWord(value)}`]
}
