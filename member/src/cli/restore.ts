// `raftbase snapshot restore`.

import { resolve } from 'node:path'
import { describeInitialCluster } from '../../../lib/identity.ts'
import { isMembersOwn, restoreDirectory, type RestoredMember } from '../node/snapshots/restore.ts'
import { parsePeerUrl, parsePeerListenUrl } from '../config/address.ts'
import type { RestoreTarget } from '../backup/restore.ts'
import { withLayout } from '../boot/data-layout.ts'
import { roomOf } from '../boot/disk-space.ts'
import { findStore } from '../boot/etcd-data.ts'
import {
  integerIn,
  listOf,
  parseDataDir,
  parseInitialCluster,
  parseName,
  parseToken,
} from '../config/setting-values.ts'
import { DiskFileSystem } from '../wal/disk.ts'
import type { Printed } from './client-command.ts'
import type { CommandFlags } from './command-flags.ts'
import type { Command } from './command.ts'
import { type FileRequest, readFileRequest, runLocalCommand } from './local-command.ts'
import { withLocalSnapshot } from '../backup/local-snapshot.ts'
import { renderPairs } from './table.ts'

/** Half of the numbers there are: no revision of ours comes near the other half. */
const BUMP_MAX = 2 ** 52

type RestoreRequest = RestoreTarget & FileRequest

/** Returns the exit code. */
export function runRestore(command: Command, argv: readonly string[]): Promise<number> {
  return runLocalCommand({ command, argv, read: readRestoreRequest, run: restore })
}

export function readRestoreRequest(flags: CommandFlags): RestoreRequest {
  return { ...readRestoreTarget(flags), ...readFileRequest(flags) }
}

/** The defaults are a member's own: started with the same flags, it finds what was restored. */
export function readRestoreTarget(flags: CommandFlags): RestoreTarget {
  const name = flags.read('name', 'n1', parseName)
  const peerUrls = flags.read(
    'initial-advertise-peer-urls',
    ['http://127.0.0.1:2380'],
    listOf(parsePeerUrl),
  )
  const members = flags.read('initial-cluster', [{ name, peerUrls }], parseInitialCluster)
  checkMembers(flags, { name, peerUrls, members })
  const raiseRevisionBy = flags.read('bump-revision', 0, integerIn(0, BUMP_MAX))
  const compacts = flags.isGiven('mark-compacted')
  if (raiseRevisionBy > 0 !== compacts) {
    const [field, other] = compacts
      ? ['-mark-compacted', '-bump-revision']
      : ['-bump-revision', '-mark-compacted']
    flags.refuse({ field, reason: `is given without ${other}` })
  }
  return {
    directory: flags.read('data-dir', resolve('data', name), (text) =>
      parseDataDir(text, process.cwd()),
    ),
    name,
    token: flags.read('initial-cluster-token', 'raftbase', parseToken),
    members,
    raiseRevisionBy,
    compacts,
    ifBlank: flags.isGiven('if-blank'),
  }
}

/** As a member checks it at its start. */
function checkMembers(
  flags: CommandFlags,
  options: Pick<RestoreRequest, 'name' | 'members'> & { readonly peerUrls: readonly string[] },
): void {
  const { name, members, peerUrls } = options
  const own = members.find((member) => member.name === name)
  if (own === undefined) {
    const names = members.map((member) => member.name).join(', ')
    const reason = `couldn't find local name "${name}" in the initial cluster configuration, which has ${names}`
    flags.refuse({ field: '-initial-cluster', reason })
  } else if (own.peerUrls.toSorted().join(',') !== peerUrls.toSorted().join(',')) {
    const given = peerUrls.join(',')
    const reason = `is ${given} but -initial-cluster has ${name}=${own.peerUrls.join(',')}`
    flags.refuse({ field: '-initial-advertise-peer-urls', reason })
  }
}

/** With `nests`, the data goes below `member`, where scripts for etcd expect it. */
export function restoreFile(
  request: RestoreRequest & { readonly nests?: boolean },
): Promise<RestoredMember> {
  return withLayout(request, (beforeComplete) =>
    restoreDirectory({
      ...request,
      beforeComplete,
      fs: new DiskFileSystem(),
      // Where it cannot be told, the disk will say: what does not fit leaves nothing behind.
      freeBytes: async () => (await roomOf(request.directory))?.freeBytes,
      load: () => withLocalSnapshot(request.file, request, (loaded) => loaded),
    }),
  )
}

async function restore(request: RestoreRequest): Promise<Printed> {
  const { directory, name, token } = request
  const fs = new DiskFileSystem()
  const store = findStore(directory) ?? directory
  if (request.ifBlank && (await isMembersOwn({ fs, directory: store, name, token }))) {
    const text = `${directory} has data of ${name} already: left as it is\n`
    return { json: { dataDir: directory, name, restored: false }, text }
  }
  const restored = await restoreFile(request)
  const { identity, source, revision } = restored
  const json = {
    dataDir: directory,
    name,
    restored: true,
    memberId: identity.memberId,
    clusterId: identity.clusterId,
    initialCluster: identity.initialCluster,
    token,
    revision,
    source: { file: request.file, ...source },
  }
  return { json, text: describe(request, restored) }
}

function describe(request: RestoreRequest, { identity, source, revision }: RestoredMember): string {
  const { directory, name, file } = request
  const pairs = renderPairs([
    ['DATA DIRECTORY', directory],
    ['MEMBER', `${name} ${identity.memberId}`],
    ['CLUSTER', identity.clusterId],
    ['REVISION', String(revision)],
    ['KEYS', String(source.keyCount)],
    ['FROM', `${file}, of cluster ${source.clusterId} at revision ${source.revision}`],
  ])
  return pairs + describeStart(request)
}

export function describeStart({ directory, name, token, members }: RestoreTarget): string {
  const { peerUrls } = members.find((member) => member.name === name)!
  // A name can be advertised, and not be listened on.
  const canListen = peerUrls.every((url) => parsePeerListenUrl(url).ok)
  const flags = [
    `-name ${name} -data-dir ${directory}`,
    ...(canListen ? [`-peer-url ${peerUrls.join(',')}`] : []),
    `-initial-cluster-token ${token} -initial-cluster ${describeInitialCluster(members)}`,
  ]
  return `Start it with: raftbase ${flags.join(' ')}\n`
}
