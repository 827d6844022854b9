// The rules of the queue, as a state machine. Every instance applies the same commands in the same
// order, so timers and randomness come from `context`. Each job has one timer, named by its id.

import type { Machine, MachineContext, MachineDefinition } from 'raftbase'

/** These limits bound the state. Dead jobs count as open until they are deleted. */
const OPEN_JOBS_MAX = 10_000
const DONE_JOBS_MAX = 10_000

export interface JobOptions {
  payload: unknown
  delayMs: number
  attemptsMax: number
  backoffMs: number
}

export interface Job extends JobOptions {
  id: string
  status: 'delayed' | 'ready' | 'running' | 'done' | 'dead'
  attempts: number
  /** The fencing token of the latest attempt. No other attempt can finish the job. */
  token: number
  error?: string
}

export type Command =
  | { type: 'add'; id: string; options: JobOptions }
  | { type: 'claim'; leaseMs: number }
  | { type: 'finish'; id: string; token: number; error?: string }
  | { type: 'wake' | 'retry' | 'delete'; id: string }

interface State {
  jobs: Map<string, Job>
  /** The same jobs by their status, oldest first. */
  lists: Record<Job['status'], Set<Job>>
  claims: number
  completions: number
}

/** A command results in the job that it affected, or in undefined if it was refused. */
export type Queue = Machine<State, Command, Job | undefined>

export const QUEUE: MachineDefinition<State, Command, Job | undefined> = {
  name: 'jobs',
  version: 1,
  initial: () => ({
    jobs: new Map(),
    lists: {
      delayed: new Set(),
      ready: new Set(),
      running: new Set(),
      done: new Set(),
      dead: new Set(),
    },
    claims: 0,
    completions: 0,
  }),
  apply(state, command, _version, context) {
    if (command.type === 'claim') return claim(state, command.leaseMs, context)
    const job = state.jobs.get(command.id)
    switch (command.type) {
      case 'add':
        return job ?? add(state, command.id, command.options, context)
      case 'wake':
        return job?.status === 'delayed' ? move(state, job, 'ready') : undefined
      case 'finish':
        if (job?.status !== 'running' || job.token !== command.token) return undefined
        context.clearTimer(job.id)
        if (command.error === undefined) return complete(state, job)
        return fail(state, job, command.error, context)
      case 'retry':
        if (job?.status !== 'dead') return undefined
        job.attempts = 0
        return move(state, job, 'ready')
      case 'delete':
        return job?.status === 'dead' ? remove(state, job) : undefined
      default:
        throw new Error('unknown command')
    }
  },
}

type Context = MachineContext<Command>

function add(state: State, id: string, options: JobOptions, context: Context): Job | undefined {
  if (state.jobs.size - state.lists.done.size >= OPEN_JOBS_MAX) return undefined
  const job: Job = { ...options, id, status: 'delayed', attempts: 0, token: 0 }
  state.jobs.set(id, job)
  return schedule(state, job, options.delayMs, context)
}

function claim(state: State, leaseMs: number, context: Context): Job | undefined {
  const [job] = state.lists.ready
  if (job === undefined) return undefined
  job.attempts++
  job.token = ++state.claims
  // If the worker dies, this timer fails the attempt in its place.
  const { id, token } = job
  context.setTimer(id, leaseMs, { type: 'finish', id, token, error: 'the lease expired' })
  return move(state, job, 'running')
}

function complete(state: State, job: Job): Job {
  state.completions++
  const [oldest] = state.lists.done
  if (oldest !== undefined && state.lists.done.size >= DONE_JOBS_MAX) remove(state, oldest)
  return move(state, job, 'done')
}

function fail(state: State, job: Job, error: string, context: Context): Job {
  job.error = error
  if (job.attempts >= job.attemptsMax) return move(state, job, 'dead')
  const backoffMs = job.backoffMs * Math.min(2 ** (job.attempts - 1), 64)
  return schedule(state, job, Math.round(backoffMs * (0.5 + context.random())), context)
}

function schedule(state: State, job: Job, delayMs: number, context: Context): Job {
  if (delayMs === 0) return move(state, job, 'ready')
  context.setTimer(job.id, delayMs, { type: 'wake', id: job.id })
  return move(state, job, 'delayed')
}

function move({ lists }: State, job: Job, status: Job['status']): Job {
  lists[job.status].delete(job)
  lists[status].add(job)
  job.status = status
  return job
}

function remove({ jobs, lists }: State, job: Job): Job {
  lists[job.status].delete(job)
  jobs.delete(job.id)
  return job
}
