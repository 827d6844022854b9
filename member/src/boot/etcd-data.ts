// Refuses a data directory that etcd wrote, before anything is made in it. A member would start an empty cluster beside etcd's
// files, and its clients would find their keys gone.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { RaftbaseError } from '../../../lib/errors.ts'
import { METADATA_FILE, RESTORED_FILE } from '../wal/metadata.ts'

/** Below its data directory; the last one below the folder `member` in that, which somebody may name instead. */
const OF_ETCD = ['member/wal', 'member/snap', 'snap/db']

/** Whether a member of raftbase has started in the directory, or a snapshot was restored into it. */
export function hasMemberData(directory: string): boolean {
  return [METADATA_FILE, RESTORED_FILE].some((name) => existsSync(join(directory, name)))
}

/** Throws DATA_DIR_FOREIGN. A member that has started there before (0.1.0 did) goes on. */
export function refuseEtcdData(directory: string): void {
  if (hasMemberData(directory)) return
  const found = OF_ETCD.find((path) => existsSync(join(directory, path)))
  if (found === undefined) return
  const cure =
    'give this member an empty -data-dir, start etcd on the old one, and copy its keys with "raftbase migrate"'
  const message = `data directory was written by etcd, whose files raftbase cannot read: ${cure}`
  throw new RaftbaseError('DATA_DIR_FOREIGN', message, { details: { directory, found } })
}
