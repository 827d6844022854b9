// Ends this process without waiting. `process.exit` waits for the work in libuv's thread pool, and
// a write to a hung disk never returns. The process would then neither run nor exit, and would keep
// its ports and its data directory.

import { writeSync } from 'node:fs'

import { pause, type Timers } from '../clock.ts'

const STDERR_FD = 2
/** A healthy disk finishes its pending work within this time. */
const POOL_GRACE_MS = 300
const POOL_POLL_MS = 20

/**
 * Kills the process without writing anything more. The exit status is 137, as after SIGKILL, or 134
 * or 139 for process 1 of a container.
 */
export function endAtOnce(): never {
  process.kill(process.pid, 'SIGKILL')
  // The kernel ignores a signal that a container's process 1 sends itself, but not a crash.
  try {
    writeSync(STDERR_FD, 'process 1 cannot kill itself: aborting\n')
  } catch {
    // Standard error is unavailable, which must not delay the exit.
  }
  process.abort()
}

/**
 * Exits with this code, or calls `endAtOnce` if file operations are pending. Use it when no other
 * code may run while they finish.
 */
export function exitAtOnce(code: number): never {
  if (isPoolBusy()) endAtOnce()
  process.exit(code)
}

/**
 * Resolves when no file operations would delay an exit, or calls `endAtOnce` if they do not finish
 * soon. Use it when an exit code is preferable but not worth hanging for.
 */
export async function readyToExit(timers: Timers): Promise<void> {
  for (let waitedMs = 0; isPoolBusy(); waitedMs += POOL_POLL_MS) {
    if (waitedMs >= POOL_GRACE_MS) endAtOnce()
    await pause(timers, POOL_POLL_MS)
  }
}

function isPoolBusy(): boolean {
  return process.getActiveResourcesInfo().some((name) => name.startsWith('FSReq'))
}
