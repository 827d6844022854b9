// The changes that leave every job in its state: data, progress, logs and the queue's settings.

import { emit } from './events.ts'
import type { Queue } from './queue.ts'

export function updateData(queue: Queue, { id, data }: { id: string; data: string }): void {
  queue.mustJob(id, 'updateData').setTexts({ data })
}

export function updateProgress(
  queue: Queue,
  { id, progress }: { id: string; progress: string },
): void {
  queue.mustJob(id, 'updateProgress').setTexts({ progress })
  emit(queue, 'progress', 'jobId', id, 'data', progress)
}

/** With a `keptCount` of 0, all lines are kept. Returns their number. */
export function addLog(
  queue: Queue,
  { id, line, keptCount }: { id: string; line: string; keptCount: number },
): number {
  const job = queue.mustJob(id, 'addLog')
  job.addLog(line)
  if (keptCount > 0) job.trimLogs(keptCount)
  return job.logCount
}

export function clearLogs(
  queue: Queue,
  { id, keptCount }: { id: string; keptCount: number },
): void {
  queue.job(id)?.trimLogs(Math.max(0, keptCount))
}

/** Returns the number of new fields. Every new `Queue` calls this, mostly without a change. */
export function setMeta(queue: Queue, values: Readonly<Record<string, string>>): number {
  const { meta } = queue.record
  const changed = Object.keys(values).filter((field) => meta[field] !== values[field])
  if (changed.length > 0) queue.edit().meta = { ...meta, ...values }
  return changed.filter((field) => meta[field] === undefined).length
}

export function removeMeta(queue: Queue, fields: readonly string[]): number {
  const all = Object.entries(queue.record.meta)
  const kept = all.filter(([field]) => !fields.includes(field))
  if (kept.length < all.length) queue.edit().meta = Object.fromEntries(kept)
  return all.length - kept.length
}

export function setPaused(queue: Queue, { isPaused }: { isPaused: boolean }): void {
  if (isPaused) setMeta(queue, { paused: '1' })
  else removeMeta(queue, ['paused'])
  emit(queue, isPaused ? 'paused' : 'resumed')
}
