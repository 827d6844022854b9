// All commands on queues, grouped by their need for space. Each is a synchronous function of a queue
// and one JSON argument.

import type { Rules } from '../store/batch.ts'
import { GROWTH } from '../store/space.ts'
import { addJob, addJobs } from './adding.ts'
import { removeClaim } from './deduplication.ts'
import { publishEvent, trimEvents } from './events.ts'
import { fetchJob, removeRateLimit, setRateLimit } from './fetching.ts'
import {
  awaitChildren,
  delayJob,
  finishJob,
  retryAllFinished,
  retryFinished,
  retryJob,
  returnJob,
} from './finishing.ts'
import { removeChildDependency } from './flows.ts'
import { extendLocks, recoverStalled } from './locks.ts'
import { Queue } from './queue.ts'
import {
  obliterate,
  removeJob,
  removeUnprocessedChildren,
  reportCleaned,
  sweep,
} from './removing.ts'
import { advanceScheduler, removeScheduler, upsertScheduler } from './schedulers.ts'
import {
  addLog,
  clearLogs,
  removeMeta,
  setMeta,
  setPaused,
  updateData,
  updateProgress,
} from './updating.ts'
import { changeDelay, changePriority, promote, promoteJobs } from './waiting.ts'

const ADDING = { addJob, addJobs, publishEvent, upsertScheduler }
const WORKING = {
  addLog,
  advanceScheduler,
  awaitChildren,
  changeDelay,
  changePriority,
  delayJob,
  fetchJob,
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

export const RULES: Rules = {
  // This must rise with every change to the name, argument or result of a command.
  version: 1,
  growthOf({ name }) {
    if (name in ADDING) return GROWTH.adds
    return name in WORKING ? GROWTH.works : GROWTH.removes
  },
  run(draft, { name, queue, args }, nowMs) {
    return COMMANDS[name as keyof Commands](new Queue(draft, queue, nowMs), args as never)
  },
}
