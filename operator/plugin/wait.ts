// Waits for the operator to complete what a command has requested, and prints each step. Ending the
// wait cancels nothing.

import { setTimeout as delay } from 'node:timers/promises'
import type { KubeObject, ResourceType } from '../src/api/kube-object.ts'
import type { Invocation } from './command.ts'
import { Failure, isFailure, orFailure } from './failure.ts'
import type { Flag, Flags } from './flags.ts'
import { spanOf } from './output.ts'

export const WAIT_FLAGS: readonly Flag[] = [
  { name: 'wait', help: '--wait=false exits once the request is submitted' },
  {
    name: 'timeout',
    value: 'TIME',
    help: 'how long to wait (2h); the operation continues afterwards',
  },
]

const TIMEOUT_MS = 2 * 3_600_000
const POLL_MS = 500

interface Awaited<T> {
  readonly type: ResourceType
  /** The object as the API server stored it. */
  readonly object: KubeObject
  readonly timeoutMs: number
  readonly read: (object: KubeObject) => T
  /** Describes the current step, or returns undefined once the work has succeeded or failed. */
  readonly stepOf: (seen: T) => string | undefined | Promise<string | undefined>
}

/** Returns undefined if the command should not wait. Call this before changing anything. */
export function waitMsOf(flags: Flags): number | undefined {
  const timeoutMs = flags.durationMs('timeout') ?? TIMEOUT_MS
  return flags.text('wait') === 'false' ? undefined : timeoutMs
}

export async function waitFor<T>({ api, output }: Invocation, awaited: Awaited<T>): Promise<T> {
  const { type, object, timeoutMs, read, stepOf } = awaited
  const { name, uid } = object.metadata
  const deadlineMs = performance.now() + timeoutMs
  let printed: string | undefined
  for (;;) {
    const found = await orFailure(api.get(type, name))
    if (isFailure(found) && found.kind !== 'broken' && found.kind !== 'notFound') throw found
    if (isFailure(found) ? found.kind === 'notFound' : found.metadata.uid !== uid) {
      throw new Failure('notFound', `${type.kind} ${name} has been deleted meanwhile`)
    }
    const step = isFailure(found) ? `${found.message}; trying again` : await stepOf(read(found))
    if (step === undefined && !isFailure(found)) return read(found)
    if (step !== printed) output.remark(`  ${step}`)
    printed = step
    if (performance.now() > deadlineMs) {
      const look = `kubectl get ${type.resource} ${name} ${api.where}`
      throw new Failure(
        'refused',
        `it has not finished within ${spanOf(timeoutMs)} and is still running: see "${look}"`,
      )
    }
    await delay(POLL_MS)
  }
}
