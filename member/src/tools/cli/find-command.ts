// Finds the command that the words name, or suggests the one that was probably meant.

import { quoteGiven } from '../../../../lib/config/config.ts'
import { suggest } from '../../../../lib/config/suggest.ts'
import type { Command, CommandTable } from './command.ts'

type FoundCommand =
  | { readonly kind: 'command'; readonly command: Command; readonly rest: readonly string[] }
  /** The name of a group of commands, followed only by flags. */
  | { readonly kind: 'group'; readonly group: string; readonly rest: readonly string[] }
  /** `problem` is one line for standard error. */
  | { readonly kind: 'unknown'; readonly problem: string }

/** `argv` must begin with a word. The result's `rest` has what follows the command's name. */
export function findCommand(argv: readonly string[], table: CommandTable): FoundCommand {
  const { commands, groups } = table
  const [first = '', second] = argv
  if (!groups.has(first)) {
    const command = commands.find(({ name }) => name === first)
    if (command !== undefined) return { kind: 'command', command, rest: argv.slice(1) }
    return unknown('raftbase', first, topLevelNames(table))
  }
  const implied = commandsOf(first, table).find(({ isDefault }) => isDefault === true)
  // A bare word is more likely a mistyped command than a directory.
  const location = second?.startsWith('-') === true ? argv.join(' ') : (second ?? '')
  if (implied !== undefined && /[./]/.test(location)) {
    return { kind: 'command', command: implied, rest: argv.slice(1) }
  }
  if (second === undefined || second.startsWith('-')) {
    return { kind: 'group', group: first, rest: argv.slice(1) }
  }
  const command = commands.find(({ name }) => name === `${first} ${second}`)
  if (command !== undefined) return { kind: 'command', command, rest: argv.slice(2) }
  const names = commandsOf(first, table).map(({ name }) => name.slice(first.length + 1))
  return unknown(`raftbase ${first}`, second, names, implied && 'write a directory as ./NAME')
}

export function commandsOf(group: string, { commands }: CommandTable): readonly Command[] {
  return commands.filter(({ name }) => name.startsWith(`${group} `))
}

/** Returns the words that may come first on a command line. */
export function topLevelNames({ commands, groups }: CommandTable): readonly string[] {
  const single = commands.map(({ name }) => name).filter((name) => !name.includes(' '))
  return [...groups.keys(), ...single]
}

const WITH_ETCDCTL = 'etcdctl does this, with the client URL as its endpoint'

/** The hints for commands that etcdctl names differently. */
const INSTEAD: ReadonlyMap<string, string> = new Map([
  ['del', 'did you mean delete?'],
  ...['txn', 'lease', 'lock', 'elect'].map((word) => [word, WITH_ETCDCTL] as const),
  ...['endpoint', 'alarm'].map((word) => [word, 'did you mean status?'] as const),
  ['move-leader', 'did you mean leader transfer?'],
  ['snapshot status', 'did you mean verify?'],
])

function unknown(
  prefix: string,
  word: string,
  names: readonly string[],
  advice = `see ${prefix} --help`,
): FoundCommand {
  const meant = suggest(word, names)
  const guess = meant === undefined ? advice : `did you mean ${meant}?`
  const hint = INSTEAD.get(`${prefix} ${word}`.slice('raftbase '.length)) ?? guess
  const problem = `${prefix}: ${quoteGiven(word.slice(0, 64))} is not a command; ${hint}\n`
  return { kind: 'unknown', problem }
}
