// A control group with a memory limit and no swap, as a container has. It needs Linux and root.

import { randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const ROOT = '/sys/fs/cgroup'

export interface MemoryCgroup {
  /** A command that follows these words runs in the group. */
  readonly launcher: readonly string[]
  /** All processes of the group must have ended. */
  remove(): void
}

export function createMemoryCgroup(limitBytes: number): MemoryCgroup {
  const isV2 = existsSync(join(ROOT, 'cgroup.controllers'))
  const path = join(ROOT, isV2 ? '' : 'memory', `raftbase-test-${randomUUID()}`)
  try {
    mkdirSync(path)
  } catch (cause) {
    throw new Error('this test creates a cgroup: run it as root on Linux', { cause })
  }
  writeFileSync(join(path, isV2 ? 'memory.max' : 'memory.limit_in_bytes'), String(limitBytes))
  const swap = join(path, isV2 ? 'memory.swap.max' : 'memory.swappiness')
  if (existsSync(swap)) writeFileSync(swap, '0')
  return {
    launcher: ['sh', '-c', 'echo $$ > "$0" && exec "$@"', join(path, 'cgroup.procs')],
    remove: () => rmdirSync(path),
  }
}
