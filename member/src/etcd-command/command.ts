// The entry of `raftbase etcd` in the table of commands. It reads its flags itself, by etcd's rules.

import type { Command } from '../cli/command.ts'

export const ETCD_COMMAND: Command = {
  name: 'etcd',
  summary: "run a member with etcd's flags, environment or file",
  arguments: [{ name: 'FLAG', isOptional: true, isRepeated: true }],
  settings: [],
  example: 'raftbase etcd --config-file /etc/etcd/etcd.conf.yml',
  about: `For a unit file, a manifest or a chart that was made for etcd. A link named etcd to raftbase does the
same. "raftbase etcd --help" lists which flags are served, ignored and refused.`,
  exitCodes: '1 refused or failed, 2 malformed command line; a stop ends it by its signal',
  run: async (_, argv) => (await import('./run.ts')).runEtcd(argv),
}
