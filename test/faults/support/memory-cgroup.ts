// A control group with a memory limit and no swap, as a container has. It needs Linux and root.
// The limit is set on a parent of the processes' group, as a systemd slice or a pod does.

import { randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const ROOT = '/sys/fs/cgroup'

export interface MemoryCgroup {
  /** A command that follows these words runs in the group. */
  readonly launcher: readonly string[]
  /** Returns the memory of the processes that the kernel cannot drop. */
  anonymousBytes(): number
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
  const child = join(path, 'member')
  mkdirSync(child)
  const stat = (): string => readFileSync(join(path, 'memory.stat'), 'utf8')
  return {
    launcher: ['sh', '-c', 'echo $$ > "$0" && exec "$@"', join(child, 'cgroup.procs')],
    anonymousBytes: () => Number(/^(?:anon|total_rss) (\d+)/m.exec(stat())![1]),
    remove() {
      rmdirSync(child)
      rmdirSync(path)
    },
  }
}
