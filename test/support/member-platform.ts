// The clock, disks and network delay that a MemberCluster runs on, either virtual or real.

import { join } from 'node:path'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { type Clock, systemClock, systemTimers, type Timers } from '../../lib/clock.ts'
import { MemoryFileSystem } from '../../member/src/simulator/environment/memory-file-system.ts'
import { DiskFileSystem } from '../../member/src/store/wal/disk.ts'
import type { FileSystem } from '../../member/src/store/wal/file-system.ts'
import { DEADLINE_MS } from './eventually.ts'
import { ManualTimers } from './manual-timers.ts'

export interface Platform {
  readonly time: Clock & Timers
  /** The default deadline of a wait. */
  readonly deadlineMs: number
  readonly newDisk: () => FileSystem
  readonly dataDirOf: (name: string) => string
  readonly schedule: (deliver: () => void) => void
  /** Lets a moment pass. */
  readonly step: () => Promise<void>
  /** Receives the error that stopped a member, which its host also records. */
  readonly onFailure?: (error: unknown) => void
}

export interface VirtualPlatform extends Platform {
  readonly time: ManualTimers
  readonly newDisk: () => MemoryFileSystem
}

/** Time stands still between steps of 1 ms, and each message takes `delayMs`. */
export function virtualPlatform(delayMs: number): VirtualPlatform {
  const time = new ManualTimers()
  return {
    time,
    deadlineMs: 10_000,
    newDisk: () => new MemoryFileSystem(),
    dataDirOf: () => '/data',
    schedule: (deliver) => void time.after(delayMs, deliver),
    step: () => {
      time.advance(1)
      // The memory disk answers in microtasks, so one turn finishes all work that is ready.
      return nextTurn()
    },
  }
}

export interface RealPlatform extends Platform {
  /** Holds the members' data directories. */
  readonly directory: string
}

/** A member's failure is thrown, so that it ends the benchmark or fails the test run. */
export function realPlatform(directory: string): RealPlatform {
  return {
    directory,
    time: { ...systemClock, ...systemTimers },
    deadlineMs: DEADLINE_MS,
    newDisk: () => new DiskFileSystem(),
    dataDirOf: (name) => join(directory, name),
    schedule: (deliver) => void setImmediate(deliver),
    step: () => sleep(5),
    onFailure: (error) => {
      throw error
    },
  }
}
