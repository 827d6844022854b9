// Waits for the operator to carry out what a command has asked for, and tells each step. To stop waiting cancels nothing.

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
  /** As it was stored. */
  readonly object: KubeObject
  readonly timeoutMs: number
  readonly read: (object: KubeObject) => T
  /** Undefined once it has ended, well or not. */
  readonly stepOf: (seen: T) => string | undefined
}

/** Undefined: not at all. To be read before anything is changed. */
export function waitMsOf(flags: Flags): number | undefined {
  const timeoutMs = flags.durationMs('timeout') ?? TIMEOUT_MS
  return flags.text('wait') === 'false' ? undefined : timeoutMs
}

export async function waitFor<T>({ api, output }: Invocation, awaited: Awaited<T>): Promise<T> {
  const { type, object, timeoutMs, read, stepOf } = awaited
  const { name, uid } = object.metadata
  const deadlineMs = performance.now() + timeoutMs
  let told: string | undefined
  for (;;) {
    const found = await orFailure(api.get(type, name))
    if (isFailure(found) && found.kind !== 'broken' && found.kind !== 'notFound') throw found
    if (isFailure(found) ? found.kind === 'notFound' : found.metadata.uid !== uid) {
      throw new Failure('notFound', `${type.kind} ${name} has been deleted meanwhile`)
    }
    const step = isFailure(found) ? `${found.message}; trying again` : stepOf(read(found))
    if (step === undefined && !isFailure(found)) return read(found)
    if (step !== told) output.remark(`  ${step}`)
    told = step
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
