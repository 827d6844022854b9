// The program's side of a member's thread: it starts the thread, passes its messages on, and turns
// every unexpected end of it into an error with a cause.

import { Worker } from 'node:worker_threads'
import { RaftbaseError } from '../../../lib/errors.ts'
import type { FromMember } from './port-messages.ts'
import type { ThreadData } from './thread.ts'

export interface ThreadListener {
  message(message: FromMember): void
  /** This may follow an earlier failure, which is then the one to report. */
  failed(error: Error): void
  exited(): void
}

export function startMemberThread(data: ThreadData): Worker {
  const file = import.meta.url.endsWith('.ts') ? 'thread.ts' : 'thread.cjs'
  return new Worker(new URL(file, import.meta.url), {
    workerData: data,
    execArgv: [],
    name: `raftbase ${data.config.name}`,
  })
}

export function followThread(worker: Worker, listener: ThreadListener): void {
  let hasStopped = false
  worker.on('message', (messages: unknown) => {
    // Under `node --watch`, Node.js reports the files that the thread loads on the same port.
    if (!Array.isArray(messages)) return
    for (const message of messages as readonly FromMember[]) {
      hasStopped ||= message.type === 'stopped'
      listener.message(message)
    }
  })
  worker.on('error', (cause: unknown) => {
    const message = `the thread of the member has ended: ${String(cause)}`
    listener.failed(new RaftbaseError('INTERNAL', message, { cause }))
  })
  worker.on('exit', (exitCode) => {
    if (!hasStopped) {
      const message = `the thread of the member was ended with exit code ${exitCode}`
      listener.failed(new RaftbaseError('INTERNAL', message, { details: { exitCode } }))
    }
    listener.exited()
  })
}
