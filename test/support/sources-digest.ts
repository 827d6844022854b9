// Names a bundle after the sources that it is built from, so that no test runs an outdated one.

import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Covers the lock file, every file in `folders`, and `builder`, the file that makes the bundle. */
export function sourcesDigest(folders: readonly string[], builder: string): string {
  const sources = folders
    .flatMap((folder) => readdirSync(folder, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
  const digest = createHash('sha256')
  for (const path of [join(import.meta.dirname, '../../package-lock.json'), builder, ...sources]) {
    digest.update(path).update(readFileSync(path))
  }
  return digest.digest('hex').slice(0, 16)
}
