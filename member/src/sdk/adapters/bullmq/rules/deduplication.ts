// Lets one job at a time hold a deduplication ID. A claim with a time to live outlasts its job, so
// such claims are also indexed by their end, and later commands delete the expired ones.

import { numberKey, numberOf, textKey } from '../store/table.ts'
import { emit } from './events.ts'
import type { Job, Queue } from './queue.ts'
import type { NewJob } from './records.ts'
import { makeDelayed } from './waiting.ts'

interface Claim {
  readonly jobId: string
  readonly untilMs?: number | undefined
  /** The job to add when the holder finishes, for the option `keepLastIfActive`. */
  readonly successor?: NewJob | undefined
}

export function holderOf(queue: Queue, id: string): string | undefined {
  const claim = claimOf(queue, id)
  return (claim?.untilMs ?? Infinity) > queue.nowMs ? claim?.jobId : undefined
}

/** Returns the ID of the job that makes the new one redundant. Otherwise the new one holds the claim. */
export function deduplicate(queue: Queue, added: NewJob, jobId: string): string | undefined {
  const id = added.job.deduplicationId
  if (id === undefined) return undefined
  const {
    ttl = 0,
    extend = false,
    replace = false,
    reschedule = false,
    keepLastIfActive = false,
  } = added.deduplication ?? {}
  const newUntilMs = ttl > 0 && !keepLastIfActive ? queue.nowMs + ttl : undefined
  if (newUntilMs !== undefined) expireClaims(queue, 2)
  const holderId = holderOf(queue, id)
  if (holderId === undefined) {
    setClaim(queue, id, { jobId, untilMs: newUntilMs })
    return undefined
  }
  const claim = claimOf(queue, id)!
  const untilMs = extend && ttl > 0 ? newUntilMs : claim.untilMs
  const holder = queue.job(holderId)
  if (replace && holder?.record.state === 'delayed') {
    holder.erase()
    emit(queue, 'removed', 'jobId', holderId, 'prev', 'delayed')
    emit(
      queue,
      'deduplicated',
      'jobId',
      jobId,
      'deduplicationId',
      id,
      'deduplicatedJobId',
      holderId,
    )
    setClaim(queue, id, { jobId, untilMs: newUntilMs === undefined ? undefined : untilMs })
    return undefined
  }
  if (keepLastIfActive && holder?.record.state === 'active') {
    setClaim(queue, id, {
      jobId: holderId,
      successor: { ...added, job: { ...added.job, id: jobId } },
    })
  } else if (replace) return holderId
  else if (untilMs !== claim.untilMs) setClaim(queue, id, { ...claim, untilMs })
  emit(queue, 'deduplicated', 'jobId', holderId, 'deduplicationId', id, 'deduplicatedJobId', jobId)
  if (reschedule && holder?.record.state === 'delayed') {
    makeDelayed(holder, { fromMs: added.job.timestamp, delay: added.job.delay ?? 0 })
  }
  return holderId
}

/** Ends the claim of a finished job, unless it has a time to live. Returns the job's successor. */
export function finishClaim({ queue, id, record: { deduplicationId } }: Job): NewJob | undefined {
  if (deduplicationId === undefined) return undefined
  const claim = claimOf(queue, deduplicationId)
  if (claim?.jobId !== id || claim.untilMs !== undefined) return undefined
  setClaim(queue, deduplicationId, null)
  return claim.successor
}

/** Returns 1 if the claim existed, and was held by `jobId` if that is given. */
export function removeClaim(queue: Queue, { id, jobId }: { id: string; jobId?: string }): number {
  const holderId = holderOf(queue, id)
  if (holderId === undefined || holderId !== (jobId ?? holderId)) return 0
  setClaim(queue, id, null)
  return 1
}

export function expireClaims(queue: Queue, limit: number): void {
  for (const [key, id] of queue.draft.scan<string>(queue.table('claim-end'), { limit })) {
    if (numberOf(key) < queue.nowMs) setClaim(queue, id, null)
  }
}

function claimOf(queue: Queue, id: string): Claim | undefined {
  return queue.draft.get(queue.table('claim'), textKey(id)) as Claim | undefined
}

function setClaim(queue: Queue, id: string, claim: Claim | null): void {
  const [ends, key] = [queue.table('claim-end'), textKey(id)]
  const old = claimOf(queue, id)
  if (old?.untilMs !== undefined) queue.draft.delete(ends, `${numberKey(old.untilMs)}-${key}`)
  if (claim?.untilMs !== undefined)
    queue.draft.insert(ends, `${numberKey(claim.untilMs)}-${key}`, id)
  queue.draft.set(queue.table('claim'), key, claim)
}
