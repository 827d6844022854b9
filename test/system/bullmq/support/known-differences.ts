// The cases in which BullMQ on Redis gives an accidental result that raftbase does not imitate.
// docs/library/adapters/bullmq.md lists those that a program can notice.

import type { JobJson } from 'bullmq'
import { GRAIN_MS, type Step } from './sequences.ts'

/** The IDs of a queue's jobs by their state. */
export type Lists = Readonly<Record<string, readonly string[]>>

export function mustSkip({ call, args }: Step, jobId: string | undefined, lists: Lists): boolean {
  const has = (state: string, prefix = '') =>
    lists[state]?.some((id) => id.startsWith(prefix)) === true
  switch (call) {
    // Redis leaves parents behind whose children are in other queues.
    case 'program.obliterate':
      return has('waiting-children')
    // Redis splits the ID of a scheduler's job at a colon, so that parent would wait forever.
    case 'job.removeUnprocessedChildren':
      return jobId?.startsWith('repeat:') === true && has('waiting-children', jobId)
    // Redis promotes due jobs even if it then refuses the retry.
    case 'job.moveToFailed':
      return has('delayed') && !(args[1] === 'owner' && lists['active']!.includes(jobId!))
    default:
      return false
  }
}

/** Redis counts a TTL down in real time. */
export const roundTtl = (ms: number) => (ms > 0 ? Math.round(ms / GRAIN_MS) * GRAIN_MS : ms)

/** These keep the part of a call's result that is defined. */
export const DEFINED_PART: Readonly<Record<string, (result: never) => unknown>> = {
  'queue.getRateLimitTtl': roundTtl,
  'job.moveToWait': roundTtl,
  'queue.clean': (ids: string[]) => ids.toSorted(),
  // After `obliterate`, Redis stores this default again at some later call.
  'queue.getMeta': (meta: object) => ({ maxLenEvents: 10_000, ...meta }),
  'backend.isFinished': (status: unknown) => [status].flat().filter((part) => part !== ''),
  // Redis omits the IDs of these jobs, and gives empty objects for removed ones.
  'queue.getDependencies': (page: { jobs: JobJson[] }) => ({
    ...page,
    jobs: page.jobs.flatMap(({ name, data }) => (name ? `${name} ${data}` : [])),
  }),
}

/** Redis removes a tree in no defined order, and announces its parents as waiting on the way. */
export function definedEvents(events: readonly string[], lastCall: string): readonly string[] {
  if (lastCall !== 'queue.remove' && lastCall !== 'job.removeUnprocessedChildren') return events
  const bare = events.map((event) => event.replace(/ prev=wait.*/, ''))
  return bare
    .filter(
      (event) =>
        !event.startsWith('event=waiting') || !bare.includes(event.replace('waiting', 'removed')),
    )
    .toSorted()
}
