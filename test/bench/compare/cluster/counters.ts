// Reads Linux's counters for a process, a disk and the whole machine. Both systems are measured in
// the same way, from outside.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { sum } from '../statistics.ts'

/** USER_HZ is 100 on every architecture that Node.js runs on. */
const TICK_US = 10_000
const SECTOR_BYTES = 512
/** Processes count as quiet when together they use less than QUIET_CORES for QUIET_MS. */
const QUIET_CORES = 0.2
const QUIET_MS = 200
const QUIET_WAIT_MS_MAX = 30_000

export interface ProcessCounters {
  /** This is exact, but omits threads that have exited. */
  readonly threadsCpuUs: number
  /** This includes all threads, but is counted in whole ticks. */
  readonly ticksCpuUs: number
  /** The bytes that the process dirtied in the page cache. */
  readonly dirtiedBytes: number
}

export function processCounters(pid: number): ProcessCounters {
  const threads = readdirSync(`/proc/${pid}/task`).map((thread) => threadCpuUs(pid, thread))
  return {
    threadsCpuUs: sum(threads),
    ticksCpuUs: sum(statFields(pid).slice(11, 13)) * TICK_US,
    dirtiedBytes: named(readFileSync(`/proc/${pid}/io`, 'utf8'), 'write_bytes'),
  }
}

export function cpuUsBetween(before: ProcessCounters, after: ProcessCounters): number {
  const atLeast = after.ticksCpuUs - before.ticksCpuUs - 2 * TICK_US
  return Math.max(0, after.threadsCpuUs - before.threadsCpuUs, atLeast)
}

/** Waits until the processes are quiet, or for at most QUIET_WAIT_MS_MAX. */
export async function quiet(pids: readonly number[]): Promise<void> {
  const cpuUs = () => sum(pids.map((pid) => processCounters(pid).threadsCpuUs))
  for (let waitedMs = 0; waitedMs < QUIET_WAIT_MS_MAX; waitedMs += QUIET_MS) {
    const before = cpuUs()
    await sleep(QUIET_MS)
    if (cpuUs() - before < QUIET_CORES * QUIET_MS * 1000) return
  }
}

export interface Memory {
  readonly residentMb: number
  /**
   * This excludes file-backed pages, which the kernel can reclaim, such as the program and etcd's
   * database.
   */
  readonly anonymousMb: number
}

export function memoryOf(pid: number): Memory {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  return { residentMb: named(status, 'VmRSS') / 1024, anonymousMb: named(status, 'RssAnon') / 1024 }
}

export interface DiskCounters {
  readonly writtenBytes: number
  readonly flushes: number
}

/**
 * Returns the counters of the whole device under a directory, or undefined if the file system names
 * no device, as with overlays and btrfs.
 */
export function diskCounters(directory: string): DiskCounters | undefined {
  const { dev } = statSync(directory)
  const path = `/sys/dev/block/${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & 0xfff00)}/stat`
  if (!existsSync(path)) return undefined
  const fields = readFileSync(path, 'utf8').trim().split(/\s+/).map(Number)
  return { writtenBytes: fields[6]! * SECTOR_BYTES, flushes: fields[15] ?? 0 }
}

/** Returns the machine's CPU time so far, less that of this process and its exited children. */
export function otherCpuUs(): number {
  const machine = readFileSync('/proc/stat', 'utf8').split('\n', 1)[0]!.split(/\s+/).slice(1)
  const [user, nice, system, , , interrupts, softInterrupts, stolen] = machine.map(Number)
  const busy = sum([user!, nice!, system!, interrupts!, softInterrupts!, stolen!])
  const ours = statFields(process.pid).slice(11, 15)
  return (busy - sum(ours)) * TICK_US
}

/** Returns the fields from the third on, because the second is a name that may contain spaces. */
function statFields(pid: number): readonly number[] {
  const text = readFileSync(`/proc/${pid}/stat`, 'utf8')
  return text
    .slice(text.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number)
}

export function threadCpuUs(pid: number, thread: string): number {
  try {
    return Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8')) / 1000
  } catch (error) {
    // The thread has ended since it was listed.
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return 0
    throw error
  }
}

function named(text: string, name: string): number {
  const found = new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(text)
  if (found === null) throw new Error(`the kernel does not tell ${name}`)
  return Number(found[1])
}
