// The rows of jobs and queues. An update copies a row with all its fields, so that the fields of a
// later version survive a rolling deploy.

import type { DeduplicationOptions, ParentKeys } from 'bullmq'

export type Finished = 'completed' | 'failed'
export type State = Finished | 'wait' | 'prioritized' | 'delayed' | 'waiting-children' | 'active'
export type ChildKind = 'unprocessed' | 'processed' | 'ignored' | 'failed'

export const TEXT_FIELDS = [
  'data',
  'opts',
  'progress',
  'returnvalue',
  'failedReason',
  'stacktrace',
] as const
export type TextField = (typeof TEXT_FIELDS)[number]
export type Texts<T = string> = { [Field in TextField]?: T | undefined }

export interface JobFields {
  id: string
  name: string
  timestamp: number
  delay?: number | undefined
  priority?: number | undefined
  attemptsMade?: number | undefined
  attemptsStarted?: number | undefined
  stalledCounter?: number | undefined
  processedOn?: number | undefined
  processedBy?: string | undefined
  finishedOn?: number | undefined
  parent?: ParentKeys | undefined
  repeatJobKey?: string | undefined
  deduplicationId?: string | undefined
  /** The next worker fails the job with this reason, instead of running it. */
  deferredFailure?: string | undefined
}

export type WholeJob = JobFields & Texts

/** A long text has a row of its own, and its field holds only its length. */
export interface JobRecord extends JobFields, Texts<string | number> {
  state?: State | undefined
  /** The job's key in the index of its state. */
  place?: string | undefined
  lock?: { readonly token: string; readonly sinceMs: number; readonly untilMs: number } | undefined
  /** The half-open range of the numbers of its log lines. */
  logs?: readonly [number, number] | undefined
  children?: Readonly<Partial<Record<ChildKind, number>>> | undefined
}

/** An event's ID is `TIME-NUMBER`. Its fields alternate between names and values. */
export type QueueEvent = readonly [timeMs: number, number: number, ...fields: string[]]

export interface QueueRecord {
  lastJobId: number
  /** Orders the jobs that are otherwise equal in an index. */
  sequence: number
  counts: Partial<Record<State, number>>
  meta: Readonly<Record<string, string>>
  limiter?: { readonly count: number; readonly untilMs: number } | undefined
  stalledCheckMs?: number
  /** The workers that wait for a job, of which the first has waited longest. */
  idleWorkers?: readonly string[]
  /** The workers that are filling their slots from a backlog. */
  takers?: readonly (readonly [id: string, count: number, atMs: number])[]
  /** The newest events, until they are long enough for a row of their own. */
  events: readonly QueueEvent[]
  eventsLength: number
  eventCount: number
  eventMs: number
  /** The numbers of the events that ended the last segments, and the bytes of the open segment. */
  eventSegments?: { readonly ends: readonly number[]; readonly openBytes: number }
}

/** A job to be added. With an empty ID, it gets the next number of its queue. */
export interface NewJob {
  readonly job: WholeJob
  readonly lifo?: boolean | undefined
  readonly hasChildren?: boolean | undefined
  readonly deduplication?: DeduplicationOptions | undefined
}
