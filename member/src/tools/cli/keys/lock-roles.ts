// Tells the holders of locks from their waiters in a list of keys. sdk/lock-queue.ts has the layout.

import type { KeyList } from '../../../wire/rest-contract.ts'

/** A contender's key ends with the ID of its lease. */
const CONTENDER = /^((?:lock|lead|semaphore)\/.+\/|schedule\/.+\/leader\/)[0-9a-f]{14,16}$/s

/** Returns a role for each key. Other keys, and those of a queue that is listed in part, have none. */
export function lockRoles(
  { keys, next }: KeyList,
  prefix: string,
): readonly ('holder' | 'waiting' | undefined)[] {
  const isCut = (queue: string): boolean =>
    !queue.startsWith(prefix) ||
    (next !== undefined && (keys.at(-1)!.key ?? queue).startsWith(queue))
  const queues = keys.map(({ key = '' }) => CONTENDER.exec(key)?.[1])
  return keys.map(({ createRevision, version }, i) => {
    const queue = queues[i]
    // A semaphore's holders have rewritten their keys.
    if (queue?.startsWith('semaphore/')) return version > 1 ? 'holder' : 'waiting'
    if (queue === undefined || isCut(queue)) return undefined
    const hasOlder = keys.some(
      (one, j) => queues[j] === queue && one.createRevision < createRevision,
    )
    return hasOlder ? 'waiting' : 'holder'
  })
}
