// Starts one instance of the user's program for `raftbase dev -- COMMAND`. The command may be a
// wrapper such as `npm start`, so signals go to its whole process group.

import { type ChildProcess, spawn } from 'node:child_process'
import { codeOf } from '../../../../../lib/net/connection-reason.ts'
import type { PlannedProgram } from './plan.ts'

/** Windows has no process groups, and ends attached children together with their parent. */
const HAS_GROUPS = process.platform !== 'win32'

export function spawnProgram(
  { command, args, port, variables }: PlannedProgram,
  environment: NodeJS.ProcessEnv,
): ChildProcess {
  const child = spawn(command, args, {
    detached: HAS_GROUPS,
    env: { ...environment, PORT: String(port), ...variables },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  if (HAS_GROUPS && child.pid !== undefined) startWatchdog(child)
  return child
}

export function signalProgram(child: ChildProcess, signal: 'SIGTERM' | 'SIGKILL'): void {
  if (child.pid === undefined) return
  try {
    process.kill(HAS_GROUPS ? -child.pid : child.pid, signal)
  } catch (error) {
    // The group has just ended. macOS returns EPERM while its last process is a zombie.
    if (codeOf(error) !== 'ESRCH' && codeOf(error) !== 'EPERM') throw error
  }
  // A process that has left the group could keep the pipes open for ever.
  if (signal === 'SIGKILL') for (const stream of child.stdio) stream?.destroy()
}

/**
 * A program knows nothing of lifelines, so a shell holds one for it. If this process dies, the
 * shell's input ends and it kills the group.
 */
function startWatchdog(child: ChildProcess): void {
  const watchdog = spawn('/bin/sh', ['-c', `read line; kill -s KILL -- -${child.pid}`], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  watchdog.once('error', (error) => child.emit('error', error))
  child.once('close', () => watchdog.kill('SIGKILL'))
}
