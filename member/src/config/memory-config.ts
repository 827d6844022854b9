// The settings that bound a member's memory. Their defaults follow the memory limit of the
// container (docs/configuration.md).

import {
  CLIENT_MEMORY_BYTES_DEFAULT,
  CLIENT_MEMORY_BYTES_MAX,
  CLIENT_MEMORY_BYTES_MIN,
} from './limits.ts'
import { bytesIn, type SettingsReader } from './setting-values.ts'

export interface MemoryConfig {
  /** The budget for all unread answers, queued requests and watchers together. */
  readonly clientMemoryBytes: number
}

/** The memory limit of this process's cgroup, or Infinity if it has none. */
export function systemMemoryLimitBytes(): number {
  // Without a limit Node.js returns 0 or a number near 2^64, depending on the system.
  const bytes = process.constrainedMemory()
  return bytes > 0 && Number.isSafeInteger(bytes) ? bytes : Number.POSITIVE_INFINITY
}

export function readMemory(
  reader: SettingsReader,
  limitBytes = systemMemoryLimitBytes(),
): MemoryConfig {
  const share = Math.max(CLIENT_MEMORY_BYTES_MIN, Math.floor(limitBytes / 16))
  const clientMemoryBytes = reader.read(
    'client-memory-bytes',
    Math.min(CLIENT_MEMORY_BYTES_DEFAULT, share),
    bytesIn(CLIENT_MEMORY_BYTES_MIN, CLIENT_MEMORY_BYTES_MAX),
  )
  return { clientMemoryBytes }
}
