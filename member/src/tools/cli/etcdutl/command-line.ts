// Parses etcdutl's command line. Flags may stand anywhere, the last of several wins, a boolean takes
// a value only after "=", and a command may be shortened to a unique prefix.

import { parseArgs } from 'node:util'
import { quoteGiven } from '../../../../../lib/config/config.ts'
import { EXIT_FAILED } from '../../../../../lib/process/exit-codes.ts'
import { plainArguments } from '../../../../../lib/config/typed-text.ts'

export const EXIT_BAD_FORMAT = 4
export const EXIT_BAD_ARGUMENTS = 128

const TEXT = { type: 'string' } as const
const BOOLEAN = { type: 'boolean' } as const
const FLAGS = {
  help: { ...BOOLEAN, short: 'h' },
  'write-out': { ...TEXT, short: 'w' },
  timeout: TEXT,
  name: TEXT,
  'data-dir': TEXT,
  'wal-dir': TEXT,
  'initial-cluster': TEXT,
  'initial-cluster-token': TEXT,
  'initial-advertise-peer-urls': TEXT,
  'initial-memory-map-size': TEXT,
  'bump-revision': TEXT,
  'mark-compacted': BOOLEAN,
  'skip-hash-check': BOOLEAN,
} as const
const REPLACEMENTS: ReadonlyMap<string, string> = new Map([
  ['defrag', 'remove this step, because a member reclaims disk space by itself'],
  ['migrate', 'remove this step, because a member reads the files of older versions'],
  [
    'hashkv',
    'use "raftbase snapshot verify FILE", which prints a hash of the keys and their history',
  ],
  ['completion', 'use "raftbase completion SHELL"'],
  ['backup', 'use "etcdctl snapshot save FILE"'],
  ['snapshot save', 'use "etcdctl snapshot save FILE"'],
])

type Flag = keyof typeof FLAGS
/** A boolean that is false and a text that is empty are absent. */
export type Flags = ReadonlyMap<Flag, string>

export type Invocation =
  | { readonly action: 'help' }
  | { readonly action: 'version' }
  | { readonly action: 'status' | 'restore'; readonly file: string; readonly flags: Flags }

export class UsageError extends Error {
  readonly exitCode: number

  constructor(message: string, exitCode = EXIT_FAILED) {
    super(message)
    this.name = 'UsageError'
    this.exitCode = exitCode
  }
}

/** Throws a UsageError. */
export function parseInvocation(argv: readonly string[]): Invocation {
  const { tokens, positionals } = parseArgs({
    args: [...plainArguments(argv)],
    options: FLAGS,
    strict: false,
    tokens: true,
  })
  const [first = 'help', second, ...files] = positionals
  const name = first === 'snapshot' ? `${first} ${second}` : first
  if (REPLACEMENTS.has(name))
    throw new UsageError(`raftbase has no "etcdutl ${name}": ${REPLACEMENTS.get(name)}`)
  const flags = new Map<Flag, string>()
  for (const token of tokens) {
    if (token.kind !== 'option') continue
    if (!isFlag(token.name))
      throw new UsageError(`unknown flag: ${token.rawName}; see etcdutl --help`)
    const value = valueOf(
      token.name,
      token.rawName === '-w' ? token.value?.replace(/^=/, '') : token.value,
    )
    if (value === '') flags.delete(token.name)
    else flags.set(token.name, value)
  }
  const group = flags.has('help') ? 'help' : complete(first, ['snapshot', 'version', 'help'])
  if (group !== 'snapshot') return { action: group }
  if (second === undefined) return { action: 'help' }
  const action = complete(second, ['status', 'restore'])
  if (files.length !== 1) {
    throw new UsageError(`snapshot ${action} requires exactly one argument`, EXIT_BAD_ARGUMENTS)
  }
  return { action, file: files[0]!, flags }
}

function isFlag(name: string): name is Flag {
  return Object.hasOwn(FLAGS, name)
}

function valueOf(flag: Flag, given: string | undefined): string {
  if (FLAGS[flag].type === 'string') {
    if (given === undefined) throw new UsageError(`flag needs an argument: --${flag}`)
    return given
  }
  if (given === undefined || /^(1|t|true)$/i.test(given)) return 'true'
  if (/^(0|f|false)$/i.test(given)) return ''
  throw new UsageError(`invalid argument ${quoteGiven(given)} for --${flag}: use true or false`)
}

function complete<const Name extends string>(word: string, names: readonly Name[]): Name {
  const matches = names.filter((name) => name.startsWith(word))
  if (matches.length === 1) return matches[0]!
  throw new UsageError(`unknown command ${quoteGiven(word)}: use ${names.join(' or ')}`)
}
