// The methods of BullMQ's backend that only read. Their ranges follow Redis: the end is included, and
// a negative index counts from the last item.

import type { DependenciesOpts, IQueueBackend } from 'bullmq'
import { jobJsonOf, stateOf, textOf } from './convert.ts'
import type { QueueClient } from './queue-client.ts'
import { holderOf } from './rules/deduplication.ts'
import { limitedMsOf } from './rules/fetching.ts'
import { pointsOf, totalsOf } from './rules/metrics.ts'
import type { Child, Job, Queue } from './rules/queue.ts'
import type { ChildKind } from './rules/records.ts'
import { pageOf, type Scheduler, schedulerOf, schedulersOf } from './rules/schedulers.ts'

const CURSORS = {
  processed: 'nextProcessedCursor',
  unprocessed: 'nextUnprocessedCursor',
  ignored: 'nextIgnoredCursor',
  failed: 'nextFailedCursor',
} as const
/** Redis gives this time to live for a key that does not exist. */
const NO_TTL = -2

export function jobReadMethods(client: QueueClient) {
  const read = <T>(id: string, query: (job: Job | undefined) => T): Promise<T> =>
    client.read((queue) => query(queue.job(textOf(id))))
  return {
    getJobData: (id) => read(id, (job) => job && jobJsonOf(job.whole())),
    async getState(id) {
      const state = await read(id, (job) => job?.record.state)
      return state === 'wait' ? 'waiting' : (state ?? 'unknown')
    },
    isJobInState: (type, id) => read(id, (job) => job?.record.state === stateOf(type)),
    async isFinished(id, withValue) {
      const status = await read(id, (job): [number, string] => {
        if (job === undefined) return [-1, `Missing key for job ${client.name}:${id}. isFinished`]
        if (job.record.state === 'completed') return [1, textOf(job.text('returnvalue'))]
        return job.record.state === 'failed' ? [2, textOf(job.text('failedReason'))] : [0, '']
      })
      return withValue === true ? status : status[0]
    },
    getJobLogs: (id, start, end, isAscending) =>
      read(id, (job) => {
        const count = job?.logCount ?? 0
        const [low, high] = boundsOf(start, end, count)
        const lines = Array.from({ length: high - low }, (_, i) =>
          job?.logLine(isAscending ? low + i : count - 1 - low - i),
        )
        return { count, logs: lines.filter((line) => line !== undefined) }
      }),
    getDependencyCounts: (id, kinds) =>
      read(id, (job) => kinds.map((kind) => job?.childCount(kind as ChildKind) ?? 0)),
    getDependencies: (id, pages) => read(id, (job) => dependenciesOf(job, pages)),
    getProcessedChildrenValues: (id) =>
      read(id, (job) => valuesOf(job?.children('processed'), textOf)),
    getIgnoredChildrenFailures: (id) =>
      read(id, (job) => valuesOf(job?.children('ignored'), textOf)),
    paginate(key, { start, end, fetchJobs }) {
      const kind = key.endsWith(':processed') ? 'processed' : 'unprocessed'
      return read(key.slice(client.name.length + 1, key.lastIndexOf(':')), (job) => {
        const total = job?.childCount(kind) ?? 0
        const [low, high] = boundsOf(start, end, total)
        const children = job?.children(kind, low, high) ?? []
        const items = children.map((child) =>
          kind === 'processed' ? { id: keyOf(child), v: parse(child.value) } : { id: keyOf(child) },
        )
        const jobs = (fetchJobs === true ? children : []).flatMap(
          ({ queue, id }) => job?.queue.sibling(queue).job(id)?.whole() ?? [],
        )
        return { cursor: '0', total, items, jobs: jobs.map(jobJsonOf) }
      })
    },
  } satisfies Partial<IQueueBackend>
}

export function queueReadMethods(client: QueueClient) {
  const meta = () => client.read(({ record }) => ({ ...record.meta }))
  const scheduler = (id: string) => client.read((queue) => schedulerOf(queue, textOf(id)))
  return {
    getCounts: (types, beforeMs) =>
      client.read((queue) => types.map((type) => countOf(queue, type, beforeMs))),
    getCountsPerPriority: (priorities) =>
      client.read((queue) => priorities.map((each) => queue.priorityCount(each))),
    getRanges: (types, start = 0, end = 1, isAscending = false) =>
      client.read((queue) =>
        types.map(stateOf).map((state) => {
          const count = queue.count(state)
          const [low, high] = boundsOf(start, end, count)
          const rows = isAscending
            ? queue.range(state, low, high)
            : queue.range(state, count - high, count - low)
          const ids = rows.map(([, id]) => id)
          // BullMQ itself reverses an ascending range of these two states.
          const isReversed = !isAscending || state === 'wait' || state === 'active'
          return (isReversed ? ids.toReversed() : ids) as [string]
        }),
      ),
    isMaxed: () => client.read((queue) => queue.isMaxed),
    getRateLimitTtl: (maxJobs) =>
      client.read((queue) => {
        const max = maxJobs || Number(queue.record.meta['max'] ?? 0)
        return limitedMsOf(queue, max) || (max > 0 ? 0 : NO_TTL)
      }),
    getDeduplicationJobId: (id) => client.read((queue) => holderOf(queue, textOf(id)) ?? null),
    getMetrics: (state, start = 0, end = -1) =>
      client.read((queue) => {
        const { count = 0, pointMs = 0, pointCount = 0 } = totalsOf(queue, state) ?? {}
        const points = pointsOf(queue, state)
        const page = points.slice(...boundsOf(start, end, points.length))
        return [[count, pointMs, pointCount].map(String), page.map(String), points.length]
      }),
    getQueueMeta: meta,
    getQueueMetaField: async (field) => (await meta())[field] ?? null,
    getQueueMetaFields: (fields) => meta().then((all) => fields.map((field) => all[field] ?? null)),
    hasQueueMetaField: async (field) => Object.hasOwn(await meta(), field),
    async getJobScheduler(id) {
      const found = await scheduler(id)
      return found === undefined ? [null, null] : [fieldsOf(found).flat(), String(found.nextMs)]
    },
    isJobScheduler: async (id) => (await scheduler(id)) !== undefined,
    getJobSchedulerData: async (id) => Object.fromEntries(fieldsOf(await scheduler(id))),
    async getJobSchedulersRange(start, end, isAscending) {
      const all = await client.read(schedulersOf)
      await client.connection.store.host.endOfTurn()
      const [low, high] = boundsOf(start, end, all.length)
      const page = isAscending
        ? pageOf(all, low, high)
        : pageOf(all, all.length - high, all.length - low).toReversed()
      return page.flatMap(({ id, nextMs }) => [id, String(nextMs)])
    },
    getJobSchedulersCount: async () => (await client.read(schedulersOf)).length,
    getClientList() {
      const { handle, layout, timeoutMs } = client.connection.store.host
      return handle.whenOpen(timeoutMs, async ({ kv }, call) => {
        const entries = await Array.fromAsync(kv.list({ prefix: layout.clients, ...call }))
        return [
          entries
            .toSorted((a, b) => a.createRevision - b.createRevision)
            .map(({ value }) => value)
            .join('\n'),
        ]
      })
    },
  } satisfies Partial<IQueueBackend>
}

/** Returns the half-open range within `count` items. */
function boundsOf(start: number, end: number, count: number): [number, number] {
  const indexOf = (index: number | string): number =>
    Number(index) + (Number(index) < 0 ? count : 0)
  const [low, high] = [Math.max(0, indexOf(start)), Math.min(count, indexOf(end) + 1)]
  return low < high ? [low, high] : [0, 0]
}

function countOf(queue: Queue, type: string, beforeMs: number | undefined): number {
  if (type === 'repeat') return schedulersOf(queue).length
  if (type !== 'delayed' || beforeMs === undefined) return queue.count(stateOf(type))
  return queue.countUntil('delayed', beforeMs - 1)
}

/** Without any page, all children are returned. */
function dependenciesOf(job: Job | undefined, pages: DependenciesOpts): Record<string, unknown> {
  const kinds = Object.keys(CURSORS) as ChildKind[]
  const paged = kinds.filter((kind) => pages[kind] !== undefined)
  const result: Record<string, unknown> = {}
  for (const kind of paged.length > 0 ? paged : kinds) {
    const { cursor = 0, count = 20 } = pages[kind] ?? { count: Infinity }
    const end = cursor + count
    const children = job?.children(kind, cursor, end) ?? []
    if (kind === 'unprocessed' || kind === 'failed') result[kind] = children.map(keyOf)
    else result[kind] = valuesOf(children, kind === 'processed' ? parse : textOf)
    if (paged.length > 0)
      result[CURSORS[kind]] = kind === 'failed' || end < (job?.childCount(kind) ?? 0) ? end : 0
  }
  return result
}

function valuesOf<T>(
  children: readonly Child[] | undefined,
  decode: (value?: string) => T,
): Record<string, T> {
  return Object.fromEntries((children ?? []).map((child) => [keyOf(child), decode(child.value)]))
}

function keyOf({ queue, id }: Child): string {
  return `${queue}:${id}`
}

function parse(json = 'null'): unknown {
  return JSON.parse(json)
}

function fieldsOf(scheduler: Scheduler | undefined): [string, string][] {
  if (scheduler === undefined) return []
  return Object.entries({ ...scheduler.template, ic: scheduler.iterationCount }).map(
    ([field, value]) => [field, textOf(value)],
  )
}
