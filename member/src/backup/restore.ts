// Makes a member's data directory from a backup, wherever that lies. The backup streams into memory, and nothing is written
// before its last byte is verified. Before each start of a member, it restores only for the first start of a new cluster.

import type { BackupRestored, RestoreSkipped } from '../../../lib/backup-result.ts'
import { systemClock } from '../../../lib/clock.ts'
import {
  MEMBERSHIP_BYTES_MAX,
  type MembershipDocument,
  parseMembership,
} from '../../../lib/membership-file.ts'
import { readTextFile, UnreadableFile } from '../../../lib/text-file.ts'
import type { RestoreTarget } from '../cli/restore.ts'
import { roomOf } from '../disk-space.ts'
import { isMembersOwn, restoreDirectory } from '../node/snapshots/restore.ts'
import { parseInitialCluster } from '../setting-values.ts'
import { DiskFileSystem } from '../wal/disk.ts'
import { readMetadata, RESTORED_FILE } from '../wal/metadata.ts'
import { BackupFailure, directoryFailure } from './failure.ts'
import { loadBackup, type ReadOptions } from './reading.ts'

/** Called only once the directory is found blank. */
type OpenBackup = () => Promise<ReadOptions>

export async function restoreBackup(
  given: RestoreTarget & { readonly membershipFile: string | undefined },
  open: OpenBackup,
): Promise<BackupRestored | RestoreSkipped> {
  const { membershipFile } = given
  const target = membershipFile === undefined ? given : targetOf(given, membershipFile)
  if ('result' in target) return target
  const clusterId = target.ifBlank ? await ownClusterId(target) : undefined
  if (clusterId !== undefined) return { result: 'skipped', reason: 'HasData', clusterId }
  return restoreInto(target, open)
}

export async function restoreInto(
  target: Omit<RestoreTarget, 'ifBlank'>,
  open: OpenBackup,
): Promise<BackupRestored> {
  const { directory } = target
  const startMs = systemClock.monotonicMs()
  let source: BackupRestored['source'] | undefined
  const { identity, revision } = await restoreDirectory({
    ...target,
    fs: new DiskFileSystem(),
    file: '',
    freeBytes: async () => (await roomOf(directory))?.freeBytes,
    load: async () => {
      const reading = await open()
      const { snapshot, contents } = await loadBackup(reading)
      source = contents
      reading.progress.begin('restoring')
      return snapshot
    },
  }).catch((error: unknown) => {
    throw directoryFailure(error, directory)
  })
  const { clusterId, memberId } = identity
  const durationMs = Math.round(systemClock.monotonicMs() - startMs)
  return { result: 'restored', clusterId, memberId, revision, source: source!, durationMs }
}

/**
 * Once the cluster has formed, a blank disk is a lost one. A second restore would give it the id of the cluster and the state of
 * long ago, so that member must get its data from the others.
 */
function targetOf(given: RestoreTarget, file: string): RestoreTarget | RestoreSkipped {
  const { phase, formed, token, initialCluster, members } = readMembership(file)
  if (phase !== 'Bootstrapping' || formed === true) {
    return { result: 'skipped', reason: 'ClusterFormed' }
  }
  const founders = parseInitialCluster(initialCluster)
  if (!founders.ok) throw badMembership(file, `initialCluster ${founders.reason}`)
  const isFounder =
    founders.value.some(({ name }) => name === given.name) &&
    members.some(({ name, incarnation }) => name === given.name && incarnation === 1)
  if (!isFounder) return { result: 'skipped', reason: 'NotAFounder' }
  return { ...given, token, members: founders.value, ifBlank: true }
}

function readMembership(file: string): MembershipDocument {
  try {
    const parsed = parseMembership(readTextFile(file, MEMBERSHIP_BYTES_MAX))
    if (parsed.ok) return parsed.document
    throw badMembership(file, parsed.problems.join('; '))
  } catch (error) {
    throw error instanceof UnreadableFile ? badMembership(file, error.message) : error
  }
}

function badMembership(file: string, reason: string): BackupFailure {
  return new BackupFailure('CONFIG_INVALID', `-membership-file ${file}: ${reason}`, {
    cure: 'give the file that the member is started with',
  })
}

/** Undefined unless the directory is this member's already. */
async function ownClusterId({
  directory,
  name,
  token,
}: RestoreTarget): Promise<string | undefined> {
  const fs = new DiskFileSystem()
  try {
    if (!(await isMembersOwn({ fs, directory, name, token }))) return undefined
    const started = await readMetadata(fs, directory)
    return (started ?? (await readMetadata(fs, directory, RESTORED_FILE)))?.clusterId
  } catch (error) {
    throw directoryFailure(error, directory)
  }
}
