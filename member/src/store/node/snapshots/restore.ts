// Reads a whole snapshot file, and creates the data directory of a new cluster's member from it.
// Nothing is written until the file, the directory and the free disk space have been checked. A
// restore that is killed or fails at any point leaves the directory either blank or marked as
// unfinished. No member starts in an unfinished directory, and repeating the restore completes it.

import type { InitialMember } from '../../../../../lib/contracts/identity.ts'
import { join } from 'node:path'
import { hasCode, RaftbaseError } from '../../../../../lib/errors.ts'
import { restoredClusterIdOf } from '../../../../../lib/contracts/identity.ts'
import {
  type DatedRevision,
  type RaiseTime,
  revisionRaiseOf,
} from '../../../../../lib/revision-raise.ts'
import { FEATURE_LEVEL } from '../../apply/request.ts'
import type { StateMachine } from '../../apply/state-machine.ts'
import { StateMachineRestorer } from '../../apply/state-restorer.ts'
import { type FileSystem, LOCK_FILE } from '../../wal/file-system.ts'
import {
  abandonRestore,
  completeRestore,
  ETCD_GUARD_FILE,
  GIT_IGNORE_FILE,
  DIRECTORY_IDS_FILE,
  METADATA_FILE,
  readMetadata,
  RESTORED_FILE,
  RESTORING_FILE,
  TOMBSTONE_FILE,
  writeMetadata,
  SHARING_FOLDER,
  WATERMARKS_FILE,
} from '../../wal/metadata.ts'
import { type PortableSnapshot, readPortableSnapshot } from '../../wal/portable-snapshot.ts'
import { namesIn, SnapshotStore } from '../../wal/snapshot-file.ts'
import { type Identity, identityOf } from '../identity.ts'
import { initialMembershipOf } from '../start/recovery.ts'

/**
 * The free space that is needed, as a multiple of the file's size: for the snapshot, and for the
 * log and the next snapshot that a member adds.
 */
const SPACE_FACTOR = 2
const SNAPSHOT_DIRECTORY = 'snap'
const MEMBER_FILES: readonly string[] = [METADATA_FILE, RESTORED_FILE, TOMBSTONE_FILE]
/** A directory that has only these files still counts as blank. */
const IGNORED_FILES: readonly string[] = [
  LOCK_FILE,
  // This file exists while the lock is held, and after its holder was killed.
  `${LOCK_FILE}-journal`,
  'lost+found',
  SHARING_FOLDER,
  ETCD_GUARD_FILE,
  GIT_IGNORE_FILE,
  `${RESTORING_FILE}.tmp`,
  // These are left by a member that was killed before it had recorded its identity.
  DIRECTORY_IDS_FILE,
  `${DIRECTORY_IDS_FILE}.tmp`,
  WATERMARKS_FILE,
]

/** A summary of a snapshot's contents. */
export interface SnapshotDescription {
  readonly bytes: number
  /** The SHA-256 of the file without its last 32 bytes, which hold this digest. */
  readonly digest: string
  readonly clusterId: string
  readonly index: number
  readonly term: number
  readonly revision: number
  /** This is 0 if the history was never compacted. */
  readonly compactRevision: number
  readonly keyCount: number
  /**
   * The hash of the key space, as 8 hex digits. It is equal for equal keys, values and histories.
   */
  readonly hash: string
  /** Names of the cluster's members at the time, sorted. */
  readonly members: readonly string[]
  readonly membershipEpoch: number
}

export interface LoadedSnapshot {
  readonly stateMachine: StateMachine
  readonly description: SnapshotDescription
  /** This estimates the size of the state as a snapshot, if the file has another format. */
  readonly importedBytes?: number
  /** For a point of an archive, these include the highest ends of its timelines. */
  readonly archiveEnds?: readonly DatedRevision[]
}

/**
 * Reads and verifies a whole file and builds the state, which takes as much memory as in a member.
 * Rejects with NOT_FOUND, SNAPSHOT_CORRUPT (damaged or truncated; details: file, offset),
 * SNAPSHOT_REFUSED (written by a newer version) or DISK_FAILED.
 */
export async function loadSnapshot(fs: FileSystem, path: string): Promise<LoadedSnapshot> {
  const builder = new SnapshotBuilder()
  const file = await readPortableSnapshot(fs, path, (data) => builder.add(data))
  return builder.finish(file)
}

/** Builds the state from the verified data of a file. */
export class SnapshotBuilder {
  readonly #restorer = new StateMachineRestorer()

  /** Throws SNAPSHOT_CORRUPT or SNAPSHOT_REFUSED. */
  add(data: Uint8Array): void {
    this.#restorer.addChunk(data)
  }

  finish(file: PortableSnapshot): LoadedSnapshot {
    const stateMachine = this.#restorer.finish()
    const { meta } = file.header
    if (stateMachine.appliedIndex !== meta.index || stateMachine.appliedTerm !== meta.term) {
      throw new RaftbaseError(
        'SNAPSHOT_CORRUPT',
        "the snapshot's log position does not match its state",
      )
    }
    if (stateMachine.level > FEATURE_LEVEL) {
      throw new RaftbaseError('SNAPSHOT_REFUSED', 'snapshot was written by a newer version', {
        details: { level: stateMachine.level, levelMax: FEATURE_LEVEL },
      })
    }
    const source = { ...file, clusterId: file.header.clusterId }
    return { stateMachine, description: describeState(source, stateMachine) }
  }
}

export function describeState(
  file: Pick<SnapshotDescription, 'bytes' | 'digest' | 'clusterId'>,
  machine: StateMachine,
): SnapshotDescription {
  const { store, members, membershipEpoch } = machine
  const hashed = store.hash(0)
  return {
    bytes: file.bytes,
    digest: file.digest,
    clusterId: file.clusterId,
    index: machine.appliedIndex,
    term: machine.appliedTerm,
    revision: store.revision,
    compactRevision: Math.max(0, store.compactRevision),
    keyCount: store.keyCount,
    hash: hashed.ok ? hashed.hash.toString(16).padStart(8, '0') : '',
    members: [...members.values()].map(({ id, name }) => (name === '' ? id : name)).toSorted(),
    membershipEpoch,
  }
}

export interface RestoreOptions {
  readonly fs: FileSystem
  /** Both paths are absolute. */
  readonly file: string
  readonly directory: string
  /** The name of the new member. It is one of `members`, the new cluster's initial members. */
  readonly name: string
  readonly token: string
  readonly members: readonly InitialMember[]
  /**
   * The amount by which the revision is raised. It should exceed all revisions that clients saw the
   * old cluster add after the snapshot. Given the time of the restore, the amount is derived from it.
   * The cluster ID follows from the raised revision.
   */
  readonly raiseRevisionBy: number | RaiseTime
  /**
   * If true, earlier revisions become unreadable, so that watchers of the old cluster start over.
   */
  readonly compacts: boolean
  /**
   * Returns the free space of the file system that has or will have `directory`, or undefined if it
   * is unknown.
   */
  readonly freeBytes: () => Promise<number | undefined>
  /** If true, only the files of a member keep the directory from being blank. */
  readonly toleratesOtherFiles?: boolean
  /** Reads the snapshot where `file` is not on this disk. */
  readonly load?: () => Promise<LoadedSnapshot>
  /** Runs under the lock, as the last step before the directory counts as restored. */
  readonly beforeComplete?: (clusterId: string) => Promise<void>
}

export interface RestoredMember {
  readonly identity: Identity
  /** The description of the snapshot file. */
  readonly source: SnapshotDescription
  /** The revision at which the new cluster begins. */
  readonly revision: number
}

/**
 * Creates the data directory of one member, which is durable when the promise resolves. Before it
 * has written anything, it may reject with loadSnapshot's codes, DATA_DIR_UNUSABLE (not empty) or
 * NO_SPACE. Later it may reject with DATA_DIR_LOCKED, NO_SPACE or DISK_FAILED.
 */
export async function restoreDirectory(options: RestoreOptions): Promise<RestoredMember> {
  const { fs, directory, load = () => loadSnapshot(fs, options.file) } = options
  await refuseUsed(options)
  const loaded = await load()
  const { description: source, importedBytes } = loaded
  await refuseWithoutSpace(options, importedBytes ?? source.bytes)
  const { machine, identity } = rebootstrap(options, loaded)
  await fs.makeDirectory(directory)
  const lock = await fs.lock(directory)
  try {
    // Another process may have been faster.
    await refuseUsed(options)
    await write(options, identity, machine)
  } finally {
    await lock.release()
  }
  return { identity, source, revision: machine.store.revision }
}

/**
 * Returns true if the directory already belongs to this member, from an earlier restore or
 * otherwise, so that there is nothing to restore. It only reads. Rejects with METADATA_CORRUPT,
 * DATA_DIR_UNUSABLE (written by a newer version) or DISK_FAILED.
 */
export async function isMembersOwn(
  options: Pick<RestoreOptions, 'fs' | 'directory' | 'name' | 'token'>,
): Promise<boolean> {
  const { fs, directory, name, token } = options
  const names = await namesIn(fs, directory)
  if (names.includes(TOMBSTONE_FILE)) return false
  // A restored member may have taken another name at its first start.
  for (const file of [METADATA_FILE, RESTORED_FILE].filter((one) => names.includes(one))) {
    const stored = await readMetadata(fs, directory, file)
    // The member checks its initial members when it starts.
    if (stored?.name === name && stored.token === token) return true
  }
  return false
}

function rebootstrap(
  options: RestoreOptions,
  { stateMachine, description: source, archiveEnds }: LoadedSnapshot,
): { readonly machine: StateMachine; readonly identity: Identity } {
  const { name, token, members, raiseRevisionBy: raise, compacts } = options
  const known = { revision: source.revision, timeMs: stateMachine.timeMs, archiveEnds }
  const raiseRevisionBy =
    typeof raise === 'number' ? raise : revisionRaiseOf({ ...raise, ...known })
  const membership = initialMembershipOf(token, members)
  const machine = stateMachine.forNewCluster({ ...membership, raiseRevisionBy, compacts })
  const made = identityOf({ token, name, members })
  const { initialCluster } = made
  const { digest } = source
  const { revision, compactRevision } = machine.store
  const state = { digest, revision, compactRevision }
  const clusterId = restoredClusterIdOf({ token, initialCluster, ...state })
  return { machine, identity: { ...made, clusterId } }
}

/**
 * The identity file is written first and gets its final name last. In between, it marks the restore
 * as unfinished.
 */
async function write(
  options: RestoreOptions,
  identity: Identity,
  machine: StateMachine,
): Promise<void> {
  const { fs, directory } = options
  const { clusterId } = identity
  const snapshotPath = join(directory, SNAPSHOT_DIRECTORY)
  await writeMetadata(fs, directory, identity, RESTORING_FILE)
  try {
    await SnapshotStore.clear(fs, snapshotPath)
    const snapshots = await SnapshotStore.open({ fs, directory: snapshotPath, clusterId })
    const capture = machine.capture()
    await snapshots.save({ clusterId, meta: capture.meta }, capture.chunks({ reusesMemory: true }))
    await options.beforeComplete?.(clusterId)
    await completeRestore(fs, directory)
  } catch (error) {
    if (hasCode(error, 'NO_SPACE')) {
      // The marker is removed last, so that a directory which cannot be cleared stays marked as
      // unfinished.
      await SnapshotStore.clear(fs, snapshotPath)
      await abandonRestore(fs, directory)
    }
    throw error
  }
}

/** Throws unless the directory is blank, missing, or left over from an unfinished restore. */
async function refuseUsed({ fs, directory, toleratesOtherFiles }: RestoreOptions): Promise<void> {
  const names = await namesIn(fs, directory)
  const isUnfinished = names.includes(RESTORING_FILE)
  const snapshots = await namesIn(fs, join(directory, SNAPSHOT_DIRECTORY))
  const known = [...IGNORED_FILES, RESTORING_FILE, SNAPSHOT_DIRECTORY]
  const foreign = toleratesOtherFiles
    ? [
        ...names.filter((name) => MEMBER_FILES.includes(name)),
        ...(await namesIn(fs, join(directory, 'wal'))),
      ]
    : names.filter((name) => !known.includes(name))
  if (foreign.length === 0 && (isUnfinished || snapshots.length === 0)) return
  throw new RaftbaseError('DATA_DIR_UNUSABLE', 'data directory is not empty', {
    details: { directory, found: (foreign.length > 0 ? foreign : snapshots).slice(0, 5) },
  })
}

async function refuseWithoutSpace(options: RestoreOptions, fileBytes: number): Promise<void> {
  const freeBytes = await options.freeBytes()
  const neededBytes = SPACE_FACTOR * fileBytes
  if (freeBytes === undefined || freeBytes >= neededBytes) return
  throw new RaftbaseError('NO_SPACE', 'too little space for twice the snapshot', {
    details: { directory: options.directory, freeBytes, neededBytes },
  })
}
