// The entry point of the thread in which an instance's agent and its member run. They go on while
// the program blocks its event loop, and even while the process waits to exit.

import { parentPort, workerData } from 'node:worker_threads'
import type { Phase } from '../../server/discovery/report.ts'
import type { SerializedError } from '../embed/port-messages.ts'
import { serializeError } from '../embed/serialized-error.ts'
import { type FromHost, InstanceHost, type InstanceSettings } from './instance-host.ts'

export interface InstanceData extends InstanceSettings {
  /** The thread sets this shared cell to 1 when it has ended. */
  readonly ended: Int32Array
}

export type FromInstance = FromHost | { readonly type: 'ended'; readonly error?: SerializedError }

const data = workerData as InstanceData
const send = (message: FromInstance): void => parentPort!.postMessage(message, [])

async function runThread(): Promise<void> {
  const thread = new InstanceHost(data, send)
  parentPort!.on('message', (phase: Phase) => thread.enter(phase, 'close'))
  try {
    await thread.run()
    send({ type: 'ended' })
  } catch (error) {
    send({ type: 'ended', error: serializeError(error) })
  }
  Atomics.store(data.ended, 0, 1)
  Atomics.notify(data.ended, 0)
}

void runThread()
