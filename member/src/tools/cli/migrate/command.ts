// The entry of `raftbase migrate` in the table of commands.

import { OUTPUT_SETTING } from '../client/settings.ts'
import type { Command, CommandSetting } from '../command.ts'

const URLS = 'http://HOST:PORT or https://HOST:PORT, several separated by commas'

function accessSettings(flag: string, side: string): CommandSetting[] {
  const setting = (name: string, help: string, accepted: string, fallback = 'none') => ({
    name: `${flag}-${name}`,
    aliases: [],
    help,
    fallback,
    accepted,
    isInEnvironment: true,
  })
  return [
    setting(
      'cacert',
      `CA certificates for verifying the ${side}`,
      'a PEM file',
      'the CAs that Node.js trusts',
    ),
    setting('cert', `client certificate to present to the ${side}`, 'a PEM file'),
    setting('key', `private key of --${flag}-cert`, 'a PEM file'),
    setting('user', `user of the ${side}, with the role root`, 'NAME or NAME:PASSWORD'),
    setting('password', `password of --${flag}-user`, 'any text'),
    setting('password-file', `file with the password of --${flag}-user`, 'a file of one line'),
  ]
}

const SETTINGS: readonly CommandSetting[] = [
  {
    name: 'from',
    aliases: [],
    help: 'client URLs of the source, an etcd or a raftbase cluster; only --move changes it',
    fallback: undefined,
    accepted: URLS,
  },
  {
    name: 'to',
    aliases: [],
    help: 'client URLs of the target, a new raftbase or etcd cluster',
    fallback: 'http://127.0.0.1:2379, or https if a TLS flag is set',
    accepted: URLS,
  },
  {
    name: 'switch',
    aliases: [],
    isSwitch: true,
    help: 'finish the migration: wait for writes to the source to stop, compare all keys, copy the leases, and exit',
    fallback: undefined,
    accepted: 'no value',
  },
  {
    name: 'move',
    aliases: [],
    isSwitch: true,
    help: 'do everything in one run: copy the keys, users and roles, make the source refuse writes, and switch',
    fallback: undefined,
    accepted: 'no value',
  },
  {
    name: 'quiet-period',
    aliases: [],
    help: 'how long the source must have had no write before the switch',
    fallback: '2s',
    accepted: 'a duration like 500ms or 15s, from 0s to 1h',
  },
  {
    name: 'overwrite',
    aliases: [],
    isSwitch: true,
    help: "recheck all keys of an unfinished copy, and undo other clients' writes to the target",
    fallback: undefined,
    accepted: 'no value',
  },
  {
    name: 'timeout',
    aliases: [],
    help: 'how long either cluster may be unreachable, and how long the switch waits for writes to stop',
    fallback: '1m',
    accepted: 'a duration like 30s or 10m, from 1s to 24h',
  },
  ...accessSettings('from', 'source'),
  ...accessSettings('to', 'target'),
  OUTPUT_SETTING,
]

export const MIGRATE_COMMAND: Command = {
  name: 'migrate',
  summary: 'copy a running etcd into a new raftbase cluster, or back',
  arguments: [],
  settings: SETTINGS,
  example: `raftbase migrate --from http://10.0.0.1:2379 --to http://10.0.1.1:2379
  raftbase migrate --from http://10.0.0.1:2379 --to http://10.0.1.1:2379 --switch
  raftbase migrate --from http://10.0.0.1:2379 --to http://10.0.1.1:2379 --move`,
  about: `The command copies all keys while clients keep using the source, then follows the source's
changes until you stop it. It stores its progress in the target, so the same command resumes after an
interruption.

To cut over, stop the clients that write, run the command with --switch, and point the clients at the
target. The target then has the same keys, values and leases, at higher revisions than the source. History,
users and roles are not copied.

With --move, the writers need not stop first. The command fences the source with the alarm CORRUPT, and
lifts that fence if it fails. It also copies users, passwords and roles. To move back, swap --from and --to.`,
  exitCodes:
    '0 switched (without --switch: stopped), 1 refused or failed, 2 malformed command line',
  run: async (command, argv) => (await import('./migrate.ts')).runMigrate(command, argv),
}
