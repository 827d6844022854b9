// Lets a lone member complete its archive when the process ends without `close`. Signals keep the
// effect that they had. A program without an archive gets none of these listeners.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Worker } from 'node:worker_threads'
import { pause, systemTimers } from '../../../../../lib/clock.ts'
import { ARCHIVE_INCOMPLETE, ARCHIVING_MS_MAX } from '../../../server/discovery/leaving.ts'
import { ARCHIVE_LEFT_FILE } from '../../../store/wal/metadata.ts'
import { warnAtExit } from '../../warnings.ts'
import { beforeProcessEnd, untilSet } from '../process/process-end.ts'

const POLL_MS = 20
/** A bucket gets this long to discard an unfinished upload. Otherwise a later archiver does that. */
const CLEANUP_MS = 1000

export type FinishRequest = 'finishArchive'
/** The member has stopped, and only requests to the storage may keep its thread alive. */
export type ArchiveNotice = 'archiveClosed'

/** A worker that stops may be the last one, so it waits until an archive that was left has a host. */
export async function untilArchiveHasHost(dataDir: string): Promise<void> {
  for (
    let waitedMs = 0;
    waitedMs < ARCHIVING_MS_MAX && isArchiveLeft(dataDir);
    waitedMs += POLL_MS
  ) {
    await pause(systemTimers, POLL_MS)
  }
}

export function isArchiveLeft(dataDir: string): boolean {
  return existsSync(join(dataDir, ARCHIVE_LEFT_FILE))
}

export function finishArchiveBeforeExit(
  thread: Worker,
  finished: Int32Array,
  dataDir: string,
): void {
  let isOver: (() => boolean) | undefined
  let hasReturned = false
  const isDone = (): boolean => {
    if (hasReturned) return true
    if (isOver === undefined) thread.postMessage('finishArchive' satisfies FinishRequest, [])
    isOver ??= untilSet(finished, ARCHIVING_MS_MAX)
    hasReturned = isOver()
    if (hasReturned && Atomics.load(finished, 0) === 0)
      warnAtExit('archiveIncomplete', ARCHIVE_INCOMPLETE)
    return hasReturned
  }
  const removeHooks = beforeProcessEnd({
    // A program that handles the signal may still write, until it closes or exits.
    signalled: () => undefined,
    stop: async () => {
      await untilArchiveHasHost(dataDir)
      while (!isDone()) await pause(systemTimers, POLL_MS)
    },
    exiting: () => isDone,
  })
  thread.on('message', (message: unknown) => {
    if (message !== ('archiveClosed' satisfies ArchiveNotice)) return
    const limit = systemTimers.after(CLEANUP_MS, () => void thread.terminate())
    thread.once('exit', () => limit.cancel())
  })
  thread.once('exit', () => {
    hasReturned = true
    removeHooks()
  })
}
