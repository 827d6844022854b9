// Lets other processes finish their calls before the host's process ends without `close`. A write
// that was cut off would have an unknown outcome. Signals keep the effect that they had.

import type { Worker } from 'node:worker_threads'
import { systemTimers } from '../../../../../lib/clock.ts'
import type { HostRequest } from './host.ts'
import { HANDOVER_MS } from './link.ts'

/** The listeners stay until the thread exits, because removing one can lose a pending signal. */
export function pauseBeforeExit(thread: Worker): void {
  const request = (one: HostRequest): void => thread.postMessage(one, [])
  const pause = (): void => {
    const paused = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
    request(paused)
    Atomics.wait(paused, 0, 0, HANDOVER_MS)
  }
  // This runs first and is already removed, so other listeners cannot take it for a handler.
  const onSignal = (signal: NodeJS.Signals): void => {
    pause()
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal)
    systemTimers.endOfTurn(() => request('resume'))
  }
  process.prependOnceListener('SIGINT', onSignal).prependOnceListener('SIGTERM', onSignal)
  process.on('exit', pause)
  thread.once('exit', () => {
    process.off('SIGINT', onSignal).off('SIGTERM', onSignal).off('exit', pause)
  })
}
