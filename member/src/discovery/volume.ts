// Gives an instance a directory of its own on a volume that others may share. The first is the data
// directory itself, and further ones are `instance-2`, `instance-3` and so on inside it.

import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import { type DirectoryLock, type FileSystem, lockDirectory } from '../wal/file-system.ts'
import { DISCOVERY_FOLDER, METADATA_FILE, RECORD_FILE, RESTORED_FILE } from '../wal/metadata.ts'

const DIRECTORIES_MAX = 256
const MOUNTS = '/proc/self/mountinfo'
const TEMPORARY_TYPES = ['overlay', 'fuse.fuse-overlayfs', 'aufs', 'tmpfs', 'ramfs']

interface Claim {
  readonly path: string
  readonly lock: DirectoryLock
  /** True if another instance has locked a directory of this volume. */
  readonly isShared: boolean
  /** True if any directory of this volume belongs to a cluster. */
  readonly hasCluster: boolean
}

/** Locks the free directory that has the newest data. Rejects with DATA_DIR_UNUSABLE. */
export async function claimDirectory(fs: FileSystem, dataDir: string): Promise<Claim> {
  const directories = Array.from({ length: DIRECTORIES_MAX }, (_, i) => {
    const path = i === 0 ? dataDir : join(dataDir, `instance-${i + 1}`)
    return { path, rank: rankOf(path) }
  })
  const hasCluster = directories.some(({ rank }) => rank > 0)
  for (const [i, { path }] of directories.toSorted((a, b) => b.rank - a.rank).entries()) {
    try {
      const lock = await lockDirectory(fs, join(path, DISCOVERY_FOLDER))
      return { path, lock, isShared: i > 0, hasCluster }
    } catch (error) {
      if (!hasCode(error, 'DATA_DIR_LOCKED')) throw error
    }
  }
  const message = `${DIRECTORIES_MAX} instances already share ${dataDir}: give each its own volume`
  throw new RaftbaseError('DATA_DIR_UNUSABLE', message, { details: { directory: dataDir } })
}

/** A voter that was replaced while it was down still has data, but an older log. */
function rankOf(path: string): number {
  if (![METADATA_FILE, RESTORED_FILE].some((name) => existsSync(join(path, name)))) {
    return existsSync(join(path, DISCOVERY_FOLDER, RECORD_FILE)) ? 1 : 0
  }
  const log = join(path, 'wal')
  const times = (existsSync(log) ? readdirSync(log) : []).map(
    (name) => statSync(join(log, name), { throwIfNoEntry: false })?.mtimeMs ?? 0,
  )
  return Math.max(2, ...times)
}

/** False if the directory is in memory, in a container's own files, or in a pod's emptyDir. */
export function keepsDisk(directory: string): boolean {
  if (!existsSync(MOUNTS)) return true
  const isContainer = ['/.dockerenv', '/run/.containerenv'].some((path) => existsSync(path))
  return isKept(realpathSync(directory), { mounts: readFileSync(MOUNTS, 'utf8'), isContainer })
}

/** `mounts` has the format of mountinfo in proc(5). */
export function isKept(
  path: string,
  { mounts, isContainer }: { readonly mounts: string; readonly isContainer: boolean },
): boolean {
  const above = mounts.split('\n').flatMap((line) => {
    const [, , , source = '', escaped] = line.split(' ')
    const point = escaped?.replaceAll('\\040', ' ')
    if (point === undefined || !`${path}/`.startsWith(point === '/' ? '/' : `${point}/`)) return []
    return { source, point, type: line.split(' - ')[1]?.split(' ')[0] ?? '' }
  })
  const mount = above.toSorted((a, b) => a.point.length - b.point.length).at(-1)
  if (mount === undefined) return true
  if (isContainer && mount.point === '/') return false
  return !TEMPORARY_TYPES.includes(mount.type) && !mount.source.includes('kubernetes.io~empty-dir')
}
