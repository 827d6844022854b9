// Proves that files are duplicates, so that removing them loses nothing.

import { createHash } from 'node:crypto'
import { createReadStream, lstatSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'

/**
 * Returns true if every file at or below `copy` has the same bytes at `original`. A link never
 * counts as a duplicate.
 */
export async function isDuplicate(copy: string, original: string): Promise<boolean> {
  const [one, other] = [copy, original].map((path) => lstatSync(path, { throwIfNoEntry: false }))
  if (one?.isFile() && other?.isFile()) return (await hashOf(copy)) === (await hashOf(original))
  if (!one?.isDirectory() || !other?.isDirectory()) return false
  // A bind mount shows one directory at both paths.
  if (one.dev === other.dev && one.ino === other.ino) return false
  for (const name of await readdir(copy)) {
    if (!(await isDuplicate(join(copy, name), join(original, name)))) return false
  }
  return true
}

async function hashOf(path: string): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer)
  return hash.digest('hex')
}
