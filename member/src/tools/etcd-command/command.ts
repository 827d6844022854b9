// The entry of `raftbase etcd` in the table of commands. It reads its flags itself, by etcd's rules.

import type { Command } from '../cli/command.ts'

export const ETCD_COMMAND: Command = {
  name: 'etcd',
  summary: "run a member with etcd's flags, environment or file",
  arguments: [{ name: 'FLAG', isOptional: true, isRepeated: true }],
  settings: [],
  example: 'raftbase etcd --config-file /etc/etcd/etcd.conf.yml',
  about: `Use this command in a unit file, manifest or chart that was written for etcd. Running raftbase
through a link named etcd has the same effect. "raftbase etcd --help" lists which flags are served, ignored
and refused.`,
  exitCodes: '1 refused or failed, 2 malformed command line; a clean stop re-raises the signal',
  run: async (_, argv) => (await import('./run.ts')).runEtcd(argv),
}
