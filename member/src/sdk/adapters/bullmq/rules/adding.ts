// Adds jobs, alone or as flows. A job whose ID exists is not added again, but may gain a parent.

import { deduplicate } from './deduplication.ts'
import { emit } from './events.ts'
import { releaseIfDone } from './flows.ts'
import { Job, type Queue } from './queue.ts'
import type { NewJob } from './records.ts'
import { Refusal, REFUSE } from './refusals.ts'
import { goesFirst, makeDelayed, makeReady } from './waiting.ts'

export function addJob(queue: Queue, added: NewJob): string {
  const parent = parentOf(queue, added)
  const id = add(queue, added, parent)
  if (parent?.exists === true) releaseIfDone(parent)
  return id
}

/** Returns the ID of each job, or the code of its refusal. Parents must precede their children. */
export function addJobs(
  origin: Queue,
  { jobs }: { jobs: readonly (NewJob & { queue?: string })[] },
): (string | number)[] {
  const parents: Job[] = []
  const ids = jobs.map((added) => {
    const queue = origin.sibling(added.queue ?? origin.name)
    try {
      const parent = parentOf(queue, added)
      if (parent !== undefined) parents.push(parent)
      return add(queue, added, parent)
    } catch (error) {
      if (error instanceof Refusal) return error.code
      throw error
    }
  })
  // A child that is complete already must not release its parent before its siblings are added.
  for (const parent of parents) if (parent.exists) releaseIfDone(parent)
  return ids
}

/** Stores a job under an ID that is free. */
export function createJob(queue: Queue, added: NewJob, id: string): Job {
  const { name, delay = 0, timestamp } = added.job
  const job = new Job(queue, id).create(added.job)
  emit(queue, 'added', 'jobId', id, 'name', name)
  if (added.hasChildren === true) {
    job.move('waiting-children', { rank: timestamp })
    emit(queue, 'waiting-children', 'jobId', id)
  } else if (delay > 0) makeDelayed(job, { fromMs: timestamp, delay })
  else makeReady(job, { isFirst: goesFirst(job, added.lifo) })
  return job
}

function parentOf(queue: Queue, { job: { parent } }: NewJob): Job | undefined {
  if (parent === undefined) return undefined
  const job = new Job(queue.sibling(parent.queueKey), String(parent.id))
  if (!job.exists) throw REFUSE.missingParent(job.qualifiedId, 'addJob')
  return job
}

function add(queue: Queue, added: NewJob, parent: Job | undefined): string {
  const number = ++queue.edit().lastJobId
  const customId = added.job.id
  const existing = customId === '' ? undefined : queue.job(customId)
  if (existing !== undefined) {
    if (parent !== undefined) adopt(parent, existing, added)
    emit(queue, 'duplicated', 'jobId', customId)
    return customId
  }
  const id = customId === '' ? String(number) : customId
  const holderId = deduplicate(queue, added, id)
  if (holderId !== undefined) return holderId
  const job = createJob(queue, added, id)
  parent?.addChild('unprocessed', job)
  return id
}

function adopt(parent: Job, child: Job, added: NewJob): void {
  if ((child.parent ?? parent).qualifiedId !== parent.qualifiedId)
    throw REFUSE.otherParent(parent.qualifiedId)
  child.update({ parent: added.job.parent })
  if (child.record.state === 'completed')
    parent.addChild('processed', child, child.text('returnvalue'))
  else parent.addChild('unprocessed', child)
}
