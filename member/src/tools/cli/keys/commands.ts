// The entries of the commands for keys, in the table of commands.

import { CLIENT_SETTINGS } from '../client/settings.ts'
import type { Command, CommandSetting } from '../command.ts'

const PREFIX: CommandSetting = {
  name: 'prefix',
  aliases: [],
  isSwitch: true,
  help: 'every key that begins with KEY, up to 1,000',
  fallback: undefined,
  accepted: 'no value',
}

const load = () => import('./keys.ts')

export const KEY_COMMANDS: readonly Command[] = [
  {
    name: 'get',
    summary: 'print the value of a key, or all keys with a prefix',
    arguments: [{ name: 'KEY' }],
    settings: [PREFIX, ...CLIENT_SETTINGS],
    example: 'raftbase get greeting',
    about: `The value is printed unchanged; a newline is added only on a terminal. Reads are linearizable:
they see every write that any member has already acknowledged. If the key has a deadline, that goes
to standard error, or with -o json into the result.`,
    exitCodes: '0 printed, 1 no such key, refused or failed, 2 malformed command line',
    run: async (command, argv) => (await load()).runGet(command, argv),
  },
  {
    name: 'put',
    summary: 'write a value',
    arguments: [{ name: 'KEY' }, { name: 'VALUE', isOptional: true }],
    settings: CLIENT_SETTINGS,
    example: `raftbase put greeting hello
  raftbase put picture <picture.png`,
    about: 'Without VALUE, the command reads the value from standard input, which may be binary.',
    exitCodes: '0 written, 1 refused or failed, 2 malformed command line',
    run: async (command, argv) => (await load()).runPut(command, argv),
  },
  {
    name: 'delete',
    summary: 'delete a key',
    arguments: [{ name: 'KEY' }],
    settings: CLIENT_SETTINGS,
    example: 'raftbase delete greeting',
    about: 'Earlier revisions can still be read until they are compacted.',
    exitCodes: '0 deleted or not found, 1 refused or failed, 2 malformed command line',
    run: async (command, argv) => (await load()).runDelete(command, argv),
  },
  {
    name: 'watch',
    summary: 'print changes to keys as they happen',
    arguments: [{ name: 'PREFIX', isOptional: true }],
    settings: [
      { ...PREFIX, help: 'changes nothing, because the argument is always a prefix' },
      ...CLIENT_SETTINGS,
    ],
    example: 'raftbase watch jobs/',
    about: `The command prints one line for each change to a key that begins with PREFIX, until Ctrl-C. If
a member fails, it resumes at another endpoint without missing a change. With -o json, each line is a JSON
object.`,
    exitCodes: '0 stopped by a signal, 1 refused or failed, 2 malformed command line',
    run: async (command, argv) => (await import('./watch.ts')).runWatch(command, argv),
  },
  {
    name: 'history',
    summary: 'show the versions of a key, with their times and writers',
    arguments: [{ name: 'KEY' }],
    settings: [
      {
        name: 'limit',
        aliases: [],
        help: 'maximum number of versions to show',
        fallback: '20',
        accepted: 'an integer from 1 to 1000',
      },
      {
        name: 'revision',
        aliases: [],
        help: 'leave out the versions after this revision',
        fallback: 'the current one',
        accepted: 'a positive integer',
      },
      ...CLIENT_SETTINGS,
    ],
    example: 'raftbase history config/app',
    about: `The list begins with the newest version and includes deletions and expiries, so it works for a key
that is gone. It reaches back to the last compaction. The table shortens values; -o json has them
whole.`,
    exitCodes: '0 shown, 1 no versions, refused or failed, 2 malformed command line',
    run: async (command, argv) => (await import('./history.ts')).runHistory(command, argv),
  },
  {
    name: 'top',
    summary: 'show the largest and the busiest prefixes',
    arguments: [{ name: 'PREFIX', isOptional: true }],
    settings: [
      {
        name: 'limit',
        aliases: [],
        help: 'maximum number of rows in each table',
        fallback: '15',
        accepted: 'an integer from 1 to 100',
      },
      ...CLIENT_SETTINGS,
    ],
    example: `raftbase top
  raftbase top /registry/pods/`,
    about: `A row that ends with * is a prefix: give it as PREFIX to look inside. Any byte can be written as \\xNN.
LIVE is the size of the current versions, and HISTORY is what a compaction can free. Reads and writes
are estimates for the last ten seconds, summed over all members. The command works when the store is
full or has no quorum. With authentication on, it needs the role root.`,
    exitCodes: '0 shown, 1 refused or failed, 2 malformed command line',
    run: async (command, argv) => (await import('./top.ts')).runTop(command, argv),
  },
]
