// Lists the files that this process has open. It works only on Linux.

import { readdirSync, readlinkSync } from 'node:fs'

/**
 * Returns the paths of the open files in a directory, including the directory itself if it is open.
 */
export function openFilesIn(directory: string): string[] {
  if (process.platform !== 'linux') return []
  return readdirSync('/proc/self/fd').flatMap((descriptor) => {
    try {
      const path = readlinkSync(`/proc/self/fd/${descriptor}`)
      return path.startsWith(directory) ? [path] : []
    } catch {
      // The descriptor that was used to read the list is already closed.
      return []
    }
  })
}
