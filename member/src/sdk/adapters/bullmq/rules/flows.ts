// The effects of a child on its parent, which may be in another queue.

import type { Job, Queue } from './queue.ts'
import { REFUSE } from './refusals.ts'
import { goesFirst, makeDelayed, makeReady } from './waiting.ts'

export function childCompleted(child: Job, result: string | undefined): void {
  const { parent } = child
  if (parent?.maybeDropChild('unprocessed', child) !== true) return
  parent.addChild('processed', child, result)
  releaseIfDone(parent)
}

/** Without one of BullMQ's four options for a failure, the parent goes on waiting. */
export function childFailed(child: Job, reason: string | undefined): void {
  const { parent } = child
  const {
    fpof: fails = false,
    cpof: continues = false,
    idof: ignores = false,
    rdof: forgets = false,
  } = child.record.parent ?? {}
  if (!(fails || continues || ignores || forgets)) return
  if (parent?.maybeDropChild('unprocessed', child) !== true) return
  const { state } = parent.record
  if (fails) {
    parent.addChild('failed', child)
    if (state !== 'failed') parent.update({ deferredFailure: `child ${child.qualifiedId} failed` })
    if (state === 'delayed') parent.update({ delay: 0 })
    if (state === 'delayed' || state === 'waiting-children') release(parent)
    return
  }
  if (!forgets) parent.addChild('ignored', child, reason)
  if (continues && state === 'waiting-children') release(parent)
  else releaseIfDone(parent)
}

/** The parent depends again on a finished child that is about to be retried. */
export function childRetried(child: Job): void {
  const { parent } = child
  const kinds =
    child.record.state === 'failed' ? (['failed', 'ignored'] as const) : (['processed'] as const)
  if (kinds.some((kind) => parent?.maybeDropChild(kind, child) === true))
    parent?.addChild('unprocessed', child)
}

export function releaseIfDone(parent: Job): void {
  if (isDone(parent)) release(parent)
}

export function isDone(parent: Job): boolean {
  return parent.record.state === 'waiting-children' && parent.childCount('unprocessed') === 0
}

/** Returns true if the parent was waiting for the child. It runs next if that was its last. */
export function maybeDetach(child: Job): boolean {
  const { parent } = child
  if (parent?.maybeDropChild('unprocessed', child) !== true) return false
  if (isDone(parent)) makeReady(parent, { prev: 'waiting-children', isFirst: true, priority: 0 })
  return true
}

export function removeChildDependency(
  queue: Queue,
  { id, parentKey }: { id: string; parentKey: string },
): boolean {
  const child = queue.mustJob(id, 'removeChildDependency')
  if (child.parent === undefined) throw REFUSE.missingParent(parentKey, 'removeChildDependency')
  if (!maybeDetach(child)) return false
  child.update({ parent: undefined })
  return true
}

function release(parent: Job): void {
  const { delay = 0 } = parent.record
  if (delay > 0) makeDelayed(parent, { fromMs: parent.queue.nowMs, delay })
  else makeReady(parent, { prev: 'waiting-children', isFirst: goesFirst(parent, true) })
}
