// The entry of `raftbase etcdutl` in the table of commands. It parses its own flags, as etcdutl does.

import type { Command } from '../command.ts'

export const ETCDUTL_COMMAND: Command = {
  name: 'etcdutl',
  summary: "check or restore a snapshot with etcdutl's command line",
  arguments: [{ name: 'ARGUMENT', isOptional: true, isRepeated: true }],
  settings: [],
  example: `raftbase etcdutl snapshot status backup.db --write-out table
  raftbase etcdutl snapshot restore backup.db --data-dir restored`,
  about: `This command serves scripts that were written for etcd, and so does a link named etcdutl to raftbase.
It reads snapshots of raftbase and of etcd 3.4 to 3.7, and needs as much memory as a member.

"snapshot status FILE" checks the file and prints its hash, revision, key count, size and version. The flag
--write-out (-w) selects simple, json, table or fields.

"snapshot restore FILE" creates a data directory for "raftbase etcd". It takes --data-dir, --name,
--initial-cluster, --initial-cluster-token, --initial-advertise-peer-urls, --bump-revision, --mark-compacted
and --skip-hash-check, with etcdutl's defaults. It ignores --wal-dir, --initial-memory-map-size and --timeout.`,
  exitCodes: '0 done, 1 refused or failed, 4 unsupported output format, 128 wrong arguments',
  run: async (command, argv) => (await import('./run.ts')).runEtcdutl(command, argv),
}
