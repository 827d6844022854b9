// The only list of the commands. Lookup, help and completion are all derived from it.

import { ETCD_COMMAND } from '../etcd-command/command.ts'
import { DEV_SETTINGS } from '../../config/settings.ts'
import { ARCHIVE_COMMANDS } from './archive/commands.ts'
import { BACKUP_COMMANDS } from './backup/commands.ts'
import { CLIENT_SETTINGS } from './client/settings.ts'
import type { Command, CommandTable } from './command.ts'
import { DISCOVERY_COMMANDS } from './discovery/commands.ts'
import { ETCDUTL_COMMAND } from './etcdutl/command.ts'
import { KEY_COMMANDS } from './keys/commands.ts'
import { FINALIZE_COMMAND, LEADER_COMMANDS, MEMBER_COMMANDS } from './membership/commands.ts'
import { MIGRATE_COMMAND } from './migrate/command.ts'
import { SNAPSHOT_COMMANDS } from './snapshot/commands.ts'
import { UNDO_COMMAND } from './undo/command.ts'

const GROUPS = new Map([
  ['member', 'list and change the members of a running cluster'],
  ['leader', 'transfer the leadership of a running cluster'],
  ['snapshot', 'save, verify and restore snapshot files'],
  ['backup', 'manage backups in S3 or on a volume; designed for Jobs'],
  ['archive', 'store the log continuously, and restore to any time or revision'],
])

const COMMANDS: readonly Command[] = [
  {
    name: 'dev',
    summary: 'run a whole cluster on this machine, in one terminal',
    arguments: [],
    settings: DEV_SETTINGS,
    example: 'raftbase dev --members 3',
    about: `The command starts member processes on loopback. Client ports are 2379, 2381 and so on, peer
ports are 2380, 2382 and so on, and REST API ports are 8080, 8081 and so on. It prints a table of the
members whenever a leader is elected. Ctrl-C stops all members and keeps their data for the next start. With
--tls, it issues new certificates in the data directory at each start and shows how to connect with them.

"raftbase dev [flags] -- COMMAND...", such as "raftbase dev -- node main.ts", runs your program once for
each member, and once for each of --clients. Its openCluster() gets that instance's settings, and the
variable PORT is 3000, 3001 and so on. Its output appears under the instance's name.`,
    exitCodes: '0 stopped cleanly, 1 refused or failed, 2 malformed command line',
    run: async (command, argv) => (await import('./dev/dev.ts')).runDev(command, argv),
  },
  ETCD_COMMAND,
  ETCDUTL_COMMAND,
  {
    name: 'status',
    summary: 'show the status of every member of a running cluster',
    arguments: [],
    settings: CLIENT_SETTINGS,
    example: 'raftbase status --endpoints http://127.0.0.1:8080',
    about: `The command gets the member list from the first endpoint that responds, then queries each
member. LAG is the number of log entries by which a member trails the most advanced one. HEALTH is "ok"
(ready), "slow" (ready, but its network or CPU is much slower than its peers'), "not ready",
"alarm: NOSPACE" (ready, but out of space and rejecting writes), or "unreachable" (the
member did not respond to this command). The command fails if the endpoints belong to different clusters.

With discovery, it first lists every instance with its address, role and version, even without a majority or a cluster. The last line says how many failures the cluster survives. A secret that is easy to guess gets a warning.`,
    exitCodes:
      '0 an endpoint answered, 1 none did or their clusters differ, 2 malformed command line',
    run: async (command, argv) => (await import('./membership/status.ts')).runStatus(command, argv),
  },
  ...KEY_COMMANDS,
  ...MEMBER_COMMANDS,
  ...LEADER_COMMANDS,
  FINALIZE_COMMAND,
  ...DISCOVERY_COMMANDS,
  {
    name: 'compaction',
    summary: 'discard the history before a revision',
    arguments: [{ name: 'REVISION' }],
    settings: CLIENT_SETTINGS,
    example: 'raftbase compaction 125000',
    about: `The revision can be at most the current one, which "raftbase status" shows. Earlier revisions
become unreadable on every member, and their memory is freed within seconds. To compact automatically, see
the members' settings -compact-at-quota and -auto-compaction-retention.`,
    exitCodes: '0 done (or already compacted), 1 refused or failed, 2 malformed command line',
    run: async (command, argv) =>
      (await import('./keys/compaction.ts')).runCompaction(command, argv),
  },
  ...[UNDO_COMMAND, ...SNAPSHOT_COMMANDS, ...ARCHIVE_COMMANDS, ...BACKUP_COMMANDS].map(
    (command) => ({ ...command, warnsOfIgnored: true }),
  ),
  MIGRATE_COMMAND,
  {
    name: 'completion',
    summary: 'print a shell completion script',
    arguments: [{ name: 'SHELL', words: ['bash', 'zsh', 'fish'] }],
    settings: [],
    example: `source <(raftbase completion bash)
  source <(raftbase completion zsh)
  raftbase completion fish >~/.config/fish/completions/raftbase.fish`,
    about:
      'The script completes commands, flags, and the values of flags that have a fixed set of choices.',
    exitCodes: '0 printed, 2 malformed command line',
    run: async (command, argv, table) =>
      (await import('./completion.ts')).runCompletion(command, argv, table),
  },
  {
    name: 'help',
    summary: 'show this text, or the help of a command',
    arguments: [{ name: 'COMMAND', isOptional: true, isRepeated: true }],
    settings: [],
    example: 'raftbase help member add',
    about: 'This is the same as "raftbase COMMAND --help".',
    exitCodes: '0 shown, 2 there is no such command',
    run: async (_, argv, table) => (await import('./overview.ts')).runHelp(argv, table),
  },
  {
    name: 'version',
    summary: 'show the version',
    arguments: [],
    settings: [],
    example: 'raftbase version',
    about: 'The output has four lines. Scripts can rely on the first: "raftbase Version: X.Y.Z".',
    exitCodes: '0 shown, 2 malformed command line',
    run: async (command, argv) => (await import('./version.ts')).runVersion(command, argv),
  },
]

export const COMMAND_TABLE: CommandTable = { groups: GROUPS, commands: COMMANDS }
