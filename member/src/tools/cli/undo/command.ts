// This is the entry of `raftbase undo` in the table of commands.

import { POINT_FORMS } from '../../../../../lib/point-in-time.ts'
import { KEY_FILE_SETTING, STORAGE_SETTINGS } from '../backup/commands.ts'
import { CLIENT_SETTINGS } from '../client/settings.ts'
import type { Command, CommandSetting } from '../command.ts'

function switchOf(name: string, help: string): CommandSetting {
  return { name, aliases: [], isSwitch: true, help, fallback: undefined, accepted: 'no value' }
}

const SETTINGS: readonly CommandSetting[] = [
  {
    name: 'prefix',
    aliases: [],
    help: 'required: revert the keys that begin with this prefix',
    fallback: 'none',
    accepted: 'any text that is not empty',
  },
  switchOf('all-keys', 'revert every key, instead of --prefix'),
  {
    name: 'to',
    aliases: [],
    help: 'required: the time or revision to revert to',
    fallback: 'none',
    accepted: POINT_FORMS,
  },
  {
    name: 'from',
    aliases: [],
    help: 'undo only the changes up to this point, and leave the keys that were written after it',
    fallback: 'now',
    accepted: POINT_FORMS,
  },
  switchOf('dry-run', 'show the difference and change nothing'),
  switchOf('yes', 'do not ask for confirmation'),
  switchOf('list-all', 'list every key, not only the first ten of each kind'),
  {
    name: 'archive',
    aliases: [],
    help: 'archive to read from if the history has been compacted',
    fallback: 'none',
    accepted: 'a directory or s3://BUCKET[/PREFIX]',
  },
  {
    name: 'timeline',
    aliases: [],
    help: 'read --to from this timeline of the archive, which may belong to another cluster',
    fallback: "the running cluster's own",
    accepted: 'a name that "raftbase archive status" shows',
  },
  {
    name: 'client-urls',
    aliases: ['client-url'],
    help: 'client URLs of the same cluster as reachable from this machine, such as through a tunnel',
    fallback: 'those that the members advertise',
    accepted: 'http://HOST:PORT or https://HOST:PORT, several separated by commas',
  },
]

export const UNDO_COMMAND: Command = {
  name: 'undo',
  summary: 'revert the keys of a prefix to a time or revision',
  arguments: [],
  settings: [...SETTINGS, ...CLIENT_SETTINGS, KEY_FILE_SETTING, ...STORAGE_SETTINGS],
  example: 'raftbase undo --prefix config/ --to "10m ago"',
  about: `The command shows which keys it would recreate, revert and delete, and asks for confirmation.
A key that another client writes in the meantime is reported and not overwritten. It skips locks, state
machines, keys whose lease has expired or was revoked, and leased keys that were created after --to.

The keys are written in many transactions, and --timeout applies to each. Before the first one, the command
prints how to resume it. At the end it prints how to reverse the undo.`,
  exitCodes: '0 done, 1 failed or not confirmed, 2 malformed command line, 3 done only in part',
  run: async (command, argv) => (await import('./undo.ts')).runUndo(command, argv),
}
