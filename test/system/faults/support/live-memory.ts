// Measures what a program and its member's thread hold after a full garbage collection. That thread
// runs no code of the program, so the inspector evaluates the measurement there.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Session } from 'node:inspector/promises'
import { setFlagsFromString } from 'node:v8'

export interface LiveMemory {
  readonly threadId: number
  readonly heapBytes: number
  readonly externalBytes: number
}

export type ThreadsMemory = Readonly<Record<'program' | 'member', LiveMemory>>

/** The source of this function is sent to the other thread, so it may use only globals. */
async function measure(): Promise<LiveMemory> {
  await new Promise((resolve) => void setImmediate(resolve))
  const collect = process.getBuiltinModule('node:vm').runInNewContext('gc') as NodeJS.GCFunction
  collect()
  // Buffers are freed in the background, and the next collection waits for that.
  collect({ type: 'minor' })
  const { heapUsed: heapBytes, external: externalBytes } = process.memoryUsage()
  const { threadId } = process.getBuiltinModule('node:worker_threads')
  return { threadId, heapBytes, externalBytes }
}

export async function liveMemory(): Promise<ThreadsMemory> {
  // This affects only new contexts, so the running member does not see the flag.
  setFlagsFromString('--expose-gc')
  return { program: await measure(), member: await measureOnlyWorker() }
}

async function measureOnlyWorker(): Promise<LiveMemory> {
  const session = new Session()
  const workers: string[] = []
  session.connect()
  session.on('NodeWorker.attachedToWorker', ({ params }) => workers.push(params.sessionId))
  await session.post('NodeWorker.enable', { waitForDebuggerOnStart: false })
  assert.equal(workers.length, 1, 'the member has the only worker thread')
  const params = { expression: `(${String(measure)})()`, awaitPromise: true, returnByValue: true }
  const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params })
  const answered = once(session, 'NodeWorker.receivedMessageFromWorker')
  await session.post('NodeWorker.sendMessageToWorker', { sessionId: workers[0]!, message })
  const answer: string = (await answered)[0].params.message
  session.disconnect()
  const memory = JSON.parse(answer).result?.result?.value as LiveMemory | undefined
  assert(memory?.heapBytes !== undefined, answer)
  return memory
}
