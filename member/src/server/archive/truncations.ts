// Finds the files that were emptied or truncated in place. A smaller size alone proves nothing: a
// second archiver may have stored its own file under that name, and a storage may list a size late.
// So such a file is read, once for each size that it is listed with.

import { isFailure } from '../backup/failure.ts'
import type { ArchiveFile } from './catalog.ts'

interface CheckedFile {
  readonly sizeBytes: number
  readonly isTruncated: boolean
}

export interface TruncationCheck {
  /** Returns the size with which the file was last written or listed. */
  knownSize(name: string): number | undefined
  /** Reads the whole file and verifies its checksums. */
  read(file: ArchiveFile): Promise<void>
}

export class Truncations {
  readonly #checked = new Map<string, CheckedFile>()

  has(name: string): boolean {
    return this.#checked.get(name)?.isTruncated === true
  }

  /** `listed` is the whole timeline. */
  async update(listed: readonly ArchiveFile[], check: TruncationCheck): Promise<void> {
    const names = new Set(listed.map(({ name }) => name))
    for (const name of this.#checked.keys()) {
      if (!names.has(name)) this.#checked.delete(name)
    }
    for (const file of listed) {
      const { name, sizeBytes } = file
      if (this.#checked.get(name)?.sizeBytes === sizeBytes) continue
      // No whole file is empty, so that case needs no earlier size and survives a restart.
      if (sizeBytes === 0 || sizeBytes < (check.knownSize(name) ?? 0) || this.has(name)) {
        this.#checked.set(name, { sizeBytes, isTruncated: await isBroken(file, check) })
      } else {
        this.#checked.delete(name)
      }
    }
  }
}

async function isBroken(file: ArchiveFile, check: TruncationCheck): Promise<boolean> {
  try {
    await check.read(file)
    return false
  } catch (error) {
    if (isFailure(error, 'BACKUP_DAMAGED')) return true
    // The next listing shows a file that is gone. Another archiver may have another key or version.
    if (isFailure(error, 'BACKUP_NOT_FOUND', 'KEY_MISSING', 'BACKUP_TOO_NEW')) return false
    throw error
  }
}
