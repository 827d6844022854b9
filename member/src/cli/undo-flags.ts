// Reads the flags of `raftbase undo`, and writes them out again as the commands that resume an undo
// or take it back. Those commands never contain a password.

import { Buffer } from 'node:buffer'
import { escapeControls } from '../../../lib/config.ts'
import { parsePointInTime, POINT_FORMS } from '../../../lib/point-in-time.ts'
import { invariant } from '../../../lib/assert.ts'
import { listOf } from '../config/setting-values.ts'
import type { GivenPoint, UndoOptions } from '../undo/undo.ts'
import { type ClientFlags, parseEndpoint, readClientFlags } from './client-settings.ts'
import type { CommandFlags } from './command-flags.ts'
import type { Command } from './command.ts'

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
  return {
    access: { ...client, clientUrls },
    output,
    prefix,
    to: readPoint(flags, 'to')!,
    from: readPoint(flags, 'from'),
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
    const reason = `is ${prefix === undefined ? 'missing' : 'empty'}: name a prefix, or give -all-keys to put back every key`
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

function shellWord(text: string): string {
  if (/^[\w@%+:,./-]+$/.test(text)) return text
  if (escapeControls(text) === text) return `'${text.replaceAll("'", String.raw`'\''`)}'`
  return `$'${Buffer.from(text).toString('hex').replaceAll(/../g, String.raw`\x$&`)}'`
}
