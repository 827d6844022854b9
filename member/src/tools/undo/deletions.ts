// Finds keys that were created and deleted again since the plan's revision. A compare-and-swap
// cannot see that, so a resumed undo would bring back a job that a worker has consumed meanwhile.

import { systemClock, systemTimers, type TimerHandle } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { WATCH_PATH } from '../../client/methods.ts'
import * as watch from '../../wire/watch.gen.ts'
import { isPending, pack } from './change.ts'
import type { Cluster } from './cluster.ts'
import type { Plan } from './plan.ts'
import { type KeyRange, rangesOf } from './scope.ts'

/** A member ignores a progress request while the watch is behind, so it is repeated. */
const POLL_MS = 20

interface Search {
  readonly range: KeyRange
  readonly firstRevision: number
  readonly lastRevision: number
  readonly onDeleted: (key: Uint8Array) => void
}

type Ending =
  | { readonly kind: 'complete' }
  | { readonly kind: 'compacted'; readonly revision: number }
  | { readonly kind: 'broken'; readonly reason: string }

/** Marks such keys as conflicts. Returns false if compaction has hidden some of the history. */
export async function markDeletedSince(cluster: Cluster, plan: Plan): Promise<boolean> {
  const { revision: lastRevision } = await cluster.revision()
  const absent = plan.changes.filter((change) => isPending(change) && change.action === 'recreate')
  if (absent.length === 0 || lastRevision === plan.fromRevision) return true
  const byKey = new Map(absent.map((change) => [change.key, change]))
  const onDeleted = (key: Uint8Array): void => {
    const change = byKey.get(pack(key))
    if (change !== undefined) change.status = 'conflict'
  }
  let firstRevision = plan.fromRevision + 1
  for (const range of rangesOf(plan.prefix)) {
    const deadlineMs = systemClock.monotonicMs() + cluster.timeoutMs
    for (;;) {
      const ending = await search(cluster, { range, firstRevision, lastRevision, onDeleted })
      if (ending.kind === 'complete') break
      if (ending.kind === 'compacted') firstRevision = ending.revision
      if (systemClock.monotonicMs() >= deadlineMs) {
        const reason = ending.kind === 'broken' ? ending.reason : 'they were compacted'
        const message = `the changes since revision ${plan.fromRevision} could not be read (${reason}): try again with a longer --timeout`
        throw new RaftbaseError('TIMEOUT', message)
      }
      await cluster.rpc.pause(POLL_MS)
    }
  }
  return firstRevision === plan.fromRevision + 1
}

async function search(
  cluster: Cluster,
  { range, firstRevision, lastRevision, onDeleted }: Search,
): Promise<Ending> {
  const { promise, resolve } = Promise.withResolvers<Ending>()
  const fail = (reason: string): void => resolve({ kind: 'broken', reason })
  const timers: TimerHandle[] = [systemTimers.after(cluster.timeoutMs, () => fail('time ran out'))]
  const value = watch.newWatchCreateRequest({
    ...range,
    startRevision: BigInt(firstRevision),
    filters: [watch.WatchCreateRequestFilterType.NOPUT],
    fragment: true,
  })
  const create = watch.encodeWatchRequest({ requestUnion: { type: 'createRequest', value } })
  const progress = watch.encodeWatchRequest({
    requestUnion: { type: 'progressRequest', value: {} },
  })
  const take = (response: watch.WatchResponse): void => {
    const { header, events, created, canceled, cancelReason, compactRevision } = response
    for (const { kv } of events) onDeleted(kv!.key)
    if (compactRevision > 0) resolve({ kind: 'compacted', revision: compactRevision })
    else if (canceled) {
      call.maybeRenewToken?.(cancelReason)
      fail(cancelReason)
    } else if (!created && events.length === 0 && header!.revision >= lastRevision) {
      resolve({ kind: 'complete' })
    }
  }
  const call = cluster.rpc.listen(WATCH_PATH, create, {
    opened: (send) => timers.push(systemTimers.every(POLL_MS, () => send(progress))),
    message: (bytes) => {
      try {
        take(watch.decodeWatchResponse(bytes))
      } catch (error) {
        fail(String(error))
      }
    },
    ended: ({ message }) => fail(message),
  })
  const ending = await promise
  for (const timer of timers) timer.cancel()
  call.cancel()
  return ending
}
