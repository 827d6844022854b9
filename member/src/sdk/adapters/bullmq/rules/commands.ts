// All commands on queues, grouped by their need for space. Each is a synchronous function of a queue
// and one JSON argument.

import type { Command, Rules } from '../store/batch.ts'
import { GROWTH } from '../store/space.ts'
import { addJob, addJobs } from './adding.ts'
import { removeClaim } from './deduplication.ts'
import { publishEvent, trimEvents } from './events.ts'
import { fillSlot, removeRateLimit, setRateLimit } from './fetching.ts'
import {
  awaitChildren,
  delayJob,
  displacesJob,
  finishJob,
  retryAllFinished,
  retryFinished,
  retryJob,
  returnJob,
} from './finishing.ts'
import { removeChildDependency } from './flows.ts'
import { extendLocks, recoverStalled } from './locks.ts'
import { Queue } from './queue.ts'
import type { NewJob } from './records.ts'
import {
  obliterate,
  removeJob,
  removeUnprocessedChildren,
  reportCleaned,
  sweep,
} from './removing.ts'
import {
  advanceScheduler,
  removeScheduler,
  schedulerOf,
  unchangedScheduler,
  upsertScheduler,
} from './schedulers.ts'
import {
  addLog,
  clearLogs,
  removeMeta,
  setMeta,
  setPaused,
  updateData,
  updateProgress,
} from './updating.ts'
import { changeDelay, changePriority, promote, promoteJobs, STEP_JOBS_MAX } from './waiting.ts'

const ADDING = { addJob, addJobs, publishEvent, upsertScheduler }
const WORKING = {
  addLog,
  advanceScheduler,
  awaitChildren,
  changeDelay,
  changePriority,
  delayJob,
  fetchJob: fillSlot,
  finishJob,
  promote,
  promoteJobs,
  recoverStalled,
  retryAllFinished,
  retryFinished,
  retryJob,
  returnJob,
  setMeta,
  setRateLimit,
  updateData,
  updateProgress,
}
const REMOVING = {
  clearLogs,
  extendLocks,
  obliterate,
  removeChildDependency,
  removeClaim,
  removeJob,
  removeMeta,
  removeRateLimit,
  removeScheduler,
  removeUnprocessedChildren,
  reportCleaned,
  setPaused,
  sweep,
  trimEvents,
}
const COMMANDS = { ...ADDING, ...WORKING, ...REMOVING }

export type Commands = typeof COMMANDS

type Typed = {
  [Name in keyof Commands]: { name: Name; args: Parameters<Commands[Name]>[1] }
}[keyof Commands]

/** Text of this length costs about as much as a small job, in time and in space. */
const JOB_LENGTH = 1024
const SHORT_LENGTH_MAX = 100
/** A nearly full store still takes this much of a queue's finished jobs and schedulers, and of a job's log. */
const ALLOWANCE = { keptLength: 256 * 1024, schedulers: 20, logLines: 100 }
const STEPS: ReadonlySet<string> = new Set<keyof Commands>([
  'obliterate',
  'promoteJobs',
  'retryAllFinished',
  'sweep',
])

export const RULES: Rules = {
  // This must rise with every change to a command, unless older rules may ignore the change.
  version: 1,
  growthOf(draft, command, nowMs) {
    const queue = new Queue(draft, command.queue, nowMs)
    if (command.name in ADDING) return isDeclaration(queue, command) ? GROWTH.works : GROWTH.adds
    if (storesText(queue, command)) return GROWTH.stores
    return command.name in WORKING ? GROWTH.works : GROWTH.removes
  },
  weightOf(command) {
    const { name, args } = command as Typed
    if (name === 'addJob') return weightOfJob(args)
    if (name === 'addJobs') return args.jobs.reduce((sum, added) => sum + weightOfJob(added), 1)
    return STEPS.has(name) ? STEP_JOBS_MAX : 1 + Math.floor(textLengthOf(command) / JOB_LENGTH)
  },
  run(draft, { name, queue, args }, nowMs) {
    return COMMANDS[name as keyof Commands](new Queue(draft, queue, nowMs), args as never)
  },
}

function weightOfJob({ job }: NewJob): number {
  return 1 + Math.floor((job.data?.length ?? 0) / JOB_LENGTH)
}

/**
 * Returns true for a small change of a scheduler, or a new one that may clean up. A deploy makes
 * those at its start. If they failed, its worker would never start to free space.
 */
function isDeclaration(queue: Queue, command: Command): boolean {
  const { name, args } = command as Typed
  // A repetition needs no write, and thousands of them would use up the workers' reserve.
  if (name !== 'upsertScheduler' || unchangedScheduler(queue, args) !== undefined) return false
  const old = schedulerOf(queue, args.id)
  const addedLength =
    JSON.stringify(args.template).length - JSON.stringify(old?.template ?? {}).length
  if (addedLength > JOB_LENGTH) return false
  const limit = ALLOWANCE.schedulers
  return old !== undefined || queue.draft.scan(queue.table('scheduler'), { limit }).length < limit
}

/**
 * Returns true if commands like this one could fill the store. They wait for space, which often only
 * the worker itself can free, so a few failures or log lines must not count.
 */
function storesText(queue: Queue, command: Command): boolean {
  const { name, args } = command as Typed
  if (name === 'addLog') {
    const job = queue.job(args.id)
    if (job?.record.state !== 'active') return true
    return job.logCount >= ALLOWANCE.logLines || args.line.length > JOB_LENGTH
  }
  if (name !== 'finishJob') return textLengthOf(command) > SHORT_LENGTH_MAX
  if (args.retention.count === 0 || displacesJob(queue, args)) return false
  const length = textLengthOf(command) + (queue.job(args.id)?.logCount ?? 0) * JOB_LENGTH
  return length > Math.max(SHORT_LENGTH_MAX, ALLOWANCE.keptLength / (queue.count(args.state) + 1))
}

function textLengthOf(command: Command): number {
  const { name, args } = command as Typed
  if (name === 'updateData') return args.data.length
  if (name === 'updateProgress') return args.progress.length
  if (name !== 'finishJob') return 0
  return (args.texts.returnvalue ?? args.texts.stacktrace ?? '').length
}
