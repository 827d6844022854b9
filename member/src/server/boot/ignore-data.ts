// Keeps a data directory inside a project out of git, because it holds every key and value. The
// directory may be the project itself or hold the user's files, and those must stay visible.

import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { DiskFileSystem } from '../../store/wal/disk.ts'
import { LOCK_FILE } from '../../store/wal/file-system.ts'
import {
  DISCOVERY_FOLDER,
  ETCD_GUARD_FILE,
  GIT_IGNORE_FILE,
  SHARING_FOLDER,
} from '../../store/wal/metadata.ts'
import { STORE_NAMES } from './data-layout.ts'

const OWN_NAMES = [
  ...STORE_NAMES,
  LOCK_FILE,
  `${LOCK_FILE}-journal`,
  ETCD_GUARD_FILE,
  SHARING_FOLDER,
  DISCOVERY_FOLDER,
  'instance-[0-9]*',
  'before-recovery-*',
  'unidentified*',
  'member/raftbase',
  'member/snap',
  'member.link',
  'fixtures/client',
  'fixtures/peer',
]
const HEADER = '# raftbase wrote this file to keep its data out of git.'

/**
 * Creates the directory and its .gitignore, unless it has one or lies outside every project. Call
 * it before writing other files there: in a directory with unknown files, it lists only those of a
 * member. Rejects as the file system does.
 */
export async function ignoreInGit(dataDir: string): Promise<void> {
  const directory = resolve(dataDir)
  const file = join(directory, GIT_IGNORE_FILE)
  if (existsSync(file) || !isInProject(directory)) return
  const fs = new DiskFileSystem()
  await fs.makeDirectory(directory)
  const isOwn = (await fs.readDirectory(directory)).every((name) => OWN_NAMES.includes(name))
  // A project's owner will add to this file and commit it.
  const names = isProject(directory) ? OWN_NAMES : [...OWN_NAMES, GIT_IGNORE_FILE]
  const patterns = isOwn ? ['*'] : names.map((name) => `/${name}`)
  try {
    await writeFile(file, [HEADER, ...patterns, ''].join('\n'), { flag: 'wx' })
  } catch (error) {
    // Another process that shares the directory may have been faster.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  }
}

function isInProject(path: string): boolean {
  return isProject(path) || (dirname(path) !== path && isInProject(dirname(path)))
}

/** A new project often runs before `git init`. */
function isProject(path: string): boolean {
  return ['.git', 'package.json'].some((name) => existsSync(join(path, name)))
}
