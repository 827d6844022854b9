// Converts between BullMQ's objects and the JSON of commands. The results share nothing with their
// sources, because programs may change their objects, and the cache's must never change.

import type { JobJson, JobsOptions, KeepJobs } from 'bullmq'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { Fetched } from './rules/fetching.ts'
import type { Retention } from './rules/finishing.ts'
import type { NewJob, State, Texts, WholeJob } from './rules/records.ts'

/** A failure must always fit its entry, so longer texts are cut and the oldest traces are dropped. */
const FAILURE_LENGTH_MAX = 64 * 1024

type Source = Pick<JobJson, 'name' | 'data' | 'opts' | 'timestamp'> & Partial<JobJson>

/** Programs in JavaScript pass numbers as IDs, names and log lines, which Redis turns into text. */
export function textOf(value: string | number | undefined): string {
  return String(value ?? '')
}

export function newJobOf(source: Source, id?: string): NewJob {
  const { name, data, opts, timestamp, parent, repeatJobKey, deduplicationId } = source
  // BullMQ refuses only the text of a number. Such an ID could collide with a later job's.
  if (id !== undefined && /^[1-9]\d{0,14}$/.test(id)) {
    const message = 'jobId takes text that is not an integer: add a prefix, such as job-1'
    throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'jobId' } })
  }
  return {
    job: {
      id: textOf(id),
      name: textOf(name),
      data,
      opts: JSON.stringify(opts),
      timestamp: finite(timestamp) ?? 0,
      delay: finite(opts.delay),
      priority: finite(opts.priority),
      parent,
      repeatJobKey,
      deduplicationId: deduplicationId && textOf(deduplicationId),
    },
    lifo: opts.lifo,
    deduplication: opts.deduplication && { ...opts.deduplication },
  }
}

export function iterationOf(data: string, opts: JobsOptions): NewJob {
  return newJobOf({ name: '', data, opts, timestamp: opts.timestamp ?? 0 })
}

export function jobJsonOf(job: WholeJob): JobJson {
  const { parent } = job
  return {
    id: job.id,
    name: job.name,
    data: job.data ?? '{}',
    opts: JSON.parse(job.opts ?? '{}') as JobsOptions,
    progress: JSON.parse(job.progress ?? '0') as JobJson['progress'],
    timestamp: job.timestamp,
    delay: job.delay ?? 0,
    priority: job.priority ?? 0,
    attemptsMade: job.attemptsMade ?? 0,
    attemptsStarted: job.attemptsStarted ?? 0,
    stalledCounter: job.stalledCounter ?? 0,
    processedOn: job.processedOn,
    processedBy: job.processedBy,
    finishedOn: job.finishedOn,
    returnvalue: job.returnvalue,
    failedReason: job.failedReason,
    stacktrace: job.stacktrace,
    deferredFailure: job.deferredFailure,
    repeatJobKey: job.repeatJobKey,
    deduplicationId: job.deduplicationId,
    parent: parent && { ...parent },
    parentKey: parent && `${parent.queueKey}:${parent.id}`,
  } as JobJson
}

export function nextJobOf({ job, limitedMs = 0, dueMs = 0 }: Fetched): unknown[] {
  return [job === undefined ? null : jobJsonOf(job), job?.id ?? 0, limitedMs, dueMs]
}

export function failureOf(fields: Texts | undefined): Texts {
  if (fields === undefined) return {}
  const traces = (JSON.parse(fields.stacktrace ?? '[]') as string[]).map(shortened)
  while (traces.length > 1 && JSON.stringify(traces).length > 4 * FAILURE_LENGTH_MAX) traces.shift()
  return { failedReason: shortened(fields.failedReason), stacktrace: JSON.stringify(traces) }
}

function shortened(text: string | undefined): string {
  return textOf(text).slice(0, FAILURE_LENGTH_MAX)
}

export function retentionOf(option: boolean | number | KeepJobs | undefined): Retention {
  if (typeof option === 'boolean') return option ? { count: 0 } : {}
  if (typeof option === 'number') return { count: finite(option) }
  const { count, age, limit }: Retention = option ?? {}
  return { count: finite(count), age: finite(age), limit: finite(limit) }
}

/** An unknown name, such as `paused`, gives a state without jobs. */
export function stateOf(type: string): State {
  return (type === 'waiting' ? 'wait' : type) as State
}

/** JSON has neither NaN nor Infinity. */
export function finite(value: unknown): number | undefined {
  const number = Number(value ?? Number.NaN)
  return Number.isNaN(number)
    ? undefined
    : Math.max(Number.MIN_SAFE_INTEGER, Math.min(number, Number.MAX_SAFE_INTEGER))
}
